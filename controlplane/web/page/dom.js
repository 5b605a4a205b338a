// Builds and updates elements. Strings only ever become text nodes or attribute values, and the
// Content-Security-Policy makes the browser refuse every way of parsing one as HTML.

/** @typedef {Node | string | null | undefined | false} Child */

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Record<string, string | undefined>} attributes
 * @param {...Child} children
 */
export function h(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== undefined) setAttribute(element, name, value);
  }
  element.append(...nodesOf(children));
  return element;
}

/** @param {HTMLElement} element @param {string} name @param {string} value */
function setAttribute(element, name, value) {
  // The policy forbids style attributes, but not the CSS object model.
  if (name === "style") element.style.cssText = value;
  else element.setAttribute(name, value);
}

/** @param {Child[]} children */
function nodesOf(children) {
  return children.flatMap((child) => {
    if (!child) return [];
    return typeof child === "string" ? new Text(child) : child;
  });
}

/** @param {HTMLElement} old @param {HTMLElement} next */
function updateElement(old, next) {
  for (const name of old.getAttributeNames()) {
    if (!next.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (old.getAttribute(name) !== value) setAttribute(old, name, value);
  }
  update(old, ...next.childNodes);
}

/**
 * Gives `parent` these children, and keeps its present nodes where it can, so that the focus and
 * a selection survive a refresh. An element is not reused for one with another `data-key`.
 * @param {Element} parent
 * @param {...Child} children
 */
export function update(parent, ...children) {
  const nodes = nodesOf(children);
  nodes.forEach((next, index) => {
    const old = parent.childNodes[index];
    if (!old) parent.append(next);
    else if (old.isEqualNode(next)) return;
    else if (old instanceof HTMLElement && next instanceof HTMLElement &&
             old.tagName === next.tagName && old.dataset.key === next.dataset.key) {
      updateElement(old, next);
    } else old.replaceWith(next);
  });
  while (parent.childNodes.length > nodes.length) parent.lastChild?.remove();
}

/** @param {string} selector of an element that index.html has */
export function find(selector) {
  return /** @type {HTMLElement} */ (document.querySelector(selector));
}

/** @param {Event} event @param {string} selector */
export function targetOf(event, selector) {
  const found = event.target instanceof Element ? event.target.closest(selector) : null;
  return found instanceof HTMLElement ? found : null;
}

/** @param {string} text @param {string} tone good, warn, bad or idle */
export function badge(text, tone) {
  return h("span", { class: `badge ${tone}` }, text);
}

/** @param {string} label @param {string} value */
export function tile(label, value) {
  return h("div", { class: "card tile", "data-key": label },
    h("dt", {}, label), h("dd", {}, value));
}

/** @param {string} section @param {Record<string, string>} query @param {string} text */
export function link(section, query, text) {
  return h("a", { href: `#${section}?${new URLSearchParams(query)}` }, text);
}

/** Returns the section and the query that the URL names. */
export function place() {
  const [, id, query] = /^#?([^?]*)\??(.*)$/.exec(location.hash) ?? [];
  return { id, query: new URLSearchParams(query) };
}

/** Keeps a value for a reload or the Back button. @param {string} key @param {string} value */
export function keepInUrl(key, value) {
  const { id, query } = place();
  query.set(key, value);
  history.replaceState(null, "", `#${id}?${query}`);
}

/** Shows a modal dialog, and resolves to true if the user accepts. @param {string} selector */
export function accepted(selector) {
  const dialog = /** @type {HTMLDialogElement} */ (find(selector));
  dialog.returnValue = "";
  dialog.showModal();
  return new Promise((resolve) => {
    // The event of an earlier close can arrive after the dialog has opened again.
    dialog.onclose = () => dialog.open || resolve(dialog.returnValue === "ok");
  });
}

/** Shows a failure until the user dismisses it. @param {string} text "" removes it */
export function notify(text) {
  find("#message").hidden = text === "";
  update(find("#message span"), text);
}

const TOAST_MS = 10000;
let toastTimer = 0;

/** Briefly reports progress or success. @param {string} text */
export function toast(text) {
  update(find("#toast"), text);
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => update(find("#toast")), TOAST_MS);
}

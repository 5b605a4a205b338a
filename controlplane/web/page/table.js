// Tables. A PagedTable has the control plane search and page the rows, so neither a response nor
// the document grows with the configuration.
import { get } from "./api.js";
import { h, targetOf, update } from "./dom.js";
import { count, exact } from "./format.js";
import { rate, secondsBetween } from "./rates.js";

/**
 * @typedef {Record<string, any>} Row as the API returns it
 * @typedef {{title: string, cell: (row: Row) => import("./dom.js").Child, kind?: string}} Column
 * @typedef {import("./rates.js").Stamp & {rows: Row[], total: number, matched: number,
 *   states: Record<string, number>}} Page
 */

const SEARCH_DELAY_MS = 200;
const SEARCH_ROWS_MIN = 10;
const LOOK_UP_MAX = 100; // so many names fit in the API's limit on request headers

/** @param {Row} row */
function keyOf(row) {
  const name = row.name ?? row.revision ?? row.address ?? row.prefix;
  return `${row.backend ?? row.pool ?? ""}/${name}`;
}

/** @param {string} title @param {Column[]} columns @param {Row[]} rows */
export function table(title, columns, rows) {
  const headings = columns.map(({ title, kind }) => h("th", { scope: "col", class: kind }, title));
  const lines = rows.map((row) => h("tr", { "data-key": keyOf(row) }, ...columns.map(
    ({ title, kind, cell }) => h("td", { class: kind, "data-label": title }, cell(row)))));
  return h("table", { "aria-label": title },
    h("thead", {}, h("tr", {}, ...headings)), h("tbody", {}, ...lines));
}

/** @type {Column} */
export const nameColumn = { title: "Name", kind: "name", cell: (row) => row.name };

/**
 * @param {string} title
 * @param {string} field
 * @param {import("./format.js").Format} format
 * @returns {Column}
 */
export function numberColumn(title, field, format = count) {
  return { title, kind: "number", cell: (row) => format(row[field]) };
}

/**
 * The rate of a counter since the previous refresh.
 * @param {string} title
 * @param {string} field
 * @returns {Column}
 */
export function rateColumn(title, field, format = count, factor = 1) {
  return { title, kind: "number", cell(row) {
    const value = rate(row.previous?.[field], row[field], row.seconds);
    return format(value && value * factor);
  } };
}

/**
 * The caller handles clicks on the buttons, which have `data-offset`.
 * @param {number} offset
 * @param {number} size
 * @param {number} all
 */
export function pager(offset, size, all) {
  if (all <= size) return null;
  // A disabled button would lose the focus.
  const button = (/** @type {string} */ text, /** @type {number} */ to) => h("button",
    to >= 0 && to < all ? { "data-offset": String(to) } : { "aria-disabled": "true" }, text);
  const range = `${exact(offset + 1)}–${exact(Math.min(offset + size, all))} of ${exact(all)}`;
  return h("div", { class: "pager" }, h("span", { class: "muted" }, range),
    button("Previous", offset - size), button("Next", offset + size));
}

export class PagedTable {
  /**
   * @param {object} settings
   * @param {string} settings.name of the table in the API
   * @param {string} settings.title
   * @param {Column[]} settings.columns
   * @param {number} settings.size rows per page
   * @param {string} [settings.none] the text for a table without rows
   * @param {boolean} [settings.optional] hidden while it has no rows
   * @param {Record<string, string>} [settings.filters] `parent`, `state` and `names`
   * @param {(rows: Row[]) => Promise<unknown>} [settings.extend] adds fields from other tables
   */
  constructor(settings) {
    this.settings = settings;
    /** @type {Record<string, string>} */
    this.filters = { ...settings.filters };
    this.offset = 0;
    this.generation = 0;
    /** @type {Page | undefined} */
    this.page = undefined;
    this.chips = h("div", { class: "chips" });
    this.body = h("div", { class: "rows" });
    this.footer = h("div");
    const label = `Search ${settings.title.replace(/^[A-Z][a-z]/, (start) => start.toLowerCase())}`;
    const search = h("input", { type: "search", "aria-label": label, placeholder: label,
      maxlength: "200" });
    this.element = h("section", { class: "card list", "data-key": settings.name },
      h("div", { class: "toolbar" }, h("h2", {}, settings.title), this.chips,
        settings.size >= SEARCH_ROWS_MIN && search),
      this.body, this.footer);
    this.element.hidden = settings.optional === true;
    let timer = 0;
    search.addEventListener("input", () => {
      clearTimeout(timer);
      timer = setTimeout(() => this.select({ search: search.value.trim() }, 0), SEARCH_DELAY_MS);
    });
    this.element.addEventListener("click", (event) => {
      const { offset, filter, value } = targetOf(event, "button")?.dataset ?? {};
      if (offset) this.select({}, Number(offset));
      if (filter) this.select({ [filter]: value ?? "" }, 0);
    });
  }

  /** @param {Record<string, string>} filters @param {number} offset */
  select(filters, offset) {
    Object.assign(this.filters, filters);
    this.offset = offset;
    this.refresh().catch(() => undefined); // the next poll reports a lasting failure
  }

  /** @returns {Promise<void>} */
  async refresh() {
    const { name, size, extend } = this.settings;
    const generation = ++this.generation;
    const query = { ...this.filters, offset: this.offset, limit: size };
    /** @type {Page} */
    const page = await get(`dataplane/${name}`, query);
    if (page.rows.length > 0) await extend?.(page.rows);
    if (generation !== this.generation) return; // a later request has overtaken this one
    if (page.rows.length === 0 && this.offset > 0) {
      this.offset = 0;
      return this.refresh();
    }
    this.remember(page);
    this.draw(page);
  }

  /** Gives each row its `previous` counters, and the `seconds` since then. @param {Page} page */
  remember(page) {
    const before = new Map(this.page?.rows.map((row) => [keyOf(row), row]));
    const isSameSample = this.page?.run === page.run && this.page.sampled_ms === page.sampled_ms;
    for (const row of page.rows) {
      const old = before.get(keyOf(row));
      row.previous = isSameSample ? old?.previous : old && { ...old, previous: undefined };
      row.seconds = isSameSample ? old?.seconds : secondsBetween(this.page, page);
    }
    this.page = page;
  }

  /** @param {Page} page */
  draw(page) {
    const { title, columns, size, optional, none = "The configuration has none." } = this.settings;
    this.element.hidden = optional === true && page.total === 0;
    const scopes = ["parent", "names"].map((filter) => this.filters[filter] &&
      h("button", { "data-filter": filter, "aria-pressed": "true" }, `${this.filters[filter]} ×`));
    const chosen = this.filters.state;
    const states = Object.entries({ ...(chosen ? { [chosen]: 0 } : {}), ...page.states }).sort();
    update(this.chips, ...scopes, ...states.map(([state, rows]) => h("button", {
      "data-filter": "state",
      "data-value": state === chosen ? "" : state,
      "aria-pressed": String(state === chosen),
    }, `${state} ${exact(rows)}`)));
    const empty = page.total > 0 ? "Nothing matches." : none;
    update(this.body,
      page.rows.length > 0 ? table(title, columns, page.rows) : h("p", { class: "empty" }, empty));
    update(this.footer, pager(this.offset, size, page.matched));
  }
}

/** @param {...PagedTable} tables @returns {import("./main.js").View} */
export function tablesView(...tables) {
  return {
    element: h("div", {}, ...tables.map(({ element }) => element)),
    async refresh({ planeUp }) {
      if (planeUp) await Promise.all(tables.map((each) => each.refresh()));
    },
  };
}

/** Returns the named rows of another table. @param {string} table @param {string[]} names */
export async function lookUp(table, names) {
  const unique = [...new Set(names)].slice(0, LOOK_UP_MAX);
  /** @type {Page} */
  const page = await get(`dataplane/${table}`, { names: unique.join(","), limit: unique.length });
  return new Map(page.rows.map((row) => [row.name, row]));
}

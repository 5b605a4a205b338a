// Tables. A PagedTable has the control plane search and page the rows, so neither a response nor
// the document grows with the configuration.
import { getTable } from "./api.js";
import { h, keepInUrl, place, targetOf, update } from "./dom.js";
import { ago, count, exact } from "./format.js";
import { rate, secondsBetween } from "./rates.js";

/**
 * @typedef {Record<string, any>} Row as the API returns it
 * @typedef {{title: string, cell: (row: Row) => import("./dom.js").Child, kind?: string}} Column
 * @typedef {import("./rates.js").Stamp & {rows: Row[], total: number, matched: number,
 *   states: Record<string, number>, age_ms: number}} Page
 */

const SEARCH_DELAY_MS = 200;
const SEARCH_ROWS_MIN = 10;
const RATE_S = 10; // a shorter time makes the rates of a quiet site jump
const AGE_SHOWN_MS = 5000; // the control plane reuses the sample of a large table for longer
/** Cells of these kinds wrap only beyond this many characters. @type {Record<string, number>} */
const UNBROKEN_MAX = { code: 21, name: 10 };
const FILTERS = ["search", "state", "parent", "names"];
const LOOK_UP_MAX = 100; // so many names fit in the API's limit on request headers

/** @param {Row} row */
function keyOf(row) {
  const name = row.name ?? row.revision ?? row.address ?? row.prefix;
  return `${row.backend ?? row.pool ?? ""}/${name}`;
}

/** @param {Column} column @param {Row} row */
function tableCell({ title, kind, cell }, row) {
  const content = cell(row);
  const text = content instanceof Node ? content.textContent : content;
  const length = Math.min((text || "").length, UNBROKEN_MAX[kind ?? ""] ?? 0);
  return h("td", { class: kind, "data-label": title },
    length > 0 ? h("div", { style: `min-width: ${length + 0.5}ch` }, content) : content);
}

/** @param {string} title @param {Column[]} columns @param {Row[]} rows */
export function table(title, columns, rows) {
  const headings = columns.map(({ title, kind }) => h("th", { scope: "col", class: kind }, title));
  const lines = rows.map((row) =>
    h("tr", { "data-key": keyOf(row) }, ...columns.map((column) => tableCell(column, row))));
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
 * The rate of a counter over the last RATE_S seconds.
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
   * @param {string} [settings.note] a remark next to the title
   * @param {boolean} [settings.optional] hidden while it has no rows
   * @param {Record<string, string>} [settings.filters] `parent`, `state` and `names`, unless the
   *   URL has the user's own choice
   * @param {(rows: Row[]) => Promise<unknown>} [settings.extend] adds fields from other tables
   */
  constructor(settings) {
    this.settings = settings;
    /** @type {Record<string, string>} */
    this.filters = {};
    for (const filter of FILTERS) {
      this.filters[filter] = place().query.get(`${settings.name}.${filter}`)
        ?? settings.filters?.[filter] ?? "";
    }
    this.offset = 0;
    this.generation = 0;
    /** The recent samples, the oldest first. @type {Page[]} */
    this.pages = [];
    this.note = h("small");
    this.chips = h("div", { class: "chips" });
    this.body = h("div", { class: "rows" });
    this.footer = h("div");
    const label = `Search ${settings.title.replace(/^[A-Z][a-z]/, (start) => start.toLowerCase())}`;
    const search = h("input", { type: "search", "aria-label": label, placeholder: label,
      maxlength: "200", value: this.filters.search });
    this.element = h("section", { class: "card list", "data-key": settings.name },
      h("div", { class: "toolbar" }, h("h2", {}, settings.title, this.note), this.chips,
        settings.size >= SEARCH_ROWS_MIN && search),
      this.body, this.footer);
    this.element.hidden = settings.optional === true;
    let timer = 0;
    search.addEventListener("input", () => {
      clearTimeout(timer);
      this.setFilter("search", search.value.trim());
      timer = setTimeout(() => this.turnTo(0), SEARCH_DELAY_MS);
    });
    this.element.addEventListener("click", (event) => {
      const { offset, filter, value } = targetOf(event, "button")?.dataset ?? {};
      if (filter) this.setFilter(filter, value ?? "");
      if (filter || offset) this.turnTo(Number(offset ?? 0));
    });
  }

  /** @param {string} filter @param {string} value */
  setFilter(filter, value) {
    this.filters[filter] = value;
    keepInUrl(`${this.settings.name}.${filter}`, value);
  }

  /** @param {number} offset */
  turnTo(offset) {
    this.offset = offset;
    this.refresh().catch(() => undefined); // the next poll reports a lasting failure
  }

  /** @returns {Promise<void>} */
  async refresh() {
    const { name, size, extend } = this.settings;
    const generation = ++this.generation;
    const query = { ...this.filters, offset: this.offset, limit: size };
    /** @type {Page} */
    const page = await getTable(name, query);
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
    const earlier = this.pages.filter((old) => secondsBetween(old, page));
    const recent = earlier.filter((old, index) =>
      index === earlier.length - 1 || page.sampled_ms - old.sampled_ms <= RATE_S * 1000);
    for (const row of page.rows) {
      const isSame = (/** @type {Row} */ other) => keyOf(other) === keyOf(row);
      const old = recent.find(({ rows }) => rows.some(isSame));
      row.previous = { ...old?.rows.find(isSame), previous: undefined };
      row.seconds = secondsBetween(old, page);
    }
    this.pages = [...recent, page];
  }

  /** @param {Page} page */
  draw(page) {
    const { title, columns, size, optional, none = "The configuration has none." } = this.settings;
    this.element.hidden = optional === true && page.total === 0;
    const age = page.age_ms >= AGE_SHOWN_MS && `from ${ago(page.age_ms)}`;
    update(this.note, [this.settings.note, age].filter(Boolean).join(" · "));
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
    refresh: () => Promise.all(tables.map((each) => each.refresh())),
  };
}

/** Returns the named rows of another table. @param {string} table @param {string[]} names */
export async function lookUp(table, names) {
  const unique = [...new Set(names)].slice(0, LOOK_UP_MAX);
  /** @type {Page} */
  const page = await getTable(table, { names: unique.join(","), limit: unique.length });
  return new Map(page.rows.map((row) => [row.name, row]));
}

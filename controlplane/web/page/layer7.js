// The stream plane's sections: listeners and routes, and backends with their servers.
import { badge, h, link } from "./dom.js";
import { address, bitRate, microseconds, percent } from "./format.js";
import { serverTable, stateCell, usableBadge } from "./health.js";
import { lookUp, nameColumn, numberColumn, PagedTable, rateColumn, tablesView } from "./table.js";

/** @typedef {import("./table.js").Row} Row */

const requestsColumn = rateColumn("Requests/s", "requests");
const latencyColumns = [
  numberColumn("p50 (2\u00a0min)", "p50_us", microseconds),
  numberColumn("p99", "p99_us", microseconds),
  numberColumn("Slowest", "slowest_us", microseconds),
];

/** The share of 5xx among the recent responses of a route or a listener. @param {Row} row */
export function errorShare({ recent_5xx: errors, recent_requests: requests }) {
  return percent(requests > 0 ? (100 * errors) / requests : null);
}

/** @type {import("./table.js").Column} */
const errorsColumn = { title: "5xx (2\u00a0min)", kind: "number",
  cell: (row) => (row.state === "failing" ? badge(errorShare(row), "bad") : errorShare(row)) };

/** @param {string} name */
function backendLink(name) {
  return link("backends", { parent: name }, name);
}

/** @param {Row} route */
function matchCell(route) {
  /** @type {string[]} */
  const patterns = [...route.host_regex ?? [], ...route.path_regex];
  /** @type {string[]} */
  const prefixes = route.path_prefixes ?? [];
  const parts = [...route.hosts, ...route.paths, ...prefixes.map((each) => `${each}*`),
    ...patterns.map((each) => `~ ${each}`)];
  const notes = [parts.length === 0 ? "any host and path" : "",
    route.listeners?.length ? `on ${route.listeners.join(", ")}` : ""].join(" ").trim();
  return h("span", { class: "state" }, ...parts.map((part) => h("code", {}, part)),
    notes && h("span", { class: "muted" }, notes));
}

/** @param {Row} route */
function targetCell(route) {
  /** @type {string[]} */
  const names = route.backends;
  if (names.length === 0) return h("span", { class: "muted" }, route.action);
  return h("span", { class: "state" },
    ...names.flatMap((name) => [backendLink(name), usableBadge(route.health.get(name))]));
}

/** @param {Row} row of a route or a listener */
function guardsCell({ guards, partial_guards: partial = [] }) {
  if (guards.length + partial.length === 0) return h("span", { class: "muted" }, "none");
  return h("span", { class: "state" },
    ...guards.map((/** @type {string} */ name) => badge(name, "idle")),
    ...partial.map((/** @type {string} */ name) => badge(`${name} on some listeners`, "warn")));
}

export function routes() {
  const listeners = new PagedTable({
    name: "listeners",
    title: "Listeners",
    size: 10,
    columns: [
      nameColumn,
      { title: "Address", kind: "code", cell: address },
      { title: "Protocol", cell: (row) => row.protocol + (row.tls ? ", TLS" : "") },
      { title: "Backend", cell: (row) => row.backend ? backendLink(row.backend) : null },
      { title: "Guards", cell: guardsCell },
      numberColumn("Connections", "connections"),
      requestsColumn,
      errorsColumn,
      rateColumn("To clients", "sent_bytes", bitRate, 8),
    ],
  });
  return tablesView(listeners, new PagedTable({
    name: "routes",
    title: "Routes",
    size: 25,
    columns: [
      nameColumn,
      { title: "Hosts and paths", kind: "wide", cell: matchCell },
      { title: "Target", cell: targetCell },
      { title: "Guards", cell: guardsCell },
      requestsColumn,
      rateColumn("4xx/s", "status_4xx"),
      errorsColumn,
      ...latencyColumns,
    ],
    async extend(rows) {
      const health = await lookUp("backends", rows.flatMap((row) => row.backends));
      for (const row of rows) row.health = health;
    },
  }));
}

/** @param {import("./main.js").Place} place */
export function backends(place) {
  const trafficColumns = [
    numberColumn("Active", "active"),
    requestsColumn,
    rateColumn("Errors/s", "errors"),
    ...latencyColumns,
  ];
  const groups = new PagedTable({
    name: "backends",
    title: "Backends",
    size: 10,
    filters: { names: place.query.get("parent") ?? "" },
    columns: [
      { ...nameColumn, cell: (row) => backendLink(row.name) },
      { title: "State", kind: "wide", cell: stateCell },
      { title: "In service", cell: usableBadge },
      { title: "Balancer", cell: (row) => row.balancer },
      numberColumn("Queued", "waiting"),
      ...trafficColumns,
    ],
  });
  return tablesView(groups, serverTable("servers", "backends", [
    nameColumn,
    { title: "Backend", cell: (row) => backendLink(row.backend) },
    { title: "Address", kind: "code", cell: address },
    { title: "State", kind: "wide", cell: stateCell },
    numberColumn("Weight", "weight"),
    ...trafficColumns,
  ], place));
}

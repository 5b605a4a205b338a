// The sections for requests that logins, rate limits and the firewall have blocked, and for the
// waiting rooms.
import { badge, h, tile, update } from "./dom.js";
import { count, duration } from "./format.js";
import { sum } from "./rates.js";
import { nameColumn, numberColumn, PagedTable, rateColumn, tablesView } from "./table.js";

/**
 * @typedef {import("./table.js").Row} Row
 * @typedef {import("./overview.js").Traffic} Traffic
 */

/** @param {Traffic} traffic */
export function hasWaf({ totals }) {
  return "waf_rules" in totals;
}

/** @param {Traffic} traffic */
export function hasWaitingRooms({ groups }) {
  return "waiting_rooms" in groups;
}

/**
 * Each guard, and the error reasons of the requests that it blocks.
 * @type {{title: string, reasons: string[], isUsed: (traffic: Traffic) => boolean}[]}
 */
const GUARDS = [
  { title: "Blocked by logins", reasons: ["unauthenticated", "forbidden", "no-verifier"],
    isUsed: ({ groups }) => "logins" in groups },
  { title: "Blocked by limits", reasons: ["rate-limited"],
    isUsed: ({ groups }) => "rate_limits" in groups },
  { title: "Blocked by the WAF", reasons: ["waf"], isUsed: hasWaf },
];

/** @param {Traffic} traffic */
export function hasGuards(traffic) {
  return GUARDS.some(({ isUsed }) => isUsed(traffic)) || "limited_packets" in traffic.totals;
}

/** @param {Traffic} traffic */
function blockedTiles(traffic) {
  return GUARDS.filter(({ isUsed }) => isUsed(traffic)).map(({ title, reasons }) =>
    tile(title, count(sum(reasons.map((reason) => traffic.groups.errors?.[reason] ?? 0)))));
}

function loginTable() {
  return new PagedTable({
    name: "logins",
    title: "Logins",
    size: 25,
    optional: true,
    columns: [
      nameColumn,
      { title: "Method", cell: (row) => row.method },
      ...["Missing", "Invalid", "Forbidden", "Unavailable", "Accepted"]
        .map((title) => numberColumn(title, title.toLowerCase())),
    ],
  });
}

/** @param {Row} limit */
function quotaCell({ rate, quota, unit, key, scope, dry_run: isDryRun }) {
  const amount = [rate ?? `${quota} at once`, unit !== "auto" && `(${unit})`].filter(Boolean);
  return h("span", { class: "state" }, amount.join(" "),
    key.length > 0 && h("span", { class: "why" }, `by ${key.join(", ")}`),
    scope === "cluster" && badge("shared", "idle"), isDryRun && badge("dry run", "warn"));
}

/** @returns {import("./main.js").View} */
export function guards() {
  const tiles = h("dl", { class: "tiles" });
  const tables = tablesView(loginTable(), new PagedTable({
    name: "rate-limits",
    title: "Rate limits",
    size: 25,
    optional: true,
    columns: [
      nameColumn,
      { title: "Limit", kind: "wide", cell: quotaCell },
      numberColumn("Refused", "refused"),
      rateColumn("Refused/s", "refused"),
      numberColumn("Delayed", "delayed"),
      numberColumn("Would refuse", "would_refuse"),
      numberColumn("Passed", "passed"),
    ],
  }));
  return {
    element: h("div", {}, tiles, tables.element),
    async refresh(node) {
      if (node.traffic) update(tiles, ...blockedTiles(node.traffic));
      await tables.refresh(node);
    },
  };
}

export function waitingRooms() {
  return tablesView(new PagedTable({
    name: "waiting-rooms",
    title: "Waiting rooms",
    size: 25,
    columns: [
      nameColumn,
      { title: "Rate", cell: (row) => row.rate },
      numberColumn("Waiting now", "waiting"),
      { title: "Longest wait", kind: "number", cell: (row) => duration(row.wait_s) },
      numberColumn("Admitted", "admitted"),
      rateColumn("Admitted/s", "admitted"),
      numberColumn("Queued", "queued"),
      numberColumn("Turned away", "full"),
    ],
  }));
}

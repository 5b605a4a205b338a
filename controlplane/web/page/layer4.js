// The packet plane's sections: VIPs with their BGP announcements, and pools with their servers.
import { getTable } from "./api.js";
import { legendItem, seriesColor } from "./charts.js";
import { badge, h, link } from "./dom.js";
import { address, bitRate, dateTime, exact, percent } from "./format.js";
import { serverTable, stateCell, usableBadge } from "./health.js";
import { sum } from "./rates.js";
import { lookUp, nameColumn, numberColumn, PagedTable, rateColumn, tablesView } from "./table.js";

/** @typedef {import("./table.js").Row} Row */

const SHARES_DRAWN = 200;
const SHARES_NAMED = 8;

const trafficColumns = [
  numberColumn("Active flows", "flows"),
  rateColumn("Packets/s", "packets"),
  rateColumn("From clients", "bytes", bitRate, 8),
];

/** @param {Row} row */
function poolLink(row) {
  return link("pools", { parent: row.pool }, row.pool);
}

/** @param {Row} row */
function announcementCell({ announced, state, why }) {
  return h("span", { class: "state" },
    announced ? badge("announced", "good") : badge("withdrawn", "bad"),
    state !== "ready" && h("span", { class: "why" }, `${state}: ${why}`));
}

function announcements() {
  const nameOf = (/** @type {Row} */ service) => service.name;
  return new PagedTable({
    name: "bgp",
    title: "BGP announcements",
    size: 25,
    optional: true,
    columns: [
      { title: "Address", kind: "name", cell: (row) => row.address },
      { title: "State", kind: "wide", cell: announcementCell },
      { title: "Since", cell: (row) => row.since_ms > 0 && dateTime(row.since_ms) },
      { title: "Services", cell: (row) => row.services.map(nameOf).join(", ") },
      numberColumn("Withdrawals", "withdrawals"),
    ],
  });
}

export function vips() {
  return tablesView(new PagedTable({
    name: "vips",
    title: "VIPs",
    size: 25,
    columns: [
      nameColumn,
      { title: "Address", kind: "code", cell: (row) => `${address(row)} ${row.protocol}` },
      { title: "Pool", cell: poolLink },
      { title: "In service", cell: (row) => usableBadge(row.health) },
      { title: "Forwarding", cell: (row) => `${row.forward}, ${row.mode}` },
      ...trafficColumns,
    ],
    async extend(rows) {
      const pools = await lookUp("pools", rows.map((row) => row.pool));
      for (const row of rows) row.health = pools.get(row.pool);
    },
  }), announcements());
}

/** Draws the share of the hash space, or of the picks, that each server gets. @param {Row} pool */
function sharesCell(pool) {
  /** @type {{member: string, share_percent: number}[]} */
  const shares = pool.shares.rows;
  const segments = shares.map(({ member, share_percent: share }, index) => h("i", {
    title: `${member}: ${percent(share)}`,
    style: `width: ${share}%; background: var(${seriesColor(index)})`,
  }));
  const named = shares.slice(0, SHARES_NAMED);
  const others = pool.shares.total - named.length;
  const rest = pool.usable > 0 || pool.panics ? 100 - sum(named.map((s) => s.share_percent)) : 0;
  return h("div", { class: "shares" }, h("div", { class: "track" }, ...segments),
    h("ul", { class: "legend" },
      ...named.map((each, index) => legendItem(index, each.member, percent(each.share_percent))),
      others > 0 && h("li", {}, `${exact(others)} others `, h("b", {}, percent(rest)))));
}

/** @param {import("./main.js").Place} place */
export function pools(place) {
  const groups = new PagedTable({
    name: "pools",
    title: "Pools",
    size: 10,
    filters: { names: place.query.get("parent") ?? "" },
    columns: [
      { ...nameColumn, cell: (row) => poolLink({ pool: row.name }) },
      { title: "State", cell: stateCell },
      { title: "In service", cell: usableBadge },
      { title: "Balancer", cell: (row) => (row.balancer ? `${row.balancer}, ${row.forward}` : "") },
      { title: "Share of the hash", kind: "wide", cell: sharesCell },
    ],
    // A pool that a reload has removed stays listed while it has flows, and has no balancer.
    extend: (rows) => Promise.all(rows.map(async (row) => {
      const query = { parent: row.name, limit: SHARES_DRAWN };
      row.shares = row.balancer ? await getTable("shares", query) : { rows: [], total: 0 };
    })),
  });
  return tablesView(groups, serverTable("pool-servers", "pools", [
    nameColumn,
    { title: "Pool", cell: poolLink },
    { title: "Address", kind: "code", cell: address },
    { title: "State", kind: "wide", cell: stateCell },
    numberColumn("Weight", "weight"),
    ...trafficColumns,
  ], place));
}

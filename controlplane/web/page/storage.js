// The sections for the cache and the log.
import { badge, h } from "./dom.js";
import { bytes, duration, percent } from "./format.js";
import { nameColumn, numberColumn, PagedTable, rateColumn, tablesView } from "./table.js";

/** @typedef {import("./table.js").Row} Row */

const sizeColumns = [
  numberColumn("Used", "used_bytes", bytes),
  numberColumn("Size", "size_bytes", bytes),
];

/** Returns "" if there is none. @param {Row} store a tier of the cache, or the log */
export function storageProblem({ alarm, failed, corrupt_bytes: corrupt }) {
  if (failed) return "a disk error has stopped all writes";
  return corrupt > 0 ? `${bytes(corrupt)} of data are corrupt` : alarm ?? "";
}

/** @type {import("./table.js").Column} */
const stateColumn = { title: "State", kind: "wide", cell(row) {
  const problem = storageProblem(row);
  return h("span", { class: "state" },
    problem ? badge("error", "bad") : badge(row.state ?? "active", "good"),
    h("span", { class: "why" }, problem || row.path));
} };

export function cache() {
  return tablesView(new PagedTable({
    name: "cache-tiers",
    title: "Tiers",
    size: 2,
    none: "The configuration has no cache.",
    columns: [nameColumn, stateColumn, ...sizeColumns, numberColumn("Objects", "objects"),
      rateColumn("Evictions/s", "evicted")],
  }), new PagedTable({
    name: "cache-routes",
    title: "Routes",
    size: 25,
    optional: true,
    columns: [nameColumn, numberColumn("Hit ratio", "hit_percent", percent),
      rateColumn("Requests/s", "requests"), rateColumn("Hits/s", "hit"),
      rateColumn("Stale/s", "stale"), rateColumn("Misses/s", "miss")],
  }));
}

/** @param {Row} topic */
function retentionCell({ retention_s: seconds, retention_bytes: size, compacted }) {
  const limits = [seconds >= 0 && duration(seconds), size >= 0 && bytes(size),
    compacted && "compacted"];
  return limits.filter(Boolean).join(", ") || "unlimited";
}

export function log() {
  return tablesView(new PagedTable({
    name: "log",
    title: "Storage",
    size: 1,
    none: "This node runs no log.",
    columns: [stateColumn, ...sizeColumns],
  }), new PagedTable({
    name: "topics",
    title: "Topics",
    size: 25,
    optional: true,
    columns: [nameColumn, numberColumn("Partitions", "partitions"),
      numberColumn("Records", "records"), numberColumn("Size", "bytes", bytes),
      { title: "Durability", cell: (row) => row.durability },
      { title: "Retention", cell: retentionCell }],
  }), new PagedTable({
    name: "groups",
    title: "Consumer groups",
    size: 25,
    optional: true,
    columns: [nameColumn, { title: "State", cell: (row) => row.state },
      numberColumn("Members", "members"), numberColumn("Topics", "topics"),
      numberColumn("Lag", "lag")],
  }));
}

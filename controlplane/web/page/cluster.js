// The cluster's nodes and leader, as this node sees them.
import { call, get } from "./api.js";
import { badge, h, update } from "./dom.js";
import { exact } from "./format.js";
import { nameColumn, table } from "./table.js";

/** @typedef {import("./table.js").Row} Row */

/** @param {Row | undefined} report a node's entry in config.show @param {number} active */
function revisionCell(report, active) {
  if (!report?.revision && !report?.refused) return h("span", { class: "muted" }, "none committed");
  return h("span", { class: "state" }, String(report.revision),
    report.revision !== active && badge(`behind ${active}`, "warn"),
    report.reason !== "" && h("span", { class: "why" }, report.reason));
}

/** @param {string} state of a node */
export function nodeTone(state) {
  if (state === "ok") return "good";
  const bad = ["unreachable", "down", "stuck", "disk-full", "disk-failed", "diverged", "refusing"];
  return bad.includes(state) ? "bad" : "warn";
}

/** @param {Row} node @param {Row[]} drains */
function nodeState(node, drains) {
  const isDrained = drains.some(({ pool, member }) => pool === "@node" && member === node.name);
  return h("span", { class: "state" },
    badge(node.state, nodeTone(node.state)),
    node.state !== "drained" && (node.version ? node.drain : isDrained) && badge("drained", "warn"),
    node.problem && h("span", { class: "why" }, node.problem));
}

/** @param {Row} cluster @param {Row} [history] @param {Row} [drains] both only for a viewer */
function nodeColumns(cluster, history, drains) {
  /** @type {import("./table.js").Column[]} */
  const columns = [
    { ...nameColumn, cell: (node) => h("span", { class: "state" }, node.name,
      node.member === cluster.member && h("span", { class: "why" }, "this node")) },
    { title: "Peer address", kind: "code", cell: (node) => node.address },
    { title: "Role",
      cell: (node) => (node.member === cluster.leader ? badge("leader", "accent") : node.role) },
    { title: "State", kind: "wide", cell: (node) => nodeState(node, drains?.drains ?? []) },
    { title: "Version", cell: (node) => node.version },
  ];
  if (!history) return columns;
  /** @type {Row[]} */
  const reports = history.nodes;
  const cell = (/** @type {Row} */ node) =>
    revisionCell(reports.find((report) => report.node === node.name), history.active);
  return [...columns, { title: "Revision", cell }];
}

/** @returns {import("./main.js").View} */
export function cluster() {
  const element = h("div");
  return {
    element,
    async refresh({ role }) {
      const methods = role === "nobody" ? [] : ["config.show", "server.drains"];
      const [cluster, history, drains] =
        await Promise.all([get("cluster"), ...methods.map((method) => call(`${method}?stale`))]);
      const summary = `term ${exact(cluster.term)}, applied index ${exact(cluster.applied)}`;
      const notice = (/** @type {string} */ text) => h("p", { class: "notice bad" }, text);
      const nodes = table("Nodes", nodeColumns(cluster, history, drains), cluster.members);
      update(element,
        !cluster.leader && notice("The cluster has no leader, so nothing can be changed."),
        cluster.disk_full && notice("The disk of this node's state directory is full."),
        h("section", { class: "card list", "data-key": "nodes" },
          h("div", { class: "toolbar" }, h("h2", {}, "Nodes", h("small", {}, summary))),
          h("div", { class: "rows" }, nodes)));
    },
  };
}

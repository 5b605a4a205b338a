// How the state of servers, pools and backends is shown, and how operators drain a server.
import { call } from "./api.js";
import { accepted, badge, find, h, targetOf, toast, update } from "./dom.js";
import { duration, exact } from "./format.js";
import { lookUp, PagedTable } from "./table.js";

/** @typedef {import("./table.js").Row} Row */

/** Any other state is a warning. @type {Record<string, string>} */
const TONES = {
  active: "good",
  valid: "good",
  expired: "bad",
  "not-yet-valid": "bad",
  "not-loaded": "idle",
  down: "bad",
  ejected: "bad",
  "breaker-open": "bad",
  drain: "idle",
  drained: "idle",
  removed: "idle",
};

/** The state of a server, pool, backend or certificate, and its reason. @param {Row} row */
export function stateCell(row) {
  const age = typeof row.since_s === "number" ? `, for ${duration(row.since_s)}` : "";
  const hasNoRoute = row.next_hop && row.next_hop !== "reachable";
  return h("span", { class: "state" }, badge(row.state, TONES[row.state] ?? "warn"),
    row.cluster_drained && row.state === "down" && badge("drained", "idle"),
    row.state === "drained" && row.why && badge("down", "bad"),
    row.state === "active" && row.weight === 0 && badge("weight 0", "idle"),
    row.panics && badge("panic mode", "warn"),
    hasNoRoute && badge(`next hop ${row.next_hop}`, "warn"),
    row.why && h("span", { class: "why" }, row.why + age));
}

/** How many servers of a pool or backend take traffic. @param {Row | undefined} group */
export function usableBadge(group) {
  if (!group) return null;
  const tone = group.usable === 0 ? "bad" : group.usable < group.servers ? "warn" : "good";
  return badge(`${exact(group.usable)} of ${exact(group.servers)}`, tone);
}

/** @param {Row} row */
function drainButton(row) {
  if (row.state === "removed") return null;
  const isDrained = row.cluster_drained || row.state === "drain" || row.state === "drained";
  const text = isDrained ? "Undrain" : "Drain";
  const pool = row.pool ?? row.backend;
  return h("button", { "aria-label": `${text} ${row.name} of ${pool}`,
    "data-action": text.toLowerCase(), "data-pool": pool, "data-member": row.name }, text);
}

/** Warns if no other server would be left. @param {Row} row */
async function confirmDrain(row) {
  const parent = row.pool ?? row.backend;
  const group = (await lookUp(row.pool ? "pools" : "backends", [parent])).get(parent);
  if (find("#confirm").hasAttribute("open")) return false; // another click came first
  const isInService = ["active", "slow-start", "standby"].includes(row.state) && row.weight > 0;
  find("#last-server").hidden = !(isInService && group?.usable === 1);
  update(find("#last-server"), `This is the last server of ${parent} in service.`);
  update(find("#confirm-title"), `Drain ${row.name} of ${parent}?`);
  return accepted("#confirm");
}

/** @param {string | undefined} action @param {Row} row */
async function drain(action, row) {
  const [pool, member] = [row.pool ?? row.backend, row.name];
  const server = `${member} of ${pool}`;
  try {
    if (action === "drain" && !(await confirmDrain(row))) return;
    /** @type {{nodes: {node: string, applied: boolean, result: string}[]}} */
    const { nodes } = await call(`server.${action}`, { pool, member });
    const failed = nodes.filter(({ applied }) => !applied);
    toast(`Server ${server} is ${action === "drain" ? "drained" : "no longer drained"} on ` +
      `${nodes.length - failed.length} of ${nodes.length} nodes.` +
      failed.map(({ node, result }) => ` ${node}: ${result}.`).join(""));
  } catch (error) {
    toast(`Cannot ${action} ${server}: ${/** @type {Error} */ (error).message}`);
  }
}

/**
 * A table of servers. It has drain buttons if the role allows them.
 * @param {string} name of the table in the API
 * @param {import("./table.js").Column[]} columns
 * @param {import("./main.js").Place} place
 */
export function serverTable(name, columns, { query, role }) {
  const mayDrain = role === "operator" || role === "admin";
  const buttons = { title: "Action", kind: "action", cell: drainButton };
  const table = new PagedTable({
    name,
    title: "Servers",
    size: 25,
    filters: { parent: query.get("parent") ?? "", state: query.get("state") ?? "" },
    columns: mayDrain ? [...columns, buttons] : columns,
  });
  table.element.addEventListener("click", async (event) => {
    const button = targetOf(event, "button[data-action]");
    const { action, pool, member } = button?.dataset ?? {};
    const row = table.page?.rows.find(
      (each) => each.name === member && (each.pool ?? each.backend) === pool);
    if (!row) return;
    await drain(action, row);
    table.select({}, table.offset);
  });
  return table;
}

// How the state of servers, pools and backends is shown, and how operators drain a server.
import { call } from "./api.js";
import { accepted, badge, find, h, notify, targetOf, toast, update } from "./dom.js";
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

const RECENT_S = 60;

/** A server that is rarely tried stays `active` for a while after its end. @param {Row} row */
function connectFailure({ last_failure: failure }) {
  return failure?.phase === "connect" && failure.ago_s < RECENT_S &&
    `a connection failed ${duration(failure.ago_s)} ago: ${failure.cause}`;
}

/** The state of a server, pool, backend or certificate, and its reason. @param {Row} row */
export function stateCell(row) {
  const age = typeof row.since_s === "number" ? `, for ${duration(row.since_s)}` : "";
  const why = row.why ? row.why + age : connectFailure(row);
  const hasNoRoute = row.next_hop && row.next_hop !== "reachable";
  return h("span", { class: "state" }, badge(row.state, TONES[row.state] ?? "warn"),
    (row.cluster_drained || row.config_drained) && row.state === "down" && badge("drained", "idle"),
    row.config_drained && h("span", { class: "why" }, "by the configuration"),
    row.state === "drained" && row.why && badge("down", "bad"),
    row.state === "active" && row.weight === 0 && badge("weight 0", "idle"),
    row.panics && badge("panic mode", "warn"),
    hasNoRoute && badge(`next hop ${row.next_hop}`, "warn"),
    why && h("span", { class: "why" }, why));
}

/** How many servers of a pool or backend take traffic. @param {Row | undefined} group */
export function usableBadge(group) {
  if (!group) return null;
  const tone = group.usable === 0 ? "bad" : group.usable < group.servers ? "warn" : "good";
  return badge(`${exact(group.usable)} of ${exact(group.servers)}`, tone);
}

/** @param {Row} row of a server */
function parentOf(row) {
  return row.pool ?? row.backend;
}

/** @param {Row} row */
function drainButton(row) {
  if (row.state === "removed" || row.config_drained) return null; // no command overrides the file
  const isDrained = row.cluster_drained || row.state === "drain" || row.state === "drained";
  const text = isDrained ? "Undrain" : "Drain";
  return h("button", { "aria-label": `${text} ${row.name} of ${parentOf(row)}`,
    "data-action": text.toLowerCase(), "data-pool": parentOf(row), "data-member": row.name }, text);
}

/** Says what the server will still get. @param {Row} row with its pool or backend in `group` */
function drainEffect({ pool, group }) {
  if (group?.sticky) {
    return "Clients with the sticky cookie stay on this server, and keep sending it requests. "
      + "It gets no new clients on any node.";
  }
  if (group?.stateless) {
    return "The server gets no new connections on any node. Established ones break unless this "
      + "stateless pool has second-chance.";
  }
  return `The server gets no new ${pool ? "flows" : "requests or connections"} on any node. `
    + "Established ones continue.";
}

/** @param {Row} row */
function confirmDrain(row) {
  const isInService = ["active", "slow-start", "standby"].includes(row.state) && row.weight > 0;
  update(find("#confirm-title"), `Drain ${row.name} of ${parentOf(row)}?`);
  update(find("#consequences"), h("p", {}, drainEffect(row)),
    isInService && row.group?.usable === 1 &&
      h("p", { class: "notice warn" }, `This is the last server of ${parentOf(row)} in service.`));
  return accepted("#confirm");
}

/** @param {string | undefined} action @param {Row} row */
async function drain(action, row) {
  const server = `${row.name} of ${parentOf(row)}`;
  if (action === "drain" && !(await confirmDrain(row))) return;
  notify("");
  toast(`Waiting for the cluster to ${action} ${server}…`);
  try {
    /** @type {{nodes: {node: string, applied: boolean, result: string}[]}} */
    const { nodes } = await call(`server.${action}`, { pool: parentOf(row), member: row.name });
    const failed = nodes.filter(({ applied }) => !applied);
    toast("");
    (failed.length > 0 ? notify : toast)(
      `Server ${server} is ${action === "drain" ? "drained" : "no longer drained"} on ` +
      `${nodes.length - failed.length} of ${nodes.length} nodes.` +
      failed.map(({ node, result }) => ` ${node}: ${result}.`).join(""));
  } catch (error) {
    const { isUndecided, message } = /** @type {import("./api.js").ApiError} */ (error);
    toast("");
    notify(isUndecided ? `The ${action} of ${server} is not confirmed: ${message}`
      : `Cannot ${action} ${server}: ${message}`);
  }
}

/**
 * A table of servers. It has drain buttons if the role allows them.
 * @param {string} name of the table in the API
 * @param {string} groups the table of their pools or backends
 * @param {import("./table.js").Column[]} columns
 * @param {import("./main.js").Place} place
 */
export function serverTable(name, groups, columns, { query, role }) {
  const mayDrain = role === "operator" || role === "admin";
  const buttons = { title: "Action", kind: "action", cell: drainButton };
  const table = new PagedTable({
    name,
    title: "Servers",
    size: 25,
    note: mayDrain ? "" : "Draining needs the role operator.",
    filters: { parent: query.get("parent") ?? "", state: query.get("state") ?? "" },
    columns: mayDrain ? [...columns, buttons] : columns,
    // The dialog then needs no request, and also opens while the data plane is down.
    async extend(rows) {
      const byName = mayDrain ? await lookUp(groups, rows.map(parentOf)) : undefined;
      for (const row of rows) row.group = byName?.get(parentOf(row));
    },
  });
  /** The servers with an action in flight. @type {Set<string>} */
  const busy = new Set();
  table.element.addEventListener("click", async (event) => {
    const { action, pool, member } = targetOf(event, "button[data-action]")?.dataset ?? {};
    const key = `${pool}/${member}`;
    const row = table.pages.at(-1)?.rows.find(
      (each) => each.name === member && parentOf(each) === pool);
    if (!row || busy.has(key)) return;
    busy.add(key);
    await drain(action, row);
    busy.delete(key);
    table.turnTo(table.offset);
  });
  return table;
}

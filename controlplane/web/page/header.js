// The top of the page: the node, the caller, and whether the page is live.
import { hasToken, NO_CONTROL_PLANE, NO_DATA_PLANE } from "./api.js";
import { badge, find, h, update } from "./dom.js";
import { roleBadge } from "./failover.js";

/**
 * @typedef {import("./age.js").Age} Age
 * @typedef {object} Node what the control plane knows without asking the data plane
 * @property {{name: string | null, role: string}} caller
 * @property {Record<string, any>} [status]
 * @property {import("./overview.js").Traffic} [traffic] absent unless the data plane works
 */

/**
 * Returns the first condition that holds. The page is `live` only if no other does.
 * @param {Node} node
 * @param {Age} nodeAge
 * @param {Age} viewAge
 * @param {number} nowMs
 * @returns {[state: string, tone: string, problem?: string]}
 */
function condition({ caller, status }, nodeAge, viewAge, nowMs) {
  const failure = nodeAge.isOverdue(nowMs) ? NO_CONTROL_PLANE : nodeAge.error;
  if (failure === NO_CONTROL_PLANE) return ["reconnecting", "bad", failure.message];
  if (failure) return ["error", "bad", failure.message];
  if (!status || !nodeAge.isCurrent(nowMs)) return ["connecting", "idle"];
  const plane = status.dataplane;
  if (plane.stuck) return ["stuck", "bad", "The data plane makes no progress."];
  if (!plane.up) return ["no data plane", "bad", `The data plane is not running: ${plane.why}`];
  // Either daemon may be the cause, so neither is blamed.
  const isUnanswered = viewAge.error === NO_DATA_PLANE || viewAge.error === NO_CONTROL_PLANE;
  if (isUnanswered || viewAge.isOverdue(nowMs)) return ["delayed", "warn"];
  if (viewAge.error) return ["error", "bad", viewAge.error.message];
  if (status.refused_update) {
    return ["update refused", "bad", "The data plane has refused revision "
      + `${status.active_revision}. The Cluster section has the reason.`];
  }
  if (hasToken() && caller.role === "nobody") {
    return ["waiting", "bad", "This node cannot verify tokens until it has reached a leader."];
  }
  return ["live", "good"];
}

/** @param {Record<string, any>} status */
function showNode(status) {
  const plane = status.dataplane;
  const revision = plane.committed_revision ?? (status.active_revision && plane.revision);
  document.title = `${status.name} · Weir`;
  update(find("#node"), h("b", {}, status.name), ` · ${status.version}`,
    plane.up && (revision ? ` · revision ${revision}` : " · from files"),
    plane.files_differ && " · files differ", plane.last_reload_failed && " · last reload failed");
}

/** @param {Node} node @param {Age} nodeAge @param {Age} viewAge @param {number} nowMs */
export function showHeader(node, nodeAge, viewAge, nowMs) {
  const { caller, status, traffic } = node;
  const [state, tone, problem] = condition(node, nodeAge, viewAge, nowMs);
  if (status) showNode(status);
  update(find("#connection"), badge(state, tone));
  update(find("#problem"), problem);
  update(find("#vrrp"), nodeAge.isCurrent(nowMs) && roleBadge(traffic));
  update(find("#caller"), caller.name && `${caller.name} · ${caller.role}`);
  update(find("#account"), hasToken() ? "Sign out" : "Sign in");
}

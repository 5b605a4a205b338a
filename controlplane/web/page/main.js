// Selects the section, signs in and out, and polls the API.
//
// Three things run independently, so that no request can freeze the page: poll() asks the control
// plane about the node, refreshView() loads the open section, and draw() judges the age of both.
import { Age } from "./age.js";
import { allowTables, ApiError, get, hasToken, NO_DATA_PLANE, setToken } from "./api.js";
import { cluster } from "./cluster.js";
import { accepted, find, h, notify, place, targetOf, update } from "./dom.js";
import { failover, hasFailover } from "./failover.js";
import { ago, clock } from "./format.js";
import { guards, hasGuards, hasWaf, hasWaitingRooms, waitingRooms } from "./guards.js";
import { showHeader } from "./header.js";
import { pools, vips } from "./layer4.js";
import { backends, routes } from "./layer7.js";
import { lastSample, loadHistory, overview, record } from "./overview.js";
import { revisions } from "./revisions.js";
import { bans, certificates, waf } from "./security.js";
import { cache, log } from "./storage.js";

/**
 * @typedef {{query: URLSearchParams, role: string}} Place
 * @typedef {import("./overview.js").Traffic} Traffic
 * @typedef {object} View
 * @property {HTMLElement} element
 * @property {(node: {role: string, traffic?: Traffic}) => Promise<unknown>} refresh
 * @property {() => void} [close]
 */

const POLL_MS = 2000;
const FIRST_POLL_MS = 700; // rates need a second sample
const DRAW_MS = 500;
const NOBODY = { name: null, role: "nobody" };

/** @param {...string} names of totals, which exist only while their feature does */
function hasTotal(...names) {
  return (/** @type {Traffic} */ { totals }) => names.some((name) => name in totals);
}

/**
 * A section with `isUsed` shows the data plane, and is hidden unless the node has its feature.
 * @type {{id: string, title: string, create: (place: Place) => View, isPublic?: boolean,
 *   isUsed?: (traffic: Traffic) => boolean}[]}
 */
const SECTIONS = [
  { id: "overview", title: "Overview", create: overview, isPublic: true },
  { id: "vips", title: "VIPs", create: vips, isUsed: hasTotal("flows", "announced") },
  { id: "pools", title: "Pools", create: pools, isUsed: hasTotal("pool_servers_down") },
  { id: "routes", title: "Routes", create: routes, isUsed: hasTotal("connections") },
  { id: "backends", title: "Backends", create: backends, isUsed: hasTotal("backend_servers_down") },
  { id: "certificates", title: "Certificates", create: certificates,
    isUsed: hasTotal("certificate_seconds") },
  { id: "guards", title: "Guards", create: guards, isUsed: hasGuards },
  { id: "waf", title: "WAF", create: waf, isUsed: hasWaf },
  { id: "waiting-rooms", title: "Waiting rooms", create: waitingRooms, isUsed: hasWaitingRooms },
  { id: "bans", title: "Bans", create: bans, isUsed: ({ totals }) => totals.banned > 0 },
  { id: "cache", title: "Cache", create: cache, isUsed: ({ totals }) => totals.cache_bytes > 0 },
  { id: "log", title: "Log", create: log, isUsed: hasTotal("log_records") },
  { id: "failover", title: "Failover", create: failover, isUsed: hasFailover },
  { id: "cluster", title: "Cluster", create: cluster, isPublic: true },
  { id: "revisions", title: "Revisions", create: revisions },
];

/** @typedef {{section: typeof SECTIONS[0], view?: View, age: Age}} Shown */

/** @type {import("./header.js").Node} */
let node = { caller: NOBODY };
const nodeAge = new Age();
/** Unset until the caller's role is known. @type {Shown | undefined} */
let shown;
let generation = 0;
let timer = 0;

/** A section counts as used until a sample shows otherwise. @param {typeof SECTIONS[0]} section */
function isUsed(section) {
  const traffic = lastSample();
  return !section.isUsed || !traffic || section.isUsed(traffic);
}

/** The open section keeps its link, so that a bookmark or a reload does not leave a blank page. */
function showLinks() {
  const listed = SECTIONS.filter((each) => each === shown?.section || isUsed(each));
  update(find("nav"), ...listed.map((each) =>
    h("a", { href: `#${each.id}`, "aria-current": each === shown?.section ? "page" : undefined },
      each.title)));
}

/** Returns why a section has nothing to show, or "". @param {Shown} shown @param {number} nowMs */
function absence({ section, view, age }, nowMs) {
  if (!view) return "This section needs the role viewer.";
  if (node.traffic && !isUsed(section)) return "This node has nothing to show in this section.";
  const isMissing = age.receivedMs === undefined && (age.error || age.isOverdue(nowMs));
  return isMissing ? "The figures of this section are not available." : "";
}

/** Figures that are not current lose their colours, and get their age. */
function draw() {
  const nowMs = Date.now();
  showHeader(node, nodeAge, shown?.age ?? new Age(), nowMs);
  if (!shown) return;
  const { view, age } = shown;
  const [reason, receivedMs] = [absence(shown, nowMs), age.receivedMs];
  const isStale = !reason && receivedMs !== undefined && !age.isCurrent(nowMs);
  showLinks();
  update(find("#absence p"), reason);
  find("#absence").hidden = !reason;
  find("#absence button").hidden = view !== undefined;
  update(find("#age"),
    isStale && `These figures are from ${clock(receivedMs)}, ${ago(nowMs - receivedMs)}.`);
  find("#view").hidden = reason !== "";
  find("#view").classList.toggle("stale", isStale);
}

function openSection() {
  const { id, query } = place();
  const { role } = node.caller;
  const section = SECTIONS.find((each) => each.id === id) ?? SECTIONS[0];
  const hadFocus = find("main").contains(document.activeElement);
  shown?.view?.close?.();
  const view = section.isPublic || role !== "nobody" ? section.create({ query, role }) : undefined;
  shown = { section, view, age: new Age() };
  update(find("h1"), section.title);
  find("#view").replaceChildren(view?.element ?? "");
  draw();
  if (hadFocus) find("main").focus();
}

/** Reports an error that is a bug of the page, and returns it. @param {unknown} error */
function failure(error) {
  if (!(error instanceof ApiError)) reportError(error);
  return /** @type {Error} */ (error);
}

/** Loads the open section, unless it is still loading. */
async function refreshView() {
  if (!shown || shown.age.askedMs !== undefined) return;
  const { section, view, age } = shown;
  const { caller: { role }, traffic } = node;
  age.ask(Date.now());
  const error = section.isUsed && !traffic ? NO_DATA_PLANE
    : await view?.refresh({ role, traffic }).then(() => undefined, failure);
  age.settle(Date.now(), error);
  if (traffic && !node.traffic) refreshView(); // the data plane has failed meanwhile
  else draw();
}

/** @returns {Promise<import("./header.js").Node>} */
async function readNode() {
  // A wrong token delays the client's next requests, so only one request tries it.
  const caller = await get("whoami");
  const status = await get("status");
  const works = status.dataplane.up && !status.dataplane.stuck;
  await loadHistory();
  return { caller, status, traffic: works ? await get("traffic") : undefined };
}

/** @param {import("./header.js").Node} next */
function acceptNode(next) {
  const needsView = !shown || next.caller.role !== node.caller.role;
  node = next;
  nodeAge.settle(Date.now());
  record(node.traffic);
  allowTables(node.traffic !== undefined);
  if (needsView) openSection();
  refreshView();
}

/** @param {Error} error */
function loseNode(error) {
  if (error instanceof ApiError && error.status === 401 && hasToken()) {
    notify(`You are signed out, because ${error.message}. Sign in with a valid token.`);
    changeToken(null);
    return;
  }
  record(undefined);
  nodeAge.settle(Date.now(), error);
  if (shown) shown.age.error = error;
}

/** Refreshes now, and then periodically while the tab is visible. */
async function poll() {
  const own = ++generation;
  clearTimeout(timer);
  if (document.hidden) {
    nodeAge.askedMs = undefined; // nothing waits for the response
    return;
  }
  nodeAge.ask(Date.now());
  const result = await readNode().catch(failure);
  if (own !== generation) return;
  timer = setTimeout(poll, own === 1 ? FIRST_POLL_MS : POLL_MS);
  if (result instanceof Error) loseNode(result);
  else acceptNode(result);
  draw();
}

/** The former role ends at once, also if the control plane is down. @param {string | null} token */
function changeToken(token) {
  setToken(token);
  node = { ...node, caller: NOBODY };
  nodeAge.receivedMs = undefined;
  openSection();
  poll();
}

async function signIn() {
  const input = /** @type {HTMLInputElement} */ (find("#token"));
  find("#clear-text").hidden = isSecureContext;
  if (await accepted("#sign-in")) {
    notify("");
    changeToken(input.value.trim());
  }
  input.value = "";
}

/** A link may carry a token as `#token=...`. Browsers do not send that part to a server. */
function navigate() {
  const token = /^#token=([!-~]+)$/.exec(location.hash)?.[1];
  if (token) {
    setToken(token);
    notify("");
    history.replaceState(null, "", location.pathname);
  }
  if (shown) openSection();
  poll();
}

/** The second click of a double click would hit a changed button. @param {MouseEvent} event */
function ignoreSecondClick(event) {
  if (event.detail < 2 || !targetOf(event, "[data-action], dialog button, #account")) return;
  event.preventDefault();
  event.stopPropagation();
}

addEventListener("click", ignoreSecondClick, { capture: true });
find("#skip").addEventListener("click", () => find("main").focus());
find("#account").addEventListener("click", () => (hasToken() ? changeToken(null) : signIn()));
find("#absence button").addEventListener("click", signIn);
find("#message button").addEventListener("click", () => notify(""));
addEventListener("hashchange", navigate);
document.addEventListener("visibilitychange", poll);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", poll);
setInterval(draw, DRAW_MS);
navigate();

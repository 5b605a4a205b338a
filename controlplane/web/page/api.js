// Calls the control plane's API. The token stays in this tab's session storage and is sent in a
// header. There is no cookie that a browser would attach to another site's requests.

const TOKEN_KEY = "weir-token";
const TIMEOUT_MS = 15000;

export class ApiError extends Error {
  /**
   * @param {number} status 0 if no response arrived
   * @param {string} message
   * @param {boolean} isUndecided a change may have been applied, or may be applied later
   */
  constructor(status, message, isUndecided = status === 0) {
    super(message);
    this.status = status;
    this.isUndecided = isUndecided;
  }
}

export const NO_CONTROL_PLANE = new ApiError(0, "The control plane does not respond.");
export const NO_DATA_PLANE = new ApiError(0, "The data plane does not respond.");

export function hasToken() {
  return sessionStorage.getItem(TOKEN_KEY) !== null;
}

/** @param {string | null} token null signs out */
export function setToken(token) {
  if (token === null) sessionStorage.removeItem(TOKEN_KEY);
  else sessionStorage.setItem(TOKEN_KEY, token);
}

/**
 * An error leaves out the API's `remedy`, which is advice for programs.
 * @param {string} path relative, so that a proxy can serve the page under a prefix
 * @param {object} [body]
 * @param {AbortSignal} [signal]
 * @returns {Promise<any>}
 */
async function request(path, body, signal = AbortSignal.timeout(TIMEOUT_MS)) {
  const headers = new Headers(body ? { "Content-Type": "application/json" } : {});
  if (hasToken()) headers.set("Authorization", `Bearer ${sessionStorage.getItem(TOKEN_KEY)}`);
  let response, result;
  try {
    response = await fetch(`v1/${path}`, {
      method: body ? "POST" : "GET",
      body: body && JSON.stringify(body),
      headers,
      cache: "no-store",
      signal,
    });
    result = await response.json();
  } catch {
    throw NO_CONTROL_PLANE;
  }
  if (response.ok) return result;
  throw new ApiError(response.status, result.detail, result.outcome === "unknown");
}

/** @param {string} route */
export function get(route) {
  return request(route);
}

/** Calls a method of the cluster. @param {string} method @param {object} [parameters] */
export function call(method, parameters = {}) {
  return request(method, parameters);
}

// A browser opens six connections to a host. Requests that wait for a stuck data plane must not
// take them all, or the page could not learn that it is stuck. So they queue in two lanes.
const lanes = [Promise.resolve(), Promise.resolve()];
let tableRequests = new AbortController();

/**
 * Returns a page of one of the data plane's tables.
 * @param {string} table
 * @param {Record<string, string | number>} query omits empty values
 */
export function getTable(table, query) {
  const pairs = Object.entries(query).filter(([, value]) => value !== "");
  const text = new URLSearchParams(pairs.map(([key, value]) => [key, String(value)]));
  const signal = AbortSignal.any([tableRequests.signal, AbortSignal.timeout(TIMEOUT_MS)]);
  const page = Promise.resolve(lanes.shift())
    .then(() => request(`dataplane/${table}?${text}`, undefined, signal))
    .catch((error) => {
      throw signal.aborted ? NO_DATA_PLANE : error;
    });
  lanes.push(page.catch(() => undefined));
  return page;
}

/** While this is off, pending and new calls of getTable() fail at once. @param {boolean} isOn */
export function allowTables(isOn) {
  if (!isOn) tableRequests.abort();
  else if (tableRequests.signal.aborted) tableRequests = new AbortController();
}

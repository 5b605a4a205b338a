// Numbers, times and addresses as text. A value that is not known is a dash.

/** @typedef {number | null | undefined} Value */
/** @typedef {(value: Value) => string} Format */

const UNKNOWN = "–";

/** @param {number} base @param {string[]} units @returns {Format} */
function scaled(base, units) {
  return (value) => {
    if (value === null || value === undefined) return UNKNOWN;
    let unit = 0;
    for (; value >= base - 0.5 && unit < units.length - 1; unit++) value /= base;
    return `${Number(value.toPrecision(3))}${units[unit]}`;
  };
}

export const count = scaled(1000, ["", " k", " M", " G", " T"]);
export const bitRate = scaled(1000, [" bit/s", " kbit/s", " Mbit/s", " Gbit/s", " Tbit/s"]);
export const bytes = scaled(1024, [" B", " KiB", " MiB", " GiB", " TiB"]);
const time = scaled(1000, [" µs", " ms", " s"]);

/** The histograms cannot resolve less than a microsecond. @type {Format} */
export function microseconds(value) {
  return value && value < 1.024 ? "< 1 µs" : time(value);
}

/** @type {Format} */
export function percent(value) {
  return value === null || value === undefined ? UNKNOWN : `${Number(value.toFixed(1))}%`;
}

/** @param {number} value */
export function exact(value) {
  return value.toLocaleString("en-US");
}

/** @param {number} seconds */
export function duration(seconds) {
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 172800) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86400)} days`;
}

/** @param {number} ms */
export function ago(ms) {
  return `${duration(Math.max(0, Math.round(ms / 1000)))} ago`;
}

/** @param {number} ms since 1970 */
export function clock(ms) {
  return new Date(ms).toLocaleTimeString("en-GB");
}

/** @param {number} ms since 1970 */
export function dateTime(ms) {
  return new Date(ms).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "medium" });
}

/** @param {Record<string, any>} endpoint has `address` and `port`, which may be 0 */
export function address({ address, port, last_port: lastPort }) {
  if (!port) return address;
  const ports = lastPort > port ? `${port}-${lastPort}` : port;
  return address.includes(":") ? `[${address}]:${ports}` : `${address}:${ports}`;
}

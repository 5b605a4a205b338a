// The overview: what needs attention, key figures, charts, and cycles per stage.
import { get, getTable } from "./api.js";
import { attentionCard } from "./attention.js";
import { ChartCard, hasCharts } from "./charts.js";
import { h, link, tile, update } from "./dom.js";
import * as format from "./format.js";
import { stateCell } from "./health.js";
import { INTERVAL_MAX_S, percentile, rate, secondsBetween, sum } from "./rates.js";

/**
 * @typedef {import("./charts.js").Values} Values
 * @typedef {import("./rates.js").Stamp & {
 *   totals: Record<string, number>,
 *   groups: Record<string, Record<string, number>>,
 *   histograms: Record<string, import("./rates.js").Bucket[]>}} Traffic
 */

const HISTORY_MS = 60 * 60 * 1000;
const DETAIL_MS = 5 * 60 * 1000; // older samples come from the control plane
const REASONS_MAX = 8;
const DOWN_SHOWN = 5;
// Without health checks, a dead server shows only as ejected or through its circuit breaker.
const DOWN_STATES = ["down", "ejected", "breaker-open", "breaker-half-open"];

/** The change between two samples. Every value is null if they cannot be compared. */
class Interval {
  /** @param {Traffic | undefined} before @param {Traffic} after */
  constructor(before, after) {
    this.seconds = secondsBetween(before, after);
    this.before = this.seconds ? before : undefined;
    this.after = after;
  }

  /** @param {Record<string, string>} series the total behind each series @returns {Values} */
  totals(series, factor = 1) {
    const present = Object.entries(series).filter(([, name]) => name in this.after.totals);
    return Object.fromEntries(present.map(([label, name]) => {
      const value = rate(this.before?.totals[name], this.after.totals[name], this.seconds);
      return [label, value === null ? null : value * factor];
    }));
  }

  /** @param {string} name @returns {Values} */
  group(name) {
    return Object.fromEntries(Object.entries(this.after.groups[name] ?? {}).map(
      ([key, count]) => [key, rate(this.before?.groups[name]?.[key], count, this.seconds)]));
  }

  /** @param {string} name @returns {Values} */
  percentiles(name) {
    const [before, after] = [this.before?.histograms[name], this.after.histograms[name]];
    if (!after) return {};
    const at = (/** @type {number} */ share) => percentile(before, after, share);
    return { p50: at(0.5), p90: at(0.9), p99: at(0.99) };
  }
}

/** @param {(number | null | undefined)[]} values returns null unless all are known */
function total(values) {
  const known = values.filter((value) => typeof value === "number");
  return known.length > 0 && known.length === values.length ? sum(known) : null;
}

/** @param {Interval} interval @returns {Values} */
function requests(interval) {
  const codes = interval.group("requests");
  if (!("2xx" in codes)) return {};
  return { all: total(Object.values(codes)), "4xx": codes["4xx"], "5xx": codes["5xx"] };
}

/** Counts hits as `weirctl cache show` does. @param {Interval} interval @returns {Values} */
function hitRatio(interval) {
  const results = interval.group("cache");
  if (!("hit" in results)) return {};
  const hits = total([results.hit, results.stale, results.collapsed]);
  const all = total(Object.values({ ...results, purge: 0 }));
  return { hits: hits !== null && all ? (100 * hits) / all : null };
}

/** @param {Interval} interval @returns {Values} */
function limited(interval) {
  const results = interval.group("rate_limits");
  const packets = interval.totals({ "packets dropped": "limited_packets" });
  if (!("refused" in results)) return packets;
  const dryRun = total([results["would-refuse"], results["would-delay"]]);
  return { refused: results.refused, delayed: results.delayed, "dry run": dryRun, ...packets };
}

/** The access log's counter exists even without a log. @param {Interval} interval */
function logRate(interval) {
  const hasAccessLog = interval.after.totals.access_log_records > 0;
  return interval.totals(
    { appended: "log_records", ...(hasAccessLog && { "access log": "access_log_records" }) });
}

/**
 * A chart is hidden if the configuration yields none of its series. A chart with `empty` has a
 * series for each of many reasons, and shows only the most frequent ones.
 * @type {{title: string, unit: string, format: format.Format, max?: number, empty?: string,
 *   values: (interval: Interval) => Values}[]}
 */
const CHARTS = [
  { title: "Requests", unit: "per second", format: format.count, values: requests },
  { title: "Packets", unit: "per second", format: format.count,
    values: (i) => i.totals({ received: "rx_packets", sent: "tx_packets" }) },
  { title: "Throughput", unit: "ports and listeners", format: format.bitRate,
    values: (i) => i.totals({ "ports in": "rx_bytes", "ports out": "tx_bytes",
      "listeners in": "received_bytes", "listeners out": "sent_bytes" }, 8) },
  { title: "Route latency", unit: "as clients see it", format: format.microseconds,
    values: (i) => i.percentiles("routes") },
  { title: "Server latency", unit: "of all backends", format: format.microseconds,
    values: (i) => i.percentiles("servers") },
  { title: "Cache hit ratio", unit: "of requests", format: format.percent, max: 100,
    values: hitRatio },
  { title: "Limited requests", unit: "per second", format: format.count, values: limited },
  { title: "Drops by reason", unit: "packets per second", format: format.count,
    empty: "No packet was dropped.", values: (i) => i.group("drops") },
  { title: "Errors by reason", unit: "requests per second", format: format.count,
    empty: "Weir generated no error response.", values: (i) => i.group("errors") },
  { title: "Log rate", unit: "records per second", format: format.count,
    values: logRate },
];

/** @type {{time: number, traffic?: Traffic, charts: Record<string, Values>}[]} */
let history = [];
let loadedMs = 0;

/** @param {number} time @param {Traffic | undefined} before @param {Traffic} [traffic] */
function entryOf(time, before, traffic) {
  const interval = traffic && new Interval(before, traffic);
  const charts = interval ? CHARTS.map((chart) => [chart.title, chart.values(interval)]) : [];
  return { time, traffic, charts: Object.fromEntries(charts) };
}

/** Fills the time before the page opened or while it was hidden, and thins out older samples. */
export async function loadHistory() {
  const wasHidden = Date.now() - (history.at(-1)?.time ?? 0) > INTERVAL_MAX_S * 1000;
  if (!wasHidden && Date.now() - loadedMs < DETAIL_MS) return;
  /** @type {{now_ms: number, samples: Traffic[]}} */
  const { now_ms: nowMs, samples } = await get("traffic/history");
  loadedMs = Date.now();
  const recent = wasHidden ? [] : history.filter(({ time }) => time > loadedMs - DETAIL_MS);
  const older = samples.map((sample, i) =>
    entryOf(loadedMs - (nowMs - sample.sampled_ms), samples[i - 1], sample));
  history = [...older.filter(({ time }) => time < (recent[0]?.time ?? Infinity)), ...recent];
}

/** Adds a sample to the history. @param {Traffic | undefined} traffic undefined: a gap */
export function record(traffic) {
  const time = Date.now();
  const before = history.at(-1)?.traffic;
  if (before && before.run === traffic?.run && before.sampled_ms === traffic.sampled_ms) return;
  history = history.filter((entry) => entry.time > time - HISTORY_MS);
  history.push(entryOf(time, before, traffic));
}

/** Returns the latest sample, also while the data plane is down. */
export function lastSample() {
  return history.findLast(({ traffic }) => traffic)?.traffic;
}

/** Sorted by name, so that colours stay put. @param {Values[]} all @param {string[]} names */
function frequentReasons(all, names) {
  const totals = names.map((name) => ({ name, count: sum(all.map((each) => each[name] ?? 0)) }));
  return totals.filter(({ count }) => count > 0).sort((a, b) => b.count - a.count)
    .slice(0, REASONS_MAX).map(({ name }) => name).sort();
}

/** @param {typeof history[0] | undefined} entry the last one with a sample */
function trafficTiles(entry) {
  const { charts, traffic } = entry ?? {};
  const isPresent = entry === history.at(-1);
  /** @type {[string, format.Value, format.Format][]} */
  const figures = [
    ["Requests per second", charts?.Requests?.all, format.count],
    ["Packets per second", charts?.Packets?.received, format.count],
    ["Connections", traffic?.totals.connections, format.count],
    ["Active flows", traffic?.totals.flows, format.count],
    ["Flow table entries", traffic?.totals.flow_entries, format.count],
    ["Route latency, p99", charts?.["Route latency"]?.p99, format.microseconds],
  ];
  return figures.map(([label, value, text]) =>
    value !== undefined && tile(label, text(isPresent ? value : null)));
}

/**
 * Stages are timed by sampling, so the figures cover several minutes. A stage with fewer packets
 * than calls gets no figure, because its cycles are those of empty polls.
 */
function stageBars() {
  const last = history.at(-1)?.traffic;
  const first = history.find(({ time, traffic }) =>
    time > Date.now() - DETAIL_MS && traffic?.run === last?.run)?.traffic;
  const stages = Object.keys(last?.groups.stage_cycles ?? {}).flatMap((name) => {
    const [calls, cycles, packets] = ["stage_calls", "stage_cycles", "stage_packets"].map(
      (group) => rate(first?.groups[group][name], last?.groups[group][name], 1));
    if (!calls || !cycles || !packets) return [];
    return { name, cycles: packets < calls ? 0 : cycles / packets };
  });
  const max = Math.max(1, ...stages.map(({ cycles }) => cycles));
  if (stages.length === 0) return [h("p", { class: "muted" }, "No packet was sampled yet.")];
  return stages.map(({ name, cycles }) => h("div", { class: "stage" }, h("span", {}, name),
    h("span", { class: "track" }, h("i", { style: `width: ${(100 * cycles) / max}%` })),
    h("b", {}, cycles ? format.exact(Math.round(cycles)) : "idle")));
}

async function serverHealth() {
  const pages = await Promise.all(["pool-servers", "servers"].map(
    (table) => getTable(table, { state: DOWN_STATES.join(), limit: DOWN_SHOWN })));
  const count = (/** @type {string} */ state) => sum(pages.map((page) => page.states[state] ?? 0));
  return {
    all: sum(pages.map((page) => page.total)) - count("removed"),
    active: sum(pages.map((page) => page.in_service)),
    down: sum(DOWN_STATES.map(count)),
    rows: pages.flatMap((page) => page.rows).slice(0, DOWN_SHOWN),
  };
}

/** @param {Awaited<ReturnType<typeof serverHealth>>} health */
function downServers({ down, rows }) {
  const title = down === 1 ? "1 server is down" : `${format.exact(down)} servers are down`;
  return h("section", { class: "card down" }, h("h2", {}, title), h("ul", {}, ...rows.map((row) => {
    const parent = row.pool ?? row.backend;
    const section = row.pool ? "pools" : "backends";
    return h("li", {}, link(section, { parent, state: row.state }, `${parent} / ${row.name}`),
      stateCell(row));
  })));
}

/** @returns {import("./main.js").View} */
export function overview() {
  const tiles = h("dl", { class: "tiles" });
  const alerts = h("div");
  const cards = CHARTS.map((chart) => ({ ...chart, card: new ChartCard(chart) }));
  const stages = h("div", { class: "stages" });
  const stageCard = h("section", { class: "card stage-card", "data-key": "Cycles per stage" },
    h("h2", {}, "Cycles per stage", h("small", {}, "per packet")), stages);
  const noCharts = "This build has no charts, because Chart.js was not installed. " +
    "Install the package libjs-chart.js and build Weir again.";
  /** @type {Awaited<ReturnType<typeof serverHealth>> | undefined} */
  let health;

  function draw() {
    const known = history.findLast(({ traffic }) => traffic);
    for (const { title, empty, card } of cards) {
      const points = history.map(({ time, charts }) => ({ time, values: charts[title] ?? {} }));
      const names = Object.keys(known?.charts[title] ?? {});
      const shown = empty ? frequentReasons(points.map(({ values }) => values), names) : names;
      card.element.hidden = names.length === 0;
      if (names.length > 0) card.show(points, shown, empty ?? "");
    }
    stageCard.hidden = !history.at(-1)?.traffic?.groups.stage_cycles;
    update(stages, ...stageBars());
    update(tiles, ...trafficTiles(known), health &&
      tile("Servers in service", `${format.exact(health.active)} of ${format.exact(health.all)}`));
  }

  return {
    element: h("div", {}, !hasCharts && h("p", { class: "notice warn" }, noCharts), alerts, tiles,
      h("div", { class: "charts" }, ...cards.map(({ card }) => card.element), stageCard)),
    async refresh({ role, traffic }) {
      const isSignedIn = role !== "nobody";
      const attention = await attentionCard(isSignedIn, traffic !== undefined);
      let warning = "";
      health = !isSignedIn || !traffic ? undefined : await serverHealth().catch((error) => {
        if (!error.status) throw error; // a refusal must not hide the rest of the overview
        warning = `The servers are not checked: ${error.message}`;
        return undefined;
      });
      update(alerts, attention, health && health.down > 0 && downServers(health),
        warning && h("p", { class: "notice warn" }, warning),
        !attention && health?.down === 0 &&
          h("p", { class: "notice good all-clear" }, "Nothing needs attention."),
        !isSignedIn && h("p", { class: "muted" },
          "Sign in to see problems with servers, certificates and revisions."));
      draw();
    },
    close: () => cards.forEach(({ card }) => card.close()),
  };
}

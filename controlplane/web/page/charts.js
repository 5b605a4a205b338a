// A card with a time-series chart. The legend is HTML and has the latest values, so the card is
// also useful with a screen reader, and in a build without Chart.js.
import { h, update } from "./dom.js";
import { clock } from "./format.js";

/** @typedef {import("./format.js").Format} Format */
/** @typedef {Record<string, number | null>} Values by the name of the series */
/** @typedef {{time: number, values: Values}} Point */

/** @type {typeof import("chart.js").Chart | undefined} */
const Chart = Reflect.get(globalThis, "Chart");
export const hasCharts = Chart !== undefined;

const COLORS = 8;
const SPAN_MIN_MS = 30000;
const TICK_STEPS_MS = [10000, 20000, 30000, 60000, 120000, 300000, 600000];

/** @param {string} name of a custom property in style.css */
function cssValue(name) {
  return getComputedStyle(document.documentElement).getPropertyValue(name).trim();
}

/** @param {number} index */
export function seriesColor(index) {
  return `--series-${index % COLORS}`;
}

/** @param {number} index @param {string} name @param {string} value */
export function legendItem(index, name, value) {
  const swatch = h("i", { style: `background: var(${seriesColor(index)})` });
  return h("li", {}, swatch, `${name} `, h("b", {}, value));
}

/**
 * @param {Format} format
 * @param {number | undefined} max
 * @returns {import("chart.js").ChartOptions<"line">}
 */
function chartOptions(format, max) {
  const ticks = { color: () => cssValue("--muted"), font: { size: 11 } };
  return {
    animation: false,
    maintainAspectRatio: false,
    parsing: false,
    interaction: { mode: "index", intersect: false },
    plugins: {
      legend: { display: false },
      tooltip: {
        callbacks: {
          title: (items) => (items.length > 0 ? clock(items[0].parsed.x) : ""),
          label: (item) => `${item.dataset.label}: ${format(item.parsed.y)}`,
        },
      },
    },
    scales: {
      x: {
        type: "linear",
        grid: { display: false, drawBorder: false },
        ticks: { ...ticks, maxRotation: 0, callback: (value) => clock(Number(value)) },
        afterBuildTicks(axis) {
          const step = TICK_STEPS_MS.find((ms) => (axis.max - axis.min) / ms <= 3.5) ?? 1200000;
          axis.ticks = [];
          for (let value = Math.ceil(axis.min / step) * step; value <= axis.max; value += step) {
            axis.ticks.push({ value });
          }
        },
      },
      y: {
        min: 0,
        max,
        suggestedMax: 1,
        grid: { color: () => cssValue("--line"), drawBorder: false },
        ticks: { ...ticks, maxTicksLimit: 5, callback: (value) => format(Number(value)) },
      },
    },
  };
}

/** @param {Point[]} points @param {string} name @param {number} index @param {boolean} fill */
function dataset(points, name, index, fill) {
  const color = cssValue(seriesColor(index));
  const data = points.map(({ time, values }) => ({ x: time, y: values[name] ?? NaN }));
  const isGap = (/** @type {number} */ at) => Number.isNaN(data[at]?.y ?? NaN);
  return {
    label: name,
    data,
    fill,
    borderColor: color,
    backgroundColor: `${color}1f`,
    pointBackgroundColor: color,
    borderWidth: 1.75,
    // A value between two gaps has no line.
    pointRadius: data.map((_, at) => (isGap(at - 1) && isGap(at + 1) ? 1.5 : 0)),
  };
}

export class ChartCard {
  /** @param {{title: string, unit: string, format: Format, max?: number}} settings */
  constructor({ title, unit, format, max }) {
    const canvas = h("canvas", { role: "img", "aria-label": `${title} over time` });
    const heading = h("h2", {}, title, h("small", {}, unit));
    this.format = format;
    this.legend = h("ul", { class: "legend" });
    this.element = h("section", { class: "card chart", "data-key": title }, heading,
      hasCharts && h("div", { class: "plot" }, canvas), this.legend);
    const options = chartOptions(format, max);
    this.chart = Chart && new Chart(canvas, { type: "line", data: { datasets: [] }, options });
  }

  /** @param {Point[]} points @param {string[]} names @param {string} empty shown without names */
  show(points, names, empty) {
    const last = points.at(-1);
    const items = names.map((name, i) => legendItem(i, name, this.format(last?.values[name])));
    update(this.legend, ...(names.length > 0 ? items : [h("li", {}, empty)]));
    if (!this.chart || !last) return;
    const min = Math.min(points[0].time, last.time - SPAN_MIN_MS);
    Object.assign(this.chart.options.scales?.x ?? {}, { min, max: last.time });
    this.chart.data.datasets = names.map((name, i) => dataset(points, name, i, i === 0));
    this.chart.update();
  }

  /** A refresh that is in flight may still call show(). */
  close() {
    this.chart?.destroy();
    this.chart = undefined;
  }
}

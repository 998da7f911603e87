// Sets up uPlot for a chart over time that follows the theme and the size of its element.
import { compact, localTime, time } from "./format.js";
import uPlot from "./vendor/uPlot.esm.js";

/** Returns a function that resolves a color of the theme, which a canvas cannot do itself. @param {string} name */
export const color = (name) => () => {
  const probe = document.head.appendChild(document.createElement("meta"));
  probe.style.color = `var(--${name})`;
  const value = getComputedStyle(probe).color;
  probe.remove();
  return value;
};

/** @param {number} at @param {number} step between ticks; both in milliseconds */
function tick(at, step) {
  const text = time(at, true);
  if (step >= 86400e3 || text.endsWith("00:00:00.000")) return text.slice(0, 10);
  return text.slice(11, step >= 60e3 ? 16 : step >= 1000 ? 19 : 23);
}

/**
 * @param {HTMLElement} element its size is the chart's
 * @param {AbortSignal} signal destroys the chart
 * @param {uPlot.Series[]} series
 * @param {Partial<uPlot.Options>} options
 */
export function timeChart(element, signal, series, options) {
  const axis = { stroke: color("muted"), font: "11px system-ui, sans-serif", ticks: { show: false }, gap: 4 };
  const chart = new uPlot(
    {
      width: 0,
      height: 0,
      ms: 1,
      padding: [14, 32, 0, 0],
      tzDate: (at) => (localTime ? new Date(at) : uPlot.tzDate(new Date(at), "Etc/UTC")),
      legend: { show: false },
      scales: { y: { range: (_chart, _min, max) => [0, Math.max(max * 1.05, 1)] } },
      series: [{}, ...series],
      axes: [
        {
          ...axis,
          size: 22,
          space: 90,
          grid: { show: false },
          values: (_c, ticks, _i, _s, step) => ticks.map((at) => tick(at, step)),
        },
        {
          ...axis,
          size: 46,
          space: 24,
          grid: { stroke: color("line"), width: 1 },
          values: (_chart, ticks) => ticks.map((n) => (Number.isInteger(n) ? compact(n) : "")),
        },
      ],
      ...options,
    },
    [[], ...series.map(() => [])],
    element,
  );
  const observer = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height: element.clientHeight }));
  observer.observe(element);
  addEventListener("themechange", () => chart.redraw(false), { signal });
  signal.addEventListener("abort", () => {
    observer.disconnect();
    chart.destroy();
  });
  return chart;
}

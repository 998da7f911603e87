// The number of matching records, and a chart of them over time, stacked by level.
import { color, timeChart } from "../chart.js";
import { fill, h, patch, reserved } from "../dom.js";
import { number, plural, sum, time, timestamp, zone, zoneOffset } from "../format.js";
import { button, failure } from "../ui.js";
import uPlot from "../vendor/uPlot.esm.js";
import { steps, units } from "./buckets.js";
import { levels } from "./query.js";

const stack = ["none", ...levels]; // From the bottom up.
const minShare = 0.025; // Of the tallest bar. A level with fewer records is drawn this high, so that it can be seen.

/**
 * @param {AbortSignal} signal
 * @param {{search: (changes: import("./query.js").View) => void, jump: (time: string) => void, filter: import("./record.js").OnFilter}} on
 */
export function histogram(signal, on) {
  /** The count of each level in each bar. @type {number[][]} */
  let bars = [];
  let start = 0;
  let startOffset = 0; // Of the zone, at the bucket from which start was derived.
  let step = steps[0];
  /** The query that the bars count. @type {import("../route.js").Params} */
  let counted = {};
  /** Why some records are in no bar. */
  let remark = "";
  // The bars that the keyboard has selected.
  let anchor = -1;
  let lead = -1;

  const summary = h("span", "summary");
  const problem = h("span", "trouble");
  const legend = h("span", "legend");
  const caption = h("span", "caption");
  const plot = h("div", {
    class: "chart",
    tabindex: 0,
    role: "application",
    "aria-label": "Histogram. Select bars with Shift and the arrow keys, and zoom with Enter.",
  });
  // Long buckets follow the clock when it changes for the summer.
  const drift = (/** @type {number} */ at) => (step.ms > units.h ? zoneOffset(at) - startOffset : 0);
  const timeOf = (/** @type {number} */ bar) => start + bar * step.ms - drift(start + bar * step.ms);
  const stamp = (/** @type {number} */ bar) => timestamp(timeOf(bar));
  const barAt = (/** @type {number} */ x) =>
    Math.min(Math.max(Math.floor((chart.posToVal(x, "x") - start) / step.ms), 0), bars.length - 1);
  /** @param {number} from @param {number} to */
  function zoom(from, to) {
    // A fixed time in the query can cut the first or last bar short.
    const cut = (/** @type {unknown} */ time) => (typeof time === "string" && /^\d/.test(time) ? time : "");
    const since = (from === 0 && cut(counted.since)) || stamp(from);
    const until = (to === bars.length && cut(counted.until)) || stamp(to);
    on.search({ since, until });
  }
  const zoomOut = () => zoom(-Math.ceil(bars.length / 2), Math.ceil(bars.length * 1.5));
  const zoomButton = button("Zoom out", zoomOut);
  const element = h(
    "section",
    { class: "histogram", "aria-label": "Histogram" },
    h("header", {}, summary, problem, h("span", "grow"), legend, zoomButton),
    plot,
    caption,
  );

  /** Shows the totals of some bars. */
  function describe(from = 0, to = bars.length) {
    const part = to - from < bars.length;
    const items = stack.map((level, i) => {
      if (!bars.some((bar) => bar[i])) return null;
      const total = (/** @type {number[][]} */ some) => number(sum(some, (bar) => bar[i]));
      const figure = h("b", {}, total(bars.slice(from, to)));
      figure.style.minWidth = `${total(bars).length}ch`; // Otherwise the legend would shift under a moving pointer.
      const label = [level === "none" ? "no level" : level, figure];
      return button(label, () => on.filter("level()", level === "none" ? "null" : `"${level}"`, true), { "data-level": level });
    });
    const range = part
      ? `${time(timeOf(from), step.ms < 1000)} ${zone}`
      : `${time(start).slice(0, 10)} ${zone} · ${step.every} per bar`;
    fill(caption, bars.length > 0 && range);
    patch(legend, items);
  }

  /** @param {number} from @param {number} to */
  function select(from, to) {
    [anchor, lead] = [from, to];
    const [first, end] = [Math.min(from, to), Math.max(from, to) + 1];
    const [left, right] = [first, end].map((bar) => chart.valToPos(timeOf(bar), "x"));
    chart.setSelect({ left, width: from < 0 ? 0 : right - left, top: 0, height: chart.over.clientHeight }, false);
    if (from < 0) describe();
    else describe(first, end);
  }

  // Each series holds the total up to its level and is drawn over the taller ones, which stacks the bars.
  const paths = uPlot.paths.bars?.({ align: 1, size: [1, Infinity], gap: 1 });
  const series = stack.toReversed().map((level) => ({ paths, fill: color(level), width: 0, points: { show: false } }));
  const chart = timeChart(plot, signal, series, {
    cursor: { y: false, points: { show: false }, drag: { setScale: false, dist: 4 }, bind: { dblclick: () => null } },
    hooks: {
      setCursor: [({ cursor: { left = -1 } }) => anchor < 0 && (left < 0 ? describe() : describe(barAt(left), barAt(left) + 1))],
      setSelect: [({ select: { left, width } }) => width > 0 && bars.length && zoom(barAt(left), barAt(left + width) + 1)],
    },
  });
  // uPlot suppresses the click that ends a drag.
  chart.over.addEventListener("click", (event) => bars.length && on.jump(stamp(barAt(event.offsetX))));
  plot.addEventListener("blur", () => anchor >= 0 && select(-1, -1));
  plot.addEventListener("keydown", (event) => {
    if (reserved(event) || !bars.length) return;
    const move = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (move) {
      const bar = lead < 0 && move < 0 ? bars.length - 1 : Math.min(Math.max(lead + move, 0), bars.length - 1);
      select(event.shiftKey && anchor >= 0 ? anchor : bar, bar);
    } else if (event.key === "Enter" && anchor >= 0) zoom(Math.min(anchor, lead), Math.max(anchor, lead) + 1);
    else if (event.key === "-") zoomOut();
    else return;
    event.preventDefault();
  });

  /** @param {import("./buckets.js").Bucket[]} buckets @param {number[]} limits of the times to cover */
  function draw(buckets, [min, max]) {
    // The server decides where buckets start.
    const known = buckets[0]?.start;
    startOffset = zoneOffset(known);
    start = known - Math.ceil((known - min - drift(min)) / step.ms) * step.ms;
    const barOf = (/** @type {import("./buckets.js").Bucket} */ bucket) => Math.round((bucket.start - start) / step.ms);
    const last = buckets.length
      ? Math.max(Math.floor((max + drift(max) - start) / step.ms), barOf(buckets[buckets.length - 1]))
      : -1;
    bars = Array.from({ length: last + 1 }, () => stack.map(() => 0));
    for (const bucket of buckets) bars[barOf(bucket)][stack.indexOf(bucket.level ?? "none")] += bucket.count;
    plot.hidden = zoomButton.hidden = !bars.length;
    // An empty bar at the end makes room for the last real one.
    const columns = bars.length ? [...bars, []] : [];
    const least = minShare * Math.max(...bars.map((bar) => sum(bar, (n) => n)));
    const totals = stack.map((_, i) =>
      columns.map((bar) => (bar[i] ? sum(bar.slice(0, i + 1), (n) => n && Math.max(n, least)) : null)),
    );
    chart.setData([columns.map((_, bar) => timeOf(bar)), ...totals.reverse()]);
    select(-1, -1);
  }

  function clear() {
    draw([], []);
    fill(summary);
    fill(problem);
    element.ariaBusy = null;
  }

  return {
    element,
    clear,

    /** Dims the bars of the last query until the new ones arrive. */
    wait() {
      fill(summary);
      fill(problem);
      element.ariaBusy = "true";
    },

    /** @param {import("./buckets.js").Counts} counts @param {import("../route.js").Params} query that they count */
    show(counts, query) {
      ({ step, remark } = counts);
      counted = query;
      draw(counts.buckets, counts.times);
      fill(problem);
      element.ariaBusy = null;
    },

    /** @param {import("./total.js").Total["value"]} total */
    showTotal(total) {
      if (!total) return;
      const text = `${total.exact ? "" : "At least "}${plural(total.count, "record")}`;
      patch(summary, h("strong", {}, text), remark && h("span", "muted", remark));
    },

    /** Reports that a count has failed. The bars of an earlier count of this query stay. @param {unknown} error @param {() => void} retry */
    fail(error, retry) {
      if (element.ariaBusy) clear();
      patch(problem, failure(error, retry));
    },
  };
}

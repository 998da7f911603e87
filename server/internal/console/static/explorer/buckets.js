// Asks the server for the number of matching records, in total and by time and level.
import { APIError, call } from "../api.js";
import { number, sum } from "../format.js";
import { endRecords } from "./position.js";

/** @typedef {{every: string, ms: number}} Step the length of a bucket, as a parameter and in milliseconds */
/** @typedef {{start: number, level: string | null, count: number}} Bucket its start is in Unix milliseconds */

/**
 * @typedef {object} Counts
 * @property {number} count of all matching records, as in the list
 * @property {Step} step
 * @property {Bucket[]} buckets in the order of time
 * @property {number[]} times that the chart must cover
 * @property {string} remark says why some records are in no bucket; it is empty if all are in one
 * @property {API.Notes} notes
 */

const maxBars = 120;
export const units = { ms: 1, s: 1e3, m: 60e3, h: 3600e3, d: 86400e3 };
/** @type {Step[]} */
export const steps = Object.entries({
  ms: [1, 10, 50, 200],
  s: [1, 2, 5, 10, 30],
  m: [1, 2, 5, 10, 30],
  h: [1, 3, 6, 12],
  d: [1, 2, 7, 30, 90, 365, 3650],
}).flatMap(([unit, sizes]) => sizes.map((n) => ({ every: n + unit, ms: n * units[/** @type {keyof typeof units} */ (unit)] })));

// The user has asked for neither levels nor times, and the summary and the legend count the records that lack them.
const needless = /no counted record has a recognized level|no time was found in \d+ of \d+ records/;

/** Programs write the years 1 and 9999 for an unset time. A chart that reached them would have one bar for all others. @param {number} at */
const isPlausible = (at) => at >= Date.UTC(1000) && at < Date.UTC(3000);

/** Returns the earliest and the latest of the plausible times, or nothing if there is none. @param {number[]} times */
export function limits(times) {
  const plausible = times.filter(isPlausible);
  return plausible.length ? [plausible.reduce((a, b) => Math.min(a, b)), plausible.reduce((a, b) => Math.max(a, b))] : [];
}

/** @param {number[]} limits */
const stepFor = ([min = 0, max = 0]) => steps.find((step) => (max - min) / step.ms < maxBars) ?? steps[steps.length - 1];

/** @typedef {(params?: import("../route.js").Params) => Promise<API.Histogram>} Ask */

/** @param {Ask} ask @param {number[]} times the limits of the times that are known so far */
async function askForBuckets(ask, times) {
  for (;;) {
    const step = stepFor(times);
    const result = await ask({ every: step.every, by: "level()" });
    const timed = (result.groups ?? []).filter(({ time }) => time);
    const buckets = timed
      .map((group) => ({ start: Date.parse(group.time ?? ""), level: group["level()"], count: group.count }))
      .filter(({ start }) => isPlausible(start));
    // The ends of a log that is out of order understate its time range. The counts then reveal it.
    times = limits([...times, ...buckets.map(({ start }) => start)]);
    if (stepFor(times).ms <= step.ms * 2) return { result, step, buckets, times, implausible: buckets.length < timed.length };
  }
}

/**
 * @param {API.Log} log @param {import("../route.js").Params} query
 * @param {number[]} known the times of some records in the range @param {AbortSignal} signal
 * @returns {Promise<Counts>}
 */
export async function countByTime(log, query, known, signal) {
  /** @type {Ask} */
  const ask = (params) => call(["logs", log.name, "count"], { params: { ...query, ...params }, signal });
  /** @param {(count: number) => string} remark @returns {Promise<Counts>} */
  const withoutChart = async (remark) => {
    const notes = await ask();
    return { count: notes.count, step: steps[0], buckets: [], times: [], remark: notes.count ? remark(notes.count) : "", notes };
  };
  if (!limits(known).length) return withoutChart(() => `no timestamps in the first or last ${endRecords} records`);

  const grouped = await askForBuckets(ask, limits(known)).catch((error) => {
    if (error instanceof APIError && error.status === 422) return error; // The records can still be counted.
    throw error;
  });
  if (grouped instanceof APIError) {
    const untimed = grouped.reason === "no_time";
    return withoutChart((count) => (untimed ? `${number(count)} without a time` : `no chart: ${grouped.message}`));
  }

  const { result, step, buckets, times, implausible } = grouped;
  let { count, skipped, notices = [] } = result;
  if (skipped) {
    // Groups leave out the lines that are not JSON, but the list has them unless a filter needs their fields.
    const all = await ask();
    ({ count, skipped } = all);
    notices = [...(all.notices ?? []), ...notices.filter(({ code }) => code !== "record_invalid" && code !== "blank_line")];
  }
  notices = notices.filter(({ message }) => !needless.test(message));
  const rest = count - sum(buckets, (bucket) => bucket.count);
  const remark = rest > 0 ? `${number(rest)} without a ${implausible ? "usable time" : "time"}` : "";
  return { count, step, buckets, times, remark, notes: { skipped, notices } };
}

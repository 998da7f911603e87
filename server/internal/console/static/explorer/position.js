// Converts between cursors, fractions of the log and the places that a user can name.
import { page, recordID } from "../api.js";
import { sum } from "../format.js";

/** @typedef {Map<number, number>} Cursor an offset for each partition */

/**
 * @typedef {object} Extent the records in a time range, whatever the filter
 * @property {Cursor} from
 * @property {Cursor} to
 * @property {string} position at `to`, which the server refuses once the offsets mean other records
 * @property {string} now the time from which the relative times of the range were counted
 * @property {number[]} times of some records at each end, in Unix milliseconds
 */

/** The number of records at each end of an extent whose times are read. */
export const endRecords = 20;

/** Returns the offsets of a cursor or position. @param {string} text @returns {Cursor} */
export const parseCursor = (text) =>
  new Map([...text.matchAll(/(\d+):(\d+)/g)].map(([, p, offset]) => [Number(p), Number(offset)]));

/** @param {Cursor} cursor */
export const formatCursor = (cursor) => [...cursor].map((pair) => pair.join(":")).join(",");

/** Returns the times of the entries that have one, in Unix milliseconds. @param {API.Entry[]} entries */
export const timesOf = (entries) => entries.map((entry) => Date.parse(entry.time ?? "")).filter(Number.isFinite);

/** Returns the number of records between two cursors. @param {Cursor} from @param {Cursor} to */
export const distance = (from, to) => sum(to, ([partition, offset]) => Math.max(offset - (from.get(partition) ?? offset), 0));

/**
 * @param {API.Log} log @param {{since?: string, until?: string, zone?: string}} range
 * @param {AbortSignal} signal @returns {Promise<Extent>}
 */
export async function measure(log, { since, until, zone }, signal) {
  const ends = [false, true].map((reverse) =>
    page(log.name, { since, until, zone, reverse, limit: endRecords, truncate: 1 }, signal),
  );
  const [first, last] = await Promise.all(ends);
  const times = timesOf([...first.records, ...last.records]);
  return { from: parseCursor(first.start), to: parseCursor(last.start), position: last.start_position, now: last.now, times };
}

/** Returns the ID of the record at a fraction of the largest partition. @param {API.Log} log @param {Extent} extent @param {number} fraction */
export function idAt(log, { from, to }, fraction) {
  const spans = [...from].map(([partition, start]) => ({ partition, start, size: (to.get(partition) ?? start) - start }));
  const [{ partition, start, size }] = spans.sort((a, b) => b.size - a.size);
  return recordID(log, partition, start + Math.floor(fraction * size));
}

/**
 * Returns the record that an offset or an ID names, if a query leaves it out.
 * @param {API.Log} log @param {import("../route.js").Params} query @param {string} place @param {AbortSignal} signal
 */
export async function hiddenRecord(log, query, place, signal) {
  const [, digits] = /^(?:(?:.+-)?\d+@)?(\d{1,15})$/.exec(place) ?? [];
  if (!digits) return;
  const one = { offset: `${place}:${Number(digits) + 1}`, truncate: 1, on_bad: "skip", on_mismatch: "warn" };
  const [all, matching] = await Promise.all([one, { ...query, ...one }].map((params) => page(log.name, params, signal)));
  return matching.records.length ? undefined : all.records[0];
}

/**
 * Returns the cursor parameter for a place: "start", an offset, -N, a record ID or a time.
 * @param {API.Log} log @param {Extent} extent @param {string} place @param {AbortSignal} signal
 */
export async function locate(log, { from, to }, place, signal) {
  if (place === "start") return formatCursor(from);
  const [, name, numbered, digits] = /^(?:(?:(.+)-)?(\d+)@)?(-?\d+)$/.exec(place) ?? [];
  if (!digits) return place.replace(/^@?/, "@");

  const [only] = from.keys();
  if (!numbered && from.size > 1)
    throw new Error(`Each partition has its own offsets. Use an ID, such as ${recordID(log, only, 42)}.`);
  const partition = numbered ? Number(numbered) : only;
  const [start, end] = [from.get(partition), to.get(partition)];
  if (start === undefined || end === undefined || (name && name !== log.topic)) {
    throw new Error(`${place} is not in a visible partition of this log.`);
  }
  // The log may have grown since it was measured, so the upper limit is left to the server.
  const offset = Math.min(Math.max(Number(digits) + (digits[0] === "-" ? end : 0), start), Number.MAX_SAFE_INTEGER);

  // Other partitions continue from the record's time, so that the merged order is the same as after scrolling there.
  // Without a time, they continue from the same fraction of their length.
  const fraction = Math.min((offset - start) / (end - start || 1), 1);
  let cursor = new Map([...from].map(([p, first]) => [p, first + Math.floor(fraction * ((to.get(p) ?? first) - first))]));
  if (from.size > 1) {
    const { records } = await page(log.name, { offset: recordID(log, partition, offset), limit: 1, truncate: 1 }, signal);
    if (records[0]?.time)
      cursor = parseCursor((await page(log.name, { cursor: `@${records[0].time}`, limit: 1, truncate: 1 }, signal)).start);
  }
  return formatCursor(cursor.set(partition, offset));
}

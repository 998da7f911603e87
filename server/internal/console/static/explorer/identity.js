// Distinguishes a record from another that has taken its ID, as happens when a file is rotated or a log is created again.
import { APIError, page } from "../api.js";
import { parseCursor } from "./position.js";

/** Returns the text that stands for a record in a URL: its ID and checksum. @param {API.Entry} entry */
export const reference = (entry) => `${entry.id}~${entry.checksum}`;

/** Removes the checksum from a reference. Other text stays as it is. @param {string} [text] */
export const withoutChecksum = (text = "") => text.replace(/~[0-9a-f]{8}$/, "");

/** Reports whether an entry is the record that an ID or a reference names. @param {API.Entry} entry @param {string} text */
export const isNamed = (entry, text) =>
  entry.offset === Number(withoutChecksum(text).split("@").at(-1)) &&
  (text === withoutChecksum(text) || text.endsWith(`~${entry.checksum}`));

/**
 * Reports whether a log has another record in the place of a reference, or ends before it. A record that was only
 * trimmed or damaged does not count, and neither does text without a checksum.
 * @param {string} log @param {string} text @param {AbortSignal} signal
 */
export async function isReplaced(log, text, signal) {
  const id = withoutChecksum(text);
  if (id === text) return false;
  const offset = Number(id.split("@").at(-1));
  const result = await page(log, { offset: id, limit: 1, truncate: 1 }, signal).catch((error) => {
    if (!(error instanceof APIError && error.status === 409)) throw error;
  });
  if (!result) return true; // The server itself detects the rotation of a set of files.
  const { records, end } = result;
  if (!records.length) return [...parseCursor(end).values()].every((next) => next <= offset);
  return records[0].offset === offset && !isNamed(records[0], text);
}

/** @typedef {<T>(read: () => Promise<T>, signal: AbortSignal) => Promise<T>} Guard */

/**
 * Returns a function that lets a read succeed only if the log is still the one that its first read saw.
 * @param {string} log @param {() => void} onreplaced must abort the signals of the reads @returns {Guard}
 */
export function guardLog(log, onreplaced) {
  /** A record that was in the log before the first read. It is empty as long as the log is. */
  let landmark = "";
  return async (read, signal) => {
    landmark ||= (await page(log, { reverse: true, limit: 1, truncate: 1 }, signal)).records.map(reference).join();
    const result = read();
    // The check comes last, so that it covers a rotation during the read. That can also be why the read failed.
    await result.catch(() => {});
    const replaced = await isReplaced(log, landmark, signal).catch((error) => {
      // The landmark's partition of a topic is gone for good, but a missing file may be about to return.
      if (error instanceof APIError && error.status === 404 && !landmark.startsWith("0@")) return true;
      throw error;
    });
    if (replaced) onreplaced();
    signal.throwIfAborted();
    return result;
  };
}

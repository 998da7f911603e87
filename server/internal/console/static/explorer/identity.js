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

/** Reports whether the server has refused a position, because it belongs to another history. @param {unknown} error */
export const isDiverged = (error) => error instanceof APIError && Boolean(error.reason);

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
    if (!isDiverged(error)) throw error;
  });
  if (!result) return true; // The server itself detects the rotation of a set of files.
  const { records, end } = result;
  if (!records.length) return [...parseCursor(end).values()].every((next) => next <= offset);
  return records[0].offset === offset && !isNamed(records[0], text);
}

// Holds a bounded run of consecutive matching records, and the cursors that extend it at either end.
import { page } from "../api.js";
import { formatCursor, parseCursor } from "./position.js";

const pageSize = 200;
const capacity = 1000;

/** The bytes of a record that a row gets. The field of a column can be far from the start. */
export const rowBytes = 16384;

export class RecordWindow {
  /** @type {API.Entry[]} */
  entries = [];
  /** The cursor before the first entry. @type {import("./position.js").Cursor} */
  head = new Map();
  /** The cursor after the last entry. @type {import("./position.js").Cursor} */
  tail = new Map();
  moreBefore = false;
  moreAfter = false;
  /** The number of entries that have left the start, less those added there. It turns indexes into stable row numbers. */
  origin = 0;
  /** Whether a sorted result has more records, which no cursor can reach. */
  cut = false;

  /**
   * @param {string} log @param {import("../route.js").Params} query
   * @param {AbortSignal} signal @param {(notes: API.Notes) => void} onnotes @param {import("./identity.js").Guard} guard
   */
  constructor(log, query, signal, onnotes, guard) {
    this.sorted = Boolean(query.sort);
    const limit = this.sorted ? capacity : pageSize;
    /** @param {string | undefined} cursor @param {boolean} reverse */
    this.read = async (cursor, reverse) => {
      const result = await guard(() => page(log, { ...query, cursor, reverse, limit, truncate: rowBytes }, signal), signal);
      onnotes(result);
      return result;
    };
  }

  /** Loads the page that starts at a cursor, or else the last page. @param {string} [cursor] */
  async open(cursor) {
    if (this.sorted) {
      ({ records: this.entries, more: this.cut } = await this.read(undefined, false));
      return;
    }
    const reverse = cursor === undefined;
    const result = await this.read(cursor, reverse);
    this.head = parseCursor(result.start);
    this.tail = parseCursor(result.start);
    this.moreBefore = true;
    this.#add(result, reverse);
  }

  /** Loads the page before or after the entries. @param {boolean} reverse */
  async extend(reverse) {
    const [head, tail] = [this.head, this.tail].map(formatCursor);
    const result = await this.read(reverse ? head : tail, reverse);
    // If the live tail has moved the window meanwhile, adding the page could leave a gap.
    if (tail === formatCursor(this.tail)) this.#add(result, reverse);
  }

  /** @param {API.Page} result @param {boolean} reverse */
  #add({ records, end, more }, reverse) {
    if (!reverse) {
      this.append(records);
      this.tail = parseCursor(end);
      this.moreAfter = more;
      return;
    }
    this.entries.unshift(...records.reverse());
    this.origin -= records.length;
    this.head = parseCursor(end);
    this.moreBefore = more;
    for (const { partition, offset } of this.entries.splice(capacity).reverse()) {
      this.tail.set(partition, offset);
      this.moreAfter = true;
    }
  }

  /** @param {API.Entry[]} entries that follow the last one */
  append(entries) {
    for (const entry of entries) {
      this.entries.push(entry);
      this.tail.set(entry.partition, entry.offset + 1);
    }
    for (const { partition, offset } of this.entries.splice(0, this.entries.length - capacity)) {
      this.head.set(partition, offset + 1);
      this.moreBefore = true;
      this.origin++;
    }
  }

  /** Returns the cursor before the entry at an index. @param {number} index */
  cursorAt(index) {
    const cursor = new Map(this.tail);
    for (const { partition, offset } of this.entries.slice(index).reverse()) cursor.set(partition, offset);
    return cursor;
  }
}

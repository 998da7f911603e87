// Holds a bounded run of consecutive matching records, and the positions that extend it at either end.
import { page } from "../api.js";
import { isDiverged, reference } from "./identity.js";
import { parseCursor } from "./position.js";

/** @typedef {Map<string, API.Cell | undefined>} LoadedCells */

const pageSize = 200;
const capacity = 1000;

/** The bytes of a record that a row gets. The columns of a longer record take another request. */
const rowBytes = 16384;

/** Returns the parameters that ask for what a row shows. The summary gets about the characters that a row has room for. */
export const rowParams = () => ({ truncate: rowBytes, summary: Math.min(Math.max(Math.floor(innerWidth / 7.25) - 72, 80), 300) });

/** The offsets that one request for columns spans at most, because the server reads the records between the wanted ones too. */
const columnSpan = 100;

export class RecordWindow {
  /** @type {API.Entry[]} */
  entries = [];
  /** The position before the first entry. */
  head = "";
  /** The position after the last entry. */
  tail = "";
  /** Entries leave in whole pages, because only the server can make a position. @type {{size: number, head: string, tail: string}[]} */
  #pages = [];
  moreBefore = false;
  moreAfter = false;
  /** The number of entries that have left the start, less those added there. It turns indexes into stable row numbers. */
  origin = 0;
  /** Whether a sorted result has more records, which no cursor can reach. */
  cut = false;
  /** The columns that were loaded for truncated entries, by path. One that could not be loaded is undefined. @type {WeakMap<API.Entry, LoadedCells>} */
  loadedCells = new WeakMap();
  #log;
  #signal;

  /**
   * @param {string} log @param {import("../route.js").Params} query
   * @param {AbortSignal} signal @param {(page: API.Page) => void} onpage
   * @param {() => void} onreplaced must abort the signal
   */
  constructor(log, query, signal, onpage, onreplaced) {
    this.#log = log;
    this.#signal = signal;
    this.sorted = Boolean(query.sort);
    const limit = this.sorted ? capacity : pageSize;
    /** @param {string | undefined} cursor @param {boolean} reverse */
    this.read = async (cursor, reverse) => {
      const result = await page(log, { ...query, cursor, reverse, limit, ...rowParams() }, signal).catch((error) => {
        if (isDiverged(error) && !signal.aborted) onreplaced();
        throw error;
      });
      onpage(result);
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
    this.restart(await this.read(cursor, reverse), reverse);
  }

  /** Replaces the entries by a page. @param {API.Page} result @param {boolean} reverse */
  restart(result, reverse) {
    this.origin += this.entries.splice(0).length + (reverse ? result.records.length : 0);
    this.#pages = [];
    this.head = result.start_position;
    this.tail = result.start_position;
    this.moreBefore = true;
    this.add(result, reverse);
  }

  /** Loads the page before or after the entries. @param {boolean} reverse */
  async extend(reverse) {
    const { head, tail } = this;
    const result = await this.read(reverse ? head : tail, reverse);
    // If the live tail has moved the window meanwhile, adding the page could leave a gap.
    if (tail === this.tail) this.add(result, reverse);
  }

  /** Adds a page that was read from the head or the tail. @param {API.Page} result @param {boolean} reverse */
  add({ records, start_position: start, end_position: end, more }, reverse) {
    const size = records.length;
    if (reverse) {
      this.entries.unshift(...records.reverse());
      if (size) this.#pages.unshift({ size, head: end, tail: start });
      this.origin -= size;
      this.head = end;
      this.moreBefore = more;
    } else {
      this.entries.push(...records);
      if (size) this.#pages.push({ size, head: start, tail: end });
      this.tail = end;
      this.moreAfter = more;
    }
    this.#evict(reverse);
  }

  /** Drops the pages at one end that are not needed to fill the window. @param {boolean} atTail */
  #evict(atTail) {
    for (;;) {
      const far = this.#pages.at(atTail ? -1 : 0);
      if (!far || this.entries.length - far.size < capacity) return;
      if (atTail) {
        this.#pages.pop();
        this.entries.splice(-far.size);
        this.tail = far.head;
        this.moreAfter = true;
      } else {
        this.#pages.shift();
        this.entries.splice(0, far.size);
        this.origin += far.size;
        this.head = far.tail;
        this.moreBefore = true;
      }
    }
  }

  /** Reports whether an entry is truncated, and has columns that were not asked for yet. @param {API.Entry} entry @param {string[]} columns */
  lacksColumns(entry, columns) {
    return Boolean(entry.truncated) && columns.some((path) => !this.loadedCells.get(entry)?.has(path));
  }

  /**
   * Loads columns from the whole records, for at least one of some entries, and those near it. It reads by offset, so the
   * server does not repeat the search.
   * @param {API.Entry[]} entries @param {string[]} columns @param {(entry: API.Entry) => void} onload
   */
  async loadColumns(entries, columns, onload) {
    const sorted = entries.filter(({ partition }) => partition === entries[0].partition).sort((a, b) => a.offset - b.offset);
    const near = sorted.filter(({ offset }) => offset < sorted[0].offset + columnSpan);
    // Each entry counts as asked for from now on, so that a failure does not repeat itself.
    const unknown = columns.map((path) => /** @type {const} */ ([path, undefined]));
    for (const entry of near) this.loadedCells.set(entry, new Map([...unknown, ...(this.loadedCells.get(entry) ?? [])]));
    const offset = `${near[0].id}:${near[near.length - 1].offset + 1}`;
    const params = { offset, limit: columnSpan, truncate: 1, column: columns };
    /** @type {API.Page | undefined} */
    let result;
    do {
      result = await page(this.#log, { ...params, cursor: result?.end }, this.#signal);
      for (const whole of result.records) {
        const entry = near.find((entry) => reference(entry) === reference(whole));
        if (!entry) continue;
        this.loadedCells.set(entry, new Map(columns.map((path, i) => [path, whole.columns?.[i]])));
        onload(entry);
      }
    } while (result.more);
  }

  /** Returns the cursor before the entry at an index. @param {number} index */
  cursorAt(index) {
    const cursor = parseCursor(this.tail);
    for (const { partition, offset } of this.entries.slice(index).reverse()) cursor.set(partition, offset);
    return cursor;
  }
}

// Keeps the number of matching records in step with the list. The server counts up to a cursor, and the records that the
// list receives after that cursor are added at once.
import { formatCursor, parseCursor } from "./position.js";

export class Total {
  /** The number of records that the list has received after the first end. */
  #received = 0;
  /** How often the list has jumped over new records, whose number only the server knows. */
  #jumps = 0;
  /** The last count, and the figures above when it began. @type {{count: number, received: number, jumps: number} | undefined} */
  #counted;
  #end;

  /** @param {import("./position.js").Cursor} end of the log; advance() moves it */
  constructor(end) {
    this.#end = end;
  }

  /** The furthest place that the list has reached, as a parameter. */
  get cursor() {
    return formatCursor(this.#end);
  }

  /** The number of matching records before the cursor, once they were counted. It is a lower bound unless it is exact. */
  get value() {
    if (!this.#counted) return undefined;
    const { count, received, jumps } = this.#counted;
    return { count: count + this.#received - received, exact: jumps === this.#jumps };
  }

  /** Takes a page that was read in either direction, and reports whether it has moved the cursor. @param {API.Page} page */
  advance({ records, start, end }) {
    const [starts, ends] = [start, end].map(parseCursor);
    if (!ends.size) return false; // A sorted page has no place in the log.
    const known = (/** @type {number} */ partition) => this.#end.get(partition) ?? 0;
    this.#received += records.filter(({ partition, offset }) => offset >= known(partition)).length;
    let moved = false;
    for (const [partition, offset] of ends) {
      const edges = [offset, starts.get(partition) ?? offset];
      if (Math.max(...edges) <= known(partition)) continue;
      if (Math.min(...edges) > known(partition)) this.#jumps++;
      this.#end.set(partition, Math.max(...edges));
      moved = true;
    }
    return moved;
  }

  /**
   * Has the records before the cursor counted.
   * @template {{count: number}} T @param {(before: string) => Promise<T>} count
   */
  async recount(count) {
    const began = { received: this.#received, jumps: this.#jumps };
    const result = await count(this.cursor);
    this.#counted = { ...began, count: result.count };
    return result;
  }
}

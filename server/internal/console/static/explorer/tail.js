// Follows a log by asking for the next page. A stream would hold one of the six connections that a browser
// shares among all its tabs.
import { APIError, delay, page } from "../api.js";
import { visible } from "../dom.js";
import { rowParams } from "./window.js";

const interval = 400; // Milliseconds.
const limit = 1000; // As many records as a window holds.
// A file is missing for a moment while it is rotated.
const temporary = [0, 404, 429, 502, 503, 504];

/**
 * Adds new records to a window until the signal aborts or the server reports a lasting error. It pauses while the tab
 * is hidden or the server is unreachable, and continues where it left off.
 * @param {string} log @param {import("../route.js").Params} query
 * @param {import("./window.js").RecordWindow} records @param {AbortSignal} signal
 * @param {{grown: () => void, page: (page: API.Page) => void, connected: (up: boolean) => void}} on
 */
export async function follow(log, query, records, signal, on) {
  const params = { ...query, limit, ...rowParams() };
  /** @param {import("../route.js").Params} position */
  const read = async (position) => {
    const result = await page(log, { ...params, ...position }, signal);
    on.page(result);
    return result;
  };
  while (!signal.aborted) {
    await visible(signal);
    const started = performance.now();
    try {
      const next = await read({ cursor: records.tail });
      // Rather than fall behind, the window moves to the end. Scrolling up loads the records in between.
      if (next.more) {
        const last = await read({ reverse: true });
        await page(log, { cursor: next.end_position, limit: 0 }, signal); // Fails if that end is another log's.
        records.restart(last, true);
      } else records.add(next, false);
      if (next.records.length) on.grown();
      on.connected(true);
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof APIError && temporary.includes(error.status))) throw error;
      on.connected(false);
    }
    // Slow answers mean a busy server or many tabs, so the pause grows with them.
    await delay(interval + Math.min(2 * (performance.now() - started), 5000), signal);
  }
}

// Follows a log through server-sent events. EventSource is of no use here, because it cannot send the token.
import { APIError, delay, request } from "../api.js";

// The server writes the fields in this order, and JSON data takes one line.
const eventFields = /^(?:event: (\w+)\n)?(?:id: ([^\n]*)\n)?data: (.*)/s;

/**
 * Runs until the signal aborts or the server reports an error. It reconnects where it left off.
 * @param {string} log @param {import("../route.js").Params} query including the cursor to start at @param {AbortSignal} signal
 * @param {{entries: (entries: API.Entry[]) => void, notes: (notes: API.Notes) => void, connected: (up: boolean) => void}} on
 */
export async function follow(log, query, signal, on) {
  /** @type {Record<string, string>} */
  const headers = {};
  for (; !signal.aborted; await delay(1000, signal)) {
    try {
      const response = await request(["logs", log, "records"], {
        params: { ...query, follow: true, entries: true },
        headers,
        signal,
      });
      const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
      let rest = "";
      for (let chunk = await reader?.read(); chunk?.value && !signal.aborted; chunk = await reader?.read()) {
        const blocks = (rest + chunk.value).split("\n\n");
        rest = blocks.pop() ?? "";
        const entries = [];
        for (const block of blocks) {
          const [, event, id, data] = eventFields.exec(block) ?? [];
          if (id) headers["Last-Event-ID"] = id;
          if (!event && data) entries.push(JSON.parse(data));
          else if (event === "ready") on.connected(true);
          else if (event === "warning") on.notes({ warnings: [JSON.parse(data).warning] });
          else if (event === "error") throw new APIError(500, JSON.parse(data));
        }
        if (entries.length) on.entries(entries);
      }
    } catch (error) {
      if (error instanceof APIError && ![0, 429, 502, 503, 504].includes(error.status)) throw error;
    }
    if (!signal.aborted) on.connected(false);
  }
}

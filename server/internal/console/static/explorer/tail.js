// Follows a log through server-sent events. EventSource is of no use here, because it cannot send the token.
import { APIError, delay, request } from "../api.js";

// The server writes the fields in this order, and JSON data takes one line.
const eventFields = /^(?:event: (\w+)\n)?(?:id: ([^\n]*)\n)?data: (.*)/s;

/**
 * Yields the text of a stream as it arrives. A failure that another connection may not repeat only ends it.
 * @param {string[]} path @param {import("../api.js").Options} options
 */
async function* chunks(path, options) {
  try {
    const reader = (await request(path, options)).body?.pipeThrough(new TextDecoderStream()).getReader();
    // An error in the caller's loop does not reach the catch clause, because it makes yield return.
    for (let chunk = await reader?.read(); chunk?.value; chunk = await reader?.read()) yield chunk.value;
  } catch (error) {
    if (error instanceof APIError && ![0, 429, 502, 503, 504].includes(error.status)) throw error;
  }
}

/**
 * Runs until the signal aborts, the server reports an error or a handler throws. It reconnects where it left off.
 * @param {string} log @param {import("../route.js").Params} query including the cursor to start at @param {AbortSignal} signal
 * @param {{entries: (entries: API.Entry[]) => void, notes: (notes: API.Notes) => void, connected: (up: boolean) => void}} on
 */
export async function follow(log, query, signal, on) {
  const params = { ...query, follow: true, entries: true };
  /** @type {Record<string, string>} */
  const headers = {};
  for (; !signal.aborted; await delay(1000, signal)) {
    let rest = "";
    for await (const chunk of chunks(["logs", log, "records"], { params, headers, signal })) {
      if (signal.aborted) return;
      const blocks = (rest + chunk).split("\n\n");
      rest = blocks.pop() ?? "";
      const entries = [];
      let failure;
      for (const block of blocks) {
        const [, event, id, data] = eventFields.exec(block) ?? [];
        if (id) headers["Last-Event-ID"] = id;
        if (!event && data) entries.push(JSON.parse(data));
        else if (event === "ready") on.connected(true);
        else if (event === "warning") on.notes({ warnings: [JSON.parse(data).warning] });
        else if (event === "error") failure = JSON.parse(data);
      }
      if (entries.length) on.entries(entries);
      if (failure && failure.error !== "the server is shutting down") throw new APIError(500, failure);
    }
    if (!signal.aborted) on.connected(false);
  }
}

// Saves all selected records as a file. A link cannot send the token, so they pass through the browser's memory.
import { call, request, saveFile } from "../api.js";
import { dialog } from "../dialog.js";
import { h, latest } from "../dom.js";
import { bytes, number, plural } from "../format.js";
import { button, load, notice } from "../ui.js";

const maxBytes = 250e6;

/** @param {API.Log} log @param {import("../route.js").Params} query @param {string | undefined} sort */
export function exportRecords(log, query, sort) {
  const body = h("div", "stack");
  const restart = latest();
  const signal = restart();
  dialog("Export", body).addEventListener("close", restart);
  const name = log.name.replace(/\.(jsonl|ndjson)$/, "");

  load(body, signal, async () => {
    // A browser cannot read the trailers in which the stream reports skipped records, so a count is the check.
    /** @type {API.Notes & {count: number}} */
    const { count, skipped, notices = [] } = await call(["logs", log.name, "count"], { params: query, signal });
    const progress = body.appendChild(h("progress", { max: count, "aria-label": "Exported records" }));
    const reader = (await request(["logs", log.name, "records"], { params: { ...query, sort }, signal })).body?.getReader();
    const cut = () => Promise.reject(new Error("The download was cut off, so nothing was saved."));
    const read = async () => (await reader?.read().catch(cut))?.value;
    const parts = [];
    let [size, lines, last] = [0, 0, 10];
    for (let chunk = await read(); chunk; chunk = await read()) {
      size += chunk.length;
      if (size > maxBytes) {
        await reader?.cancel();
        throw new Error(`The result is larger than ${bytes(maxBytes)}, so nothing was saved. Narrow the query, or use jlq cat.`);
      }
      for (let i = chunk.indexOf(10); i >= 0; i = chunk.indexOf(10, i + 1)) lines++;
      last = chunk.at(-1) ?? last;
      parts.push(chunk);
      progress.value = lines;
    }
    if (last !== 10) return cut(); // A proxy can hide the broken connection, but the server's error line has no newline.
    const file = new Blob(parts);
    if (lines < count) {
      const why = "The others are invalid or damaged, have left the log or the time range, or were cut off.";
      const keep = button("Save the incomplete file", () => saveFile(file, `${name}-incomplete.jsonl`));
      return [notice(`Only ${number(lines)} of ${plural(count, "record")} arrived, so nothing was saved. ${why}`, "warn"), keep];
    }
    saveFile(file, `${name}-export.jsonl`);
    const omitted = skipped ? notice(`Skipped ${plural(skipped, "invalid or damaged record")}.`, "warn") : null;
    const doubts = notices.filter((n) => n.affects_result).map((n) => notice(n.message, "warn"));
    return [notice(`Exported ${plural(lines, "record")} (${bytes(size)}) as JSON lines.`, "good"), omitted, doubts];
  });
}

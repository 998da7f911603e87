// The kinds of message among the matching records.
import { call } from "../api.js";
import { h } from "../dom.js";
import { number, plural } from "../format.js";
import { empty } from "../ui.js";
import { shareButton } from "./record.js";

/**
 * @param {API.Log} log @param {import("../route.js").Params} query @param {AbortSignal} signal
 * @param {(json: string) => void} onchoose @param {(notes: API.Notes) => void} onnotes
 */
export async function patterns(log, query, signal, onchoose, onnotes) {
  /** @type {API.Notes & {count: number, omitted?: number, groups: {"pattern()": string | null, count: number}[]}} */
  const result = await call(["logs", log.name, "count"], { params: { ...query, by: "pattern()", top: 200 }, signal });
  onnotes(result);
  if (!result.count) return empty(result.skipped ? "No JSON records match" : "No records match");
  const rows = result.groups.map(({ "pattern()": pattern, count }) => {
    const label = [h("b", {}, number(count)), pattern ?? h("span", "muted", "no message")];
    return shareButton(label, count / result.count, () => onchoose(JSON.stringify(pattern)));
  });
  const rest = result.omitted ? h("p", "muted", `Not shown: ${plural(result.omitted, "rarer pattern")}.`) : null;
  return h("section", { class: "patterns", "aria-label": "Message patterns" }, rows, rest);
}

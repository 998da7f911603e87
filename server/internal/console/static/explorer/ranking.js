// The most frequent values of one field.
import { APIError, request } from "../api.js";
import { h } from "../dom.js";
import { compact, number, plural } from "../format.js";
import { elements, member, parse } from "../json.js";
import { notice } from "../ui.js";
import { filterButton, shareButton, showValue } from "./record.js";

export const topValues = 8;

/** @typedef {import("../json.js").Value} Value */
/** @typedef {{values: {value: Value, count: number}[], total: number, note: string, warnings: string[]}} Ranking */

/** The notices that concern one field. The others concern the query, and stand above the list. */
const ownCodes = ["types_mixed", "values_omitted"];

/**
 * Counts the values in all matching records. It returns undefined if they are too many for the server.
 * @param {API.Log} log @param {import("../route.js").Params} query @param {string} path @param {AbortSignal} signal
 * @returns {Promise<Ranking | undefined>}
 */
export async function countValues(log, query, path, signal) {
  let text;
  try {
    text = await (await request(["logs", log.name, "count"], { params: { ...query, by: path, top: topValues }, signal })).text();
  } catch (error) {
    if (error instanceof APIError && error.reason === "too_many_groups") return undefined;
    throw error;
  }
  /** @type {API.Notes & {count: number, elements?: number, omitted?: number}} */
  const { count, elements: inArrays, omitted, notices = [] } = JSON.parse(text);
  const values = elements(parse(text), "groups").map((group) => ({
    value: group.members[0].value,
    count: Number(member(group, "count")?.text),
  }));
  const notes = [omitted && plural(omitted, "other value"), inArrays && `${plural(inArrays, "element")} in all`];
  const warnings = notices.filter(({ code }) => ownCodes.includes(code)).map(({ message }) => message);
  return { values, total: inArrays ?? count, note: notes.filter(Boolean).join(" · "), warnings };
}

/** Takes the values from the description of a field. @param {Value} field @param {number} records that it describes @returns {Ranking} */
export function describedValues(field, records) {
  const counted = elements(field, "counts").map(({ members: [value, count] }) => ({
    value: value.value,
    count: Number(count.value.text),
  }));
  const values = counted.length ? counted : elements(field, "examples").map((value) => ({ value, count: 0 }));
  const note = `Too many values to count. ${counted.length ? "These are in" : "Examples from"} the last ${plural(records, "record")}.`;
  return { values, total: Number(member(field, "values")?.text), note, warnings: [] };
}

/** @param {string} path @param {Ranking} ranking @param {import("./record.js").OnFilter} onfilter */
export function showRanking(path, { values, total, note, warnings }, onfilter) {
  const rows = values.map(({ value, count }) => {
    const label = [showValue(value, 100), count > 0 && h("span", "muted", count < 1e5 ? number(count) : compact(count))];
    const attributes = { title: `Include ${path} ${value.text.slice(0, 200)}` };
    const include = shareButton(label, count / total, () => onfilter(path, value.text, true), attributes);
    // A refresh keeps a row that has the same attributes, with its listeners, so one attribute holds the whole value.
    return h("div", { class: "ranked", "data-value": value.text }, include, filterButton(path, value.text, onfilter, false));
  });
  return [rows, note && h("p", "muted", note), warnings.map((warning) => notice(warning, "warn"))];
}

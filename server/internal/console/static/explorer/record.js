// Draws records and their values.
import { h } from "../dom.js";
import { time } from "../format.js";
import { lookup, parse, shallow, unquote } from "../json.js";
import { button, iconButton } from "../ui.js";

/** @typedef {(path: string, json: string, include: boolean) => void} OnFilter */

// The server does not say which fields it took the time and the level from. These are the usual ones.
const timeKeys = /^(@?t|ts|@?time(stamp)?)$/i;
const levelKeys = /^(@l|lvl|(log\.)?level(name)?|severity)$/i;
/** The numbers of pino and bunyan. @type {Record<string, string>} */
const levelNumbers = { 10: "trace", 20: "debug", 30: "info", 40: "warn", 50: "error", 60: "fatal" };

/** Reports whether a date, or a Unix time in seconds to nanoseconds, is a given time. @param {string} text @param {string} time */
function isTime(text, time) {
  const readings = [1e3, 1, 1e-3, 1e-6].map((scale) => Number(text) * scale);
  // A time without a zone stays visible if the server's zone is neither UTC nor the browser's.
  readings.push(Date.parse(text), Date.parse(`${text}Z`));
  return readings.some((ms) => Math.abs(ms - Date.parse(time)) <= 1);
}

/**
 * Leaves out one member each for the time, the level and the message, if its value is recognizably the one in that column.
 * @param {import("../json.js").Value} object @param {API.Entry} entry
 */
function otherMembers({ members }, { time, level, message }) {
  /** @param {RegExp} keys @param {(text: string) => boolean} matches */
  const find = (keys, matches) => members.find(({ key, value }) => keys.test(key) && matches(unquote(value.text)));
  const shown = [
    time && find(timeKeys, (text) => isTime(text, time)),
    level && find(levelKeys, (text) => text.trim().toLowerCase().startsWith(level) || levelNumbers[Number(text)] === level),
    message && (find(/^@?(m|msg|message)$/i, (text) => text === message) ?? find(/^/, (text) => text === message)),
  ];
  return members.filter((member) => !shown.includes(member));
}

const maxMembers = 60;
/** The characters of a text that a row shows at most. */
export const maxText = 2000;

/** @param {API.Entry} entry */
const shortID = (entry) => entry.id.replace(/^0@/, "");

/** @param {import("../json.js").Value} value @param {number} limit in characters */
export function showValue({ type, text }, limit) {
  if (text === '""') return h("span", "value empty", text);
  const whole = unquote(text);
  return h("span", `value ${type}`, whole.slice(0, limit), whole.length > limit && h("span", "muted", "…"));
}

/** @param {string} path @param {string} json @param {OnFilter} onfilter */
export const filterButton = (path, json, onfilter, include = true) =>
  iconButton(include ? "+" : "−", `${include ? "Include" : "Exclude"} ${path} ${json.slice(0, 80)}`, () =>
    onfilter(path, json, include),
  );

/**
 * Returns a button with a bar behind its label. Only the bar changes with the share, so a refresh keeps the button.
 * @param {import("../dom.js").Child} label @param {number} share from 0 to 1 @param {() => void} onclick
 * @param {import("../dom.js").Attributes} [attributes]
 */
export function shareButton(label, share, onclick, attributes) {
  const bar = h("span", "bar");
  bar.style.width = `${100 * share}%`;
  return button([bar, label], onclick, { class: "share", ...attributes });
}

/** @typedef {Record<"column" | "related", (path: string) => void> & {same: (path: string, json: string) => void}} OnField */

/** @param {string} path @param {OnField} on */
export const fieldActions = (path, on) => [
  button("Add column", () => on.column(path)),
  !path.includes("[]") && button("Related records", () => on.related(path), { title: `All that share ${path} with a match` }),
];

/** @param {string} path @param {string} json @param {OnField} on */
export const valueActions = (path, json, on) => [
  iconButton("▥", `Add the column ${path}`, () => on.column(path)),
  json.length < 1000 && iconButton("⇄", `Show all records with this ${path}`, () => on.same(path, json)),
];

/** @param {string | undefined} level */
export const levelLabel = (level) => h("span", { class: "level", "data-level": level }, level);

/** Reports whether the text of most entries lies in nested arrays. @param {API.Entry[]} entries */
export const mostlyNested = (entries) => 2 * entries.filter(({ nested }) => nested).length > entries.length;

/**
 * Styles the parts of a summary, such as "role=user text: Hello [… 1.1 kB]", so that a narrow list can keep only the
 * values and the text. A summary of another form is shown as it is.
 * @param {string} summary
 */
export function showSummary(summary) {
  const [, pairs, label, text = summary, size] = /^((?:[^\s=]+=\S+ )*)(\S+: )(.*)( \[… [^[]+\])$/s.exec(summary) ?? [];
  const values = Array.from(pairs?.matchAll(/([^=]+=)(\S+ )/g) ?? [], ([, key, value]) => [
    h("span", "key minor", key),
    h("span", "value literal", value),
  ]);
  return [values, label && h("span", "key minor", label), h("span", "value", text), size && h("span", "key minor", size)];
}

/**
 * Returns the cells of a record's row. The style sheet hides the time and the level if no row of a list has one.
 * @param {API.Entry} entry
 * @param {object} [options]
 * @param {string[]} [options.columns] paths
 * @param {import("./window.js").LoadedCells} [options.loaded] the columns of the whole record, if the entry is truncated
 * @param {boolean} [options.summarized] the summary takes the place of the fields, unless the record has a level
 * @param {number} [options.limit] of a value, in characters
 */
export function cells(entry, { columns = [], loaded, summarized, limit = 200 } = {}) {
  const value = parse(entry.data, entry.truncated);
  const chosen = columns.map((path) => (value ? lookup(value, path) : []));
  const fields = columns.map((path, column) => {
    const whole = loaded?.get(path);
    const values = whole ? whole.values.map(shallow) : chosen[column];
    const shown = values.slice(0, maxMembers).map((value, i) => [i > 0 && ", ", showValue(value, limit)]);
    // Without the whole record, the field may be in the part that was not loaded, or reach into it.
    const partial = whole ? whole.truncated : entry.truncated && entry.data.endsWith(values.at(-1)?.text ?? "");
    const cut = values.length > maxMembers || partial;
    return h("span", "cell", shown, cut && h("span", { class: "muted", title: "Open the record to see all of it" }, "…"));
  });
  const suspect = entry.suspect && h("span", { class: "badge bad", title: suspectText }, "checksum mismatch");
  const blank = entry.erased ? "erased" : "blank";
  const problem = !value && !entry.truncated && h("span", "badge warn", entry.data.trim() ? "not JSON" : blank);
  /** @type {import("../dom.js").Child} */
  let content = [problem, entry.data.slice(0, maxText), entry.data.length > maxText && "…"];
  if (summarized && value && entry.summary && !entry.level) {
    content = showSummary(entry.summary);
  } else if (value?.type === "object" && value.members.length) {
    const others = otherMembers(value, entry).filter((member) => !chosen.flat().includes(member.value));
    others.sort((a, b) => Number(a.value.text.length > 80) - Number(b.value.text.length > 80)); // Bulky values come last.
    const message = chosen.flat().some(({ text }) => unquote(text) === entry.message) ? "" : entry.message;
    content = [
      message && h("span", "message", message.slice(0, maxText), message.length > maxText && "…"),
      others.slice(0, maxMembers).map(({ key, value }) => [" ", h("span", "key", key, "="), showValue(value, limit)]),
      (entry.truncated || others.length > maxMembers) && "…",
    ];
  }
  return [
    h("span", "id", shortID(entry)),
    h("time", {}, entry.time && time(entry.time, true)),
    levelLabel(entry.level),
    h("span", "cells", fields, h("span", "content", suspect, content)),
  ];
}

export const suspectText = "This record may be wrong, because its block was changed after it was written.";

/** Sizes the columns of a list of rows for its entries. @param {HTMLElement} list @param {API.Entry[]} entries */
export function fitColumns(list, entries) {
  list.classList.toggle("no-time", !entries.some((entry) => entry.time));
  list.classList.toggle("no-level", !entries.some((entry) => entry.level));
  const idWidth = Math.max(2, ...entries.map((entry) => shortID(entry).length));
  list.classList.toggle("long-ids", idWidth > 8);
  list.style.setProperty("--id-width", `${idWidth}ch`);
}

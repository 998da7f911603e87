// Draws records and their values.
import { h } from "../dom.js";
import { time } from "../format.js";
import { parse, unquote } from "../json.js";
import { iconButton } from "../ui.js";

/** @typedef {(path: string, json: string, include: boolean) => void} OnFilter */

// The server does not say which fields it took the time and the level from. These are the usual ones.
const timeKeys = /^(@?t|ts|@?time(stamp)?)$/i;
const levelKeys = /^(@l|lvl|(log\.)?level(name)?|severity)$/i;
/** The numbers of pino and bunyan. @type {Record<string, string>} */
const levelNumbers = { 10: "trace", 20: "debug", 30: "info", 40: "warn", 50: "error", 60: "fatal" };

/** Reports whether a date, or a Unix time in seconds to nanoseconds, is a given time. @param {string} text @param {string} time */
function isTime(text, time) {
  const readings = [1e3, 1, 1e-3, 1e-6].map((scale) => Number(text) * scale);
  readings.push(Date.parse(/(Z|[+-]\d\d:?\d\d)$/.test(text) ? text : `${text}Z`));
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
    level && find(levelKeys, (text) => text.toLowerCase().startsWith(level) || levelNumbers[Number(text)] === level),
    message && (find(/^@?(m|msg|message)$/i, (text) => text === message) ?? find(/^/, (text) => text === message)),
  ];
  return members.filter((member) => !shown.includes(member));
}

/** @param {API.Entry} entry */
const shortID = (entry) => entry.id.replace(/^0@/, "");

/** @param {import("../json.js").Value} value @param {number} limit in characters */
export function showValue({ type, text }, limit) {
  const whole = text === '""' ? text : unquote(text);
  return h("span", `value ${type}`, whole.slice(0, limit), whole.length > limit && h("span", "muted", "…"));
}

/** @param {string} path @param {string} json @param {OnFilter} onfilter */
export const filterButton = (path, json, onfilter, include = true) =>
  iconButton(include ? "+" : "−", `${include ? "Include" : "Exclude"} ${path} ${json.slice(0, 80)}`, () =>
    onfilter(path, json, include),
  );

/** @param {string | undefined} level */
export const levelLabel = (level) => h("span", { class: "level", "data-level": level }, level);

/** Returns the cells of a record's row. The style sheet hides the columns that no row of a list fills. @param {API.Entry} entry */
export function cells(entry) {
  const value = parse(entry.data, entry.truncated);
  /** @type {import("../dom.js").Child} */
  let content = [!value && !entry.truncated && h("span", "badge warn", entry.data.trim() ? "not JSON" : "blank"), entry.data];
  if (value?.type === "object" && value.members.length) {
    content = [
      entry.message && h("span", "message", entry.message),
      otherMembers(value, entry).map(({ key, value }) => [" ", h("span", "key", key, "="), showValue(value, 200)]),
    ];
  }
  return [
    h("span", "id", shortID(entry)),
    h("time", {}, entry.time && time(entry.time, true)),
    levelLabel(entry.level),
    h("span", "content", content, entry.truncated && "…"),
  ];
}

/** Sizes the columns of a list of rows for its entries. @param {HTMLElement} list @param {API.Entry[]} entries */
export function fitColumns(list, entries) {
  list.classList.toggle("no-time", !entries.some((entry) => entry.time));
  list.classList.toggle("no-level", !entries.some((entry) => entry.level));
  list.style.setProperty("--id-width", `${Math.max(2, ...entries.map((entry) => shortID(entry).length))}ch`);
}

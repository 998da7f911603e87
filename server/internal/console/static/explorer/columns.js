// Chooses the fields that the list shows as columns, and draws their headings.
import { h } from "../dom.js";
import { zone } from "../format.js";
import { leaves, lookup, parse, unquote } from "../json.js";
import { button, iconButton } from "../ui.js";
import { mostlyNested } from "./record.js";

// The usual names, in lower case without _ and -, for the action, the outcome, the target, the user and the client.
// The names in the first group are preferred.
const roles = [
  /\.(?:((?:http|request)?method|verb)|methodname|operation(name)?|eventname|action)(\.value)?$/,
  /\.(?:http|response|result)?status(?:(\.?code)|\.value)?$/,
  /\.(?:((?:request)?ur[il]|url\.full|url\.original|http\.target)|(request)?path|resource(name|id)|objectid)$/,
  /\.(?:(user\.?name)|(remote)?user(\.?id|\.?email)?|principal(email)?)$/,
  /\.(?:(client\.?ip)|(client|remote|caller|source)\.?(ip|ips\[0\]|ipaddress|addr|address))$/,
];

const maxMessageWidth = 40; // The characters of a row that automatic columns leave for its message, at most.
const [minWidth, maxWidth] = [9, 20]; // The characters that an automatic column needs for its heading, and at most.

/**
 * Returns for each role the field that most entries fill, if at least half have it. `needs` is the room in characters that
 * a row must have for this column and the earlier ones.
 * @param {API.Entry[]} entries
 */
export function defaultColumns(entries) {
  const sample = entries.slice(-50).flatMap((entry) => parse(entry.data, entry.truncated) ?? []);
  const paths = sample.flatMap((record) => [...leaves(record, "", 4)].map(([path]) => path));
  const names = paths.map((path) => (path.includes("].") ? "" : path.toLowerCase().replace(/["_-]/g, "")));
  const columns = roles.flatMap((role) => {
    const scores = new Map(/** @type {[string, number][]} */ ([]));
    for (const [i, path] of paths.entries()) {
      const match = role.exec(names[i]);
      if (match) scores.set(path, (scores.get(path) ?? (match[1] ? 0.25 : 0)) + 1);
    }
    const [best] = [...scores].sort((a, b) => b[1] - a[1]);
    return best?.[1] >= sample.length / 2 ? [best[0]] : [];
  });
  if (columns.length < 2) return []; // One such name does not make a log of requests.
  let needs = 0;
  return columns.map((path) => {
    const lengths = sample.flatMap((record) => lookup(record, path).map(({ text }) => unquote(text).length + 2));
    needs += Math.min(Math.max(minWidth, ...lengths), maxWidth);
    return { path, needs };
  });
}

/** Reports whether a log with these records is listed as summaries. A log of requests keeps its fields. @param {API.Entry[]} entries */
export const needSummaries = (entries) => mostlyNested(entries) && !defaultColumns(entries).length;

/** Returns the characters that automatic columns must leave for the messages, or 0 if there are none. @param {API.Entry[]} entries */
export function messageWidth(entries) {
  const widths = entries.map(({ message }) => (message ? message.length + 2 : 0)); // The ellipsis after a message needs room too.
  return Math.min(Math.max(0, ...widths), maxMessageWidth);
}

/** Splits a list of paths at the commas outside quotes. "none" has no path. @param {string} list @returns {string[]} */
export const splitColumns = (list) => list.match(/\.(?:"(?:\\.|[^"\\])*"|[^,"])*/g) ?? [];

/**
 * Returns cells that line up with those of a row. A click sorts in descending order, then ascending, then not at all.
 * @param {string[]} columns @param {string | undefined} sort @param {(changes: import("./query.js").View) => void} onchange
 */
export function headings(columns, sort, onchange) {
  /** @param {string} label @param {string} key */
  const sorter = (label, key) => {
    const state = [`${key}:desc`, key].indexOf(sort ?? "") + 1;
    const title = `Sort by ${key.includes(label) ? key : label}${["", ", now descending", ", now ascending"][state]}`;
    const attributes = { title, "aria-label": title, "data-key": key, disabled: key.includes("[]") };
    return button(["", "↓", "↑"][state] + label, () => onchange({ sort: [`${key}:desc`, key, ""][state], at: "" }), attributes);
  };
  const labels = columns.map((path) => /([^."]+)"?(\.value)?$/.exec(path)?.[1] ?? path);
  const cells = columns.map((path, i) => {
    const remove = () => onchange({ columns: columns.filter((other) => other !== path).join(",") || "none" });
    const unique = labels.indexOf(labels[i]) === labels.lastIndexOf(labels[i]);
    return h("span", "cell", sorter(unique ? labels[i] : path, path), iconButton("×", `Remove the column ${path}`, remove));
  });
  return [
    h("span", "id"),
    h("time", { title: zone }, sorter(zone === "UTC" ? "time (UTC)" : "local time", "time()")),
    h("span", "level", sorter("level", "level()")),
    h("span", "cells", cells),
  ];
}

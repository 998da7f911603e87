// The list of all logs.
import { readOnlyNotice } from "../action.js";
import { call } from "../api.js";
import { h } from "../dom.js";
import { bytes, number, rate, sum, time, zone } from "../format.js";
import { badge, card, empty, link, logLink, polled, table, tiles } from "../ui.js";
import { auditBadge } from "./audit.js";
import { createTopicAction } from "./partitions.js";

const maxRows = 200;

/** @param {API.Log} log */
export const kindBadges = (log) => [
  badge((log.files ?? 0) > 1 ? `${log.files} files` : log.kind),
  log.cluster && badge("cluster"),
  log.archive && badge("object storage"),
  log.audit && auditBadge(log),
];

/** @param {number} count */
export const deadLetters = (count) => (count ? badge(number(count), "bad") : "0");

/** @param {AbortSignal} signal */
export function overviewPage(signal) {
  const filter = h("input", { type: "search", placeholder: "Filter by name", "aria-label": "Filter by name" });
  filter.oninput = () => filter.dispatchEvent(new Event("change"));
  const render = async (/** @type {AbortSignal} */ signal) => {
    /** @type {{logs: API.Log[]}} */
    const { logs } = await call(["logs"], { signal });
    const matches = logs.filter((log) => log.name.toLowerCase().includes(filter.value.trim().toLowerCase()));
    const groups = logs.flatMap((log) => log.groups);
    return [
      tiles({
        Logs: number(logs.length),
        Records: (logs.some((log) => log.records === null) ? "≥ " : "") + number(sum(logs, (log) => log.records ?? 0)),
        Size: bytes(sum(logs, (log) => log.bytes)),
        "Append rate": rate(sum(logs, (log) => log.records_per_second)),
        "Total lag": number(sum(groups, (group) => group.lag)),
        "Dead letters": number(sum(groups, (group) => group.dead_letters)),
      }),
      card(
        "Logs and topics",
        h(
          "span",
          "actions",
          matches.length > maxRows &&
            h("span", "muted", `The first ${maxRows} of ${number(matches.length)}; filter to see others`),
          createTopicAction(),
        ),
        table(
          matches.slice(0, maxRows),
          {
            Name: (log) => [logLink(log.name), log.error && h("div", "problem", log.error)],
            Kind: kindBadges,
            ">Partitions": (log) => number(log.kind === "file" ? 1 : log.partitions.length),
            ">Records": (log) => (log.records === null ? "unknown" : number(log.records)),
            ">Size": (log) => bytes(log.bytes),
            ">Rate": (log) => rate(log.records_per_second),
            ">Groups": (log) => (log.groups.length ? link(number(log.groups.length), ["logs", log.name, "groups"]) : "–"),
            ">Largest lag": (log) => (log.groups.length ? number(Math.max(...log.groups.map((group) => group.lag))) : "–"),
            ">Dead letters": (log) => (log.groups.length ? deadLetters(sum(log.groups, (group) => group.dead_letters)) : "–"),
            [`>Last append (${zone})`]: (log) => time(log.last_append),
          },
          empty(
            logs.length ? "No log has such a name" : "No logs yet",
            "Create one in the served directory or cluster with ",
            h("code", {}, "jlq append"),
            ".",
          ),
        ),
      ),
      !logs.some((log) => log.cluster || log.archive) &&
        h(
          "p",
          "muted",
          "Only JSON logs are shown. Subdirectories, and .json, compressed and rotated files, need jlq serve --discover.",
        ),
    ];
  };
  return h("div", "page", readOnlyNotice(), h("div", "stack", filter, polled(signal, render, { trigger: filter })));
}

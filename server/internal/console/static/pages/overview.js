// The list of all logs.
import { call } from "../api.js";
import { h } from "../dom.js";
import { bytes, number, rate, sum, time } from "../format.js";
import { badge, card, empty, link, polled, table, tiles } from "../ui.js";

/** @param {API.Log} log */
export const kindBadges = (log) => [
  badge((log.files ?? 0) > 1 ? `${log.files} files` : log.kind),
  log.cluster && badge("cluster"),
  log.audit && badge("audit", "good"),
];

/** @param {number} count */
export const deadLetters = (count) => (count ? badge(number(count), "bad") : "0");

/** @param {AbortSignal} signal */
export function overviewPage(signal) {
  const content = polled(signal, async (signal) => {
    /** @type {{logs: API.Log[]}} */
    const { logs } = await call(["logs"], { signal });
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
        null,
        table(
          logs,
          {
            Name: (log) => [link(log.name, ["logs", log.name]), log.error && h("div", "problem", log.error)],
            Kind: kindBadges,
            ">Partitions": (log) => number(log.kind === "file" ? 1 : log.partitions.length),
            ">Records": (log) => (log.records === null ? "unknown" : number(log.records)),
            ">Size": (log) => bytes(log.bytes),
            ">Rate": (log) => rate(log.records_per_second),
            ">Groups": (log) => (log.groups.length ? link(number(log.groups.length), ["logs", log.name, "groups"]) : "–"),
            ">Largest lag": (log) => (log.groups.length ? number(Math.max(...log.groups.map((group) => group.lag))) : "–"),
            ">Dead letters": (log) => (log.groups.length ? deadLetters(sum(log.groups, (group) => group.dead_letters)) : "–"),
            ">Last append (UTC)": (log) => time(log.last_append),
          },
          empty("No logs yet", "Create one in the served directory or cluster with ", h("code", {}, "jlq append"), "."),
        ),
      ),
      !logs.some((log) => log.cluster) &&
        h("p", "muted", "Subdirectories, and .json, compressed and rotated files, are shown only with jlq serve --discover."),
    ];
  });
  return h("div", "page", content);
}

// The heading and tabs of one log.
import { call, events } from "../api.js";
import { fill, h } from "../dom.js";
import { explorer } from "../explorer/explorer.js";
import { bytes, plural, rate } from "../format.js";
import { href } from "../route.js";
import { empty, polled } from "../ui.js";
import { auditTab } from "./audit.js";
import { groupsTab, groupTab } from "./groups.js";
import { kindBadges } from "./overview.js";
import { partitionsTab } from "./partitions.js";
import { segmentsTab } from "./segments.js";
import { streamsTab } from "./streams.js";

/** @param {string} name @param {string[]} path below the log @param {AbortSignal} signal */
export async function logPage(name, [tab = "", group], signal) {
  /** @type {API.Log} */
  const log = await call(["logs", name], { signal });
  const tabs = [
    { path: "", label: "Records", render: explorer },
    { path: "groups", label: "Groups", render: group ? groupTab.bind(null, group) : groupsTab },
    ...(log.kind === "topic" ? [{ path: "partitions", label: "Partitions", render: partitionsTab }] : []),
    log.cluster
      ? { path: "streams", label: "Streams", render: streamsTab }
      : { path: "segments", label: "Segments", render: segmentsTab },
    ...(log.audit ? [{ path: "audit", label: "Audit", render: auditTab }] : []),
  ].filter(({ path }) => !log.archive || path === "" || path === "audit"); // A read-only copy has no groups or segments.
  if (log.files) tabs.length = 1; // It has neither groups nor segments.
  const links = tabs.map(({ path, label }) =>
    h("a", { href: href(path ? ["logs", name, path] : ["logs", name]), "aria-current": path === tab && "page" }, label),
  );
  const figures = polled(signal, async (signal) => {
    /** @type {API.Log} */
    const now = await call(["logs", name], { signal });
    const count = now.records === null ? "Not counted yet" : plural(now.records, "record");
    const text = `${count} · ${bytes(now.bytes)} · ${rate(now.records_per_second)}`;
    return h("span", now.error ? "problem" : "muted", now.error ?? text);
  });
  const badges = h("span", {}, kindBadges(log));
  events.addEventListener("change", () => fill(badges, kindBadges(log)), { signal });
  const nav = h("nav", { class: "tabs", "aria-label": "Log" }, links);
  return [
    h("header", "log-header", h("h1", { class: "path-end", title: name }, name), badges, nav, h("span", "grow"), figures),
    tabs.find(({ path }) => path === tab)?.render(log, signal) ?? empty("There is no such page"),
  ];
}

// The search of all logs.
import { call } from "../api.js";
import { fill, h, latest, reserved } from "../dom.js";
import { reference } from "../explorer/identity.js";
import { queryForm, selection } from "../explorer/query.js";
import { cells, fitColumns } from "../explorer/record.js";
import { rowParams } from "../explorer/window.js";
import { number, plural } from "../format.js";
import { current, href, setParams } from "../route.js";
import { badge, card, empty, link, load, notice, table } from "../ui.js";

/** @param {API.Search} found @param {import("../route.js").Params} query */
function results({ count, searched, failed, warned, warnings, logs, problems, records }, query) {
  logs.sort((a, b) => b.count - a.count);
  problems.sort((a, b) => Number(!a.error) - Number(!b.error));
  const logLink = (/** @type {API.Found} */ log) => link(log.name, ["logs", log.name], query);
  const detail = (/** @type {API.Found} */ log) => h("div", "wrap", log.error ?? log.warnings?.join(" · "));
  const trouble = [failed && `${plural(failed, "log")} not searched`, warned && `${plural(warned, "log")} with warnings`];
  const more = failed + warned > problems.length && h("p", {}, "Only the first are listed. Search fewer logs to see the others.");
  const details = [h("summary", {}, trouble.filter(Boolean).join(", ")), table(problems, { Log: logLink, Problem: detail })];
  const untimed = (/** @type {API.Found} */ log) => !!log.untimed && badge(`${number(log.untimed)} without a time`, "warn");
  const width = Math.min(Math.max(...records.map((entry) => entry.log.length)), 32);
  const rows = records.map(({ log, ...entry }) => {
    const url = href(["logs", log], { ...query, at: reference(entry), record: reference(entry) });
    const name = h("span", { title: log }, log.length > width ? `…${log.slice(1 - width)}` : log.padEnd(width));
    return h("a", { class: "row", href: url, "data-level": entry.level }, name, cells(entry, { summarized: entry.nested }));
  });
  const list = h("div", "rows", rows);
  fitColumns(list, records);
  const total = `${plural(count, "matching record")} in ${number(logs.length)} of ${plural(searched, "log")}`;
  return [
    warnings.map((text) => notice(text, "warn")),
    problems.length > 0 && notice(h("details", "grow", details, more), failed ? "bad" : "warn"),
    card(total, null, table(logs, { Log: logLink, "": untimed, ">Matches": (log) => number(log.count) })),
    count > 0 && card(`Newest ${plural(records.length, "record")}`, null, list),
  ];
}

/** @param {AbortSignal} signal */
export function searchPage(signal) {
  const [newSearch, content] = [latest(signal), h("div", "page search")];
  const names = h("input", { "aria-label": "Logs", placeholder: "All logs, or app*", spellcheck: "false" });
  const form = queryForm((changes) => {
    setParams({ ...changes, logs: names.value.trim() || "*" }, "push"); // With logs, even an empty query is in the URL.
    update();
  });
  form.element.prepend(h("div", "box", names));

  function update() {
    const [signal, { path, params }] = [newSearch(), current()];
    if (path[0] !== "search") return;
    const { logs = "", ...query } = params;
    form.show(query);
    names.value = logs === "*" ? "" : logs;
    if (!Object.keys(params).length) return fill(content, empty("Search all logs", "Enter a filter or text, and press Run."));
    const blame = (/** @type {unknown} */ error) => (form.blame(error) ? null : Promise.reject(error));
    const options = { params: { ...selection(query), logs, ...rowParams(), truncate: 1000 }, signal };
    load(content, signal, () => call(["search"], options).then((found) => results(found, query), blame), "Searching…");
  }
  addEventListener("hashchange", update, { signal });
  addEventListener("keyup", (event) => event.key === "/" && !reserved(event) && form.focus(), { signal });
  update();
  return [form.element, content];
}

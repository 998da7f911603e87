// The search of all logs.
import { call } from "../api.js";
import { fill, h, latest, reserved } from "../dom.js";
import { hitList } from "../explorer/hits.js";
import { queryForm, selection } from "../explorer/query.js";
import { rowParams } from "../explorer/window.js";
import { number, plural } from "../format.js";
import { current, setParams } from "../route.js";
import { badge, card, empty, load, logLink, notice, table } from "../ui.js";

/** @typedef {{opened: string, top: number}} Departure the link that the user has followed, and its place on the screen */

/** The answer to the latest search. Back shows it again, because a new search may have newer records in its place. */
let latestSearch = { hash: "", found: /** @type {API.Search | undefined} */ (undefined) };

/** @param {API.Search} found @param {import("../explorer/query.js").View} query @param {AbortSignal} signal */
function results(found, query, signal) {
  const { count, searched, failed, warned, warnings, logs, problems, records } = found;
  logs.sort((a, b) => b.count - a.count);
  problems.sort((a, b) => Number(!a.error) - Number(!b.error));
  const name = (/** @type {API.Found} */ log) => logLink(log.name, query);
  const detail = (/** @type {API.Found} */ log) => h("div", "wrap", log.error ?? log.warnings?.join(" · "));
  const trouble = [failed && `${plural(failed, "log")} not searched`, warned && `${plural(warned, "log")} with warnings`];
  const more = failed + warned > problems.length && h("p", {}, "Only the first are listed. Search fewer logs to see the others.");
  const details = [h("summary", {}, trouble.filter(Boolean).join(", ")), table(problems, { Log: name, Problem: detail })];
  const untimed = (/** @type {API.Found} */ log) => !!log.untimed && badge(`${number(log.untimed)} without a time`, "warn");
  const unmarked = h("div", "stack");
  const list = hitList(found, query, signal, (why) => fill(unmarked, notice(why, "warn")));
  const total = `${plural(count, "matching record")} in ${number(logs.length)} of ${plural(searched, "log")}`;
  return [
    warnings.map((text) => notice(text, "warn")),
    unmarked,
    problems.length > 0 && notice(h("details", "grow", details, more), failed ? "bad" : "warn"),
    card(total, null, table(logs, { Log: name, "": untimed, ">Matches": (log) => number(log.count) })),
    count > 0 && card(`Newest ${plural(records.length, "record")}`, null, list),
  ];
}

/** @param {AbortSignal} signal */
export function searchPage(signal) {
  const [newSearch, content] = [latest(signal), h("div", "page search")];
  const names = h("input", { "aria-label": "Logs", placeholder: "All logs, or app*", spellcheck: "false" });
  const form = queryForm((changes) => {
    setParams({ ...changes, logs: names.value.trim() || "*" }, "push"); // With logs, even an empty query is in the URL.
    history.replaceState(null, ""); // Run searches again, even if the query is the same.
    update();
  });
  form.element.prepend(h("div", "box", names));

  async function update() {
    const [signal, { path, params }] = [newSearch(), current()];
    if (path[0] !== "search") return;
    const { logs = "", ...query } = params;
    form.show(query);
    names.value = logs === "*" ? "" : logs;
    if (!Object.keys(params).length) return fill(content, empty("Search all logs", "Enter a filter or text, and press Run."));
    const blame = (/** @type {unknown} */ error) => (form.blame(error) ? null : Promise.reject(error));
    const { hash } = location;
    /** @type {Departure | null} */
    const departure = history.state;
    const search = async () => {
      if (departure && latestSearch.hash === hash && latestSearch.found) return latestSearch.found;
      /** @type {API.Search} */
      const found = await call(["search"], { params: { ...selection(query), logs, ...rowParams() }, signal });
      latestSearch = { hash, found };
      return found;
    };
    await load(content, signal, () => search().then((found) => results(found, query, signal), blame), "Searching…");
    if (departure && !signal.aborted) returnTo(departure);
  }

  /** @param {Departure} departure */
  async function returnTo({ opened, top }) {
    await new Promise(requestAnimationFrame); // The caller may not have added the elements to the page yet.
    const link = [...content.querySelectorAll("a")].find(({ href }) => href === opened);
    if (!link) return;
    content.closest(".view")?.scrollBy(0, link.getBoundingClientRect().top - top);
    link.ariaCurrent = "true";
    link.focus();
  }

  content.addEventListener("click", ({ target }) => {
    const link = target instanceof Element && target.closest("a");
    if (link) history.replaceState({ opened: link.href, top: link.getBoundingClientRect().top }, "");
  });
  addEventListener("hashchange", update, { signal });
  addEventListener("keyup", (event) => event.key === "/" && !reserved(event) && form.focus(), { signal });
  update();
  return [form.element, content];
}

// Components that several pages share.
import { delay, events } from "./api.js";
import { fill, h, latest, patch } from "./dom.js";
import { href } from "./route.js";

/** @typedef {import("./dom.js").Child} Child */

/** @param {Child} label @param {() => unknown} onclick @param {import("./dom.js").Attributes} [attributes] */
export const button = (label, onclick, attributes) => h("button", { type: "button", onclick, ...attributes }, label);

/** A button that shows a symbol. @param {string} symbol @param {string} name @param {() => unknown} onclick */
export const iconButton = (symbol, name, onclick) => button(symbol, onclick, { class: "icon", title: name, "aria-label": name });

/** @param {Child} label @param {string[]} path @param {import("./route.js").Params} [params] */
export const link = (label, path, params) => h("a", { href: href(path, params) }, label);

/** Returns a link to a log. If its name is too long, the end of the path stays in sight. @param {string} name @param {import("./route.js").Params} [params] */
export const logLink = (name, params) => h("a", { class: "path-end", href: href(["logs", name], params), title: name }, name);

/** @param {Child} label @param {"" | "good" | "warn" | "bad"} [tone] */
export const badge = (label, tone = "") => h("span", `badge ${tone}`, label);

/** @param {Child} text @param {"" | "good" | "warn" | "bad"} [tone] */
export const notice = (text, tone = "") => h("div", { class: `notice ${tone}`, role: tone === "bad" ? "alert" : "status" }, text);

/** Returns the notices of a response that affect its result. @param {API.Notes} notes */
export const resultNotices = ({ notices = [] }) => notices.filter((n) => n.affects_result).map((n) => notice(n.message, "warn"));

/** @param {string} title @param {Child[]} advice */
export const empty = (title, ...advice) => h("div", "state", h("strong", {}, title), h("p", {}, advice));

export const loading = (text = "Loading…") => h("div", { class: "state loading", role: "status" }, text);

/** @param {unknown} error */
export const message = (error) => (error instanceof Error ? error.message : String(error));

/** @param {unknown} error @param {() => unknown} [retry] */
export const failure = (error, retry) => notice([h("span", {}, message(error)), retry && button("Retry", retry)], "bad");

/** @param {string} title @param {Child} actions @param {Child[]} content */
export const card = (title, actions, ...content) =>
  h("section", { class: "card", "aria-label": title }, h("header", {}, h("h2", {}, title), actions), content);

/** @param {Record<string, Child>} figures by label */
export const tiles = (figures) =>
  h(
    "dl",
    "tiles",
    Object.entries(figures).map(([label, value]) => h("div", {}, h("dt", {}, label), h("dd", {}, value))),
  );

/**
 * @template T
 * @param {T[]} rows
 * @param {Record<string, (row: T) => Child>} columns by heading; a heading that starts with ">" is aligned right
 * @param {Child} [none] replaces a table without rows
 */
export function table(rows, columns, none) {
  if (!rows.length) return none;
  const align = (/** @type {string} */ heading) => (heading[0] === ">" ? "right" : "");
  const head = Object.keys(columns).map((heading) => h("th", align(heading), heading.replace(">", "")));
  const cells = (/** @type {T} */ row) =>
    Object.entries(columns).map(([heading, cell]) =>
      h("td", { class: align(heading), "data-label": heading.replace(">", "") }, cell(row)),
    );
  const body = rows.map((row) => h("tr", {}, cells(row)));
  return h("div", { class: "table", tabindex: 0 }, h("table", {}, h("thead", {}, h("tr", {}, head)), h("tbody", {}, body)));
}

/**
 * Fills an element with the result of some work, or with its error.
 * @param {HTMLElement} element @param {AbortSignal} signal @param {() => Promise<Child>} render @param {string} [text] shown meanwhile
 */
export async function load(element, signal, render, text) {
  fill(element, loading(text));
  const content = await render().catch((error) => failure(error, () => load(element, signal, render, text)));
  if (!signal.aborted) fill(element, content);
}

/**
 * Returns an element that is rendered again at intervals and after each change. If that fails, it keeps the old content.
 * @param {AbortSignal} signal @param {(signal: AbortSignal) => Promise<Child>} render
 * @param {{interval?: number, trigger?: EventTarget}} [options] milliseconds, and another source of "change" events
 */
export function polled(signal, render, { interval = 2000, trigger } = {}) {
  const problem = h("div", "stack");
  const content = h("div", "stack", loading());
  const restart = latest(signal);
  const run = async () => {
    for (const signal = restart(); !signal.aborted; await delay(interval, signal)) {
      try {
        const children = await render(signal);
        if (signal.aborted) return;
        patch(content, children);
        fill(problem);
      } catch (error) {
        if (signal.aborted) return;
        content.querySelector(".loading")?.remove();
        patch(problem, failure(error, run));
      }
      if (document.hidden) return;
    }
  };
  for (const source of [events, trigger]) source?.addEventListener("change", run, { signal });
  document.addEventListener("visibilitychange", run, { signal });
  run();
  return h("div", "stack", problem, content);
}

/** Shows the outcome of some work for a few seconds. @param {Promise<unknown> | string} work @param {string} [done] */
export async function toast(work, done) {
  const note = await Promise.resolve(work).then(
    (text) => notice(done ?? String(text), "good"),
    (error) => failure(error),
  );
  document.querySelector(".toast")?.remove();
  const element = document.body.appendChild(h("div", "toast", note));
  setTimeout(() => element.remove(), 6000);
}

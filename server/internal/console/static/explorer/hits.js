// The rows of a search of all logs. They are drawn as in the list of each record's own log, and keep their match in sight.
import { h } from "../dom.js";
import { href } from "../route.js";
import { needSummaries } from "./columns.js";
import { highlight } from "./highlight.js";
import { reference } from "./identity.js";
import { cells, fitColumns, showSummary } from "./record.js";

const maxNameWidth = 32; // Characters.

/** Reports whether a highlighted match lies within the part of an element that is not cut off. @param {Element} content */
function showsMatch(content) {
  const box = content.getBoundingClientRect();
  const marks = [...content.querySelectorAll("mark")].flatMap((mark) => mark.getClientRects()[0] ?? []);
  return marks.some(({ right, bottom }) => right <= box.right && bottom <= box.bottom);
}

/**
 * @param {API.Search} found @param {import("./query.js").View} view
 * @param {AbortSignal} signal @param {(why: string) => void} onfail matches cannot be highlighted
 */
export function hitList({ records, filter }, view, signal, onfail) {
  const list = h("div", "rows hits");
  const logs = [...new Set(records.map(({ log }) => log))];
  const summarized = new Set(logs.filter((name) => needSummaries(records.filter(({ log }) => log === name))));
  const rows = records.map((hit) => {
    const url = href(["logs", hit.log], { ...view, at: reference(hit), record: reference(hit) });
    const name = h("span", { class: "path-end", title: hit.log }, hit.log);
    const content = cells(hit, { summarized: summarized.has(hit.log) });
    return h("a", { class: "row", href: url, "data-level": hit.level }, name, content);
  });

  /** The rows that were given their summary. @type {Set<HTMLElement>} */
  const revealed = new Set();
  /** Replaces the fields of a row by its summary if they hide the match. The server takes a summary from around the match. */
  function revealMatches() {
    const hiding = records.flatMap(({ summary }, i) => {
      const content = rows[i].querySelector(".content");
      if (!summary || !content || revealed.has(rows[i])) return [];
      if (rows[i].querySelector(".level mark") || showsMatch(content)) return [];
      revealed.add(rows[i]);
      return [{ content, summary }];
    });
    for (const { content, summary } of hiding) {
      const badges = [...content.querySelectorAll(".badge")];
      content.parentElement?.replaceWith(h("span", "cells", h("span", "content", badges, showSummary(summary))));
    }
  }

  highlight(list, view, () => filter?.words ?? [], signal, { fail: onfail, marked: revealMatches });
  list.append(...rows); // Only what is added later is highlighted.
  fitColumns(list, records);
  list.style.setProperty("--name-width", `${Math.min(Math.max(0, ...logs.map((name) => name.length)), maxNameWidth)}ch`);
  return list;
}

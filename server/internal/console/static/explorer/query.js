// The form that selects records, and its translation to parameters of the API.
import { APIError } from "../api.js";
import { fill, h } from "../dom.js";
import { zone, zones } from "../format.js";
import { button, notice } from "../ui.js";
import { completion } from "./complete.js";

/** @typedef {Record<string, string | undefined>} View the parameters of the URL */

export const levels = ["trace", "debug", "info", "notice", "warn", "error", "fatal"];

/** The parameters of a view that select records, all unset. */
export const noQuery = { where: "", grep: "", regex: "", match_case: "", level: "", since: "", until: "", related: "" };

/** @param {string} filter */
const withoutStrings = (filter) => filter.replace(/"(\\.|[^"\\])*"/g, "");

/** Reports whether a view selects only some records. @param {View} view */
export const hasQuery = (view) => Object.keys(noQuery).some((name) => view[name]);

/** Reports whether a view has a time that depends on the zone. @param {View} view */
function hasZonelessTime({ since, until, where = "", at = "" }) {
  const times = [since, until, !/^(start|\d+)$|\d@\d/.test(at) && at, /(?<![\w.])@[^-]/.exec(withoutStrings(where))?.[0]];
  return times.some((text) => text && !/^-\d|:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/.test(text));
}

/** Reports whether a view has a time without a date, such as -5m, whose meaning changes as time passes. @param {View} view */
export const hasRelativeTime = ({ since, until, where = "" }) =>
  [since, until].some((text) => text && !/^\d{4}/.test(text)) || /(?<![\w.])@(?!\d{4})/.test(withoutStrings(where));

/** Returns the zone in which a view's times are read: that of the URL's author if it matters, or else ours. @param {View} view */
const zoneOf = (view) => (hasZonelessTime(view) ? view.zone || "UTC" : zone);

/** Returns the zone as a parameter of the view, which is unset for UTC. @param {View} view */
export const zoneParam = (view) => zoneOf(view).replace(/^UTC$/, "");

/** @param {View} view */
export const selection = ({ where, grep, regex, match_case, level, since, until, related, at, zone }) => ({
  filter: where, // Unlike the parameter where, it may have words.
  level,
  since,
  until,
  ...zones,
  zone: zoneOf({ since, until, where, at, zone }),
  on_bad: "skip",
  on_mismatch: "warn", // The list marks such records instead of hiding them.
  ...(grep && { grep, fixed: !regex, ignore_case: !match_case }),
  ...(related && (where || level || grep) && { related }), // Without a condition, every record is a match.
});

/**
 * Adds a condition to a filter.
 * @param {string | undefined} where @param {string} path @param {string} json @param {boolean} include
 * @param {string} [expression] with which the filter ends, after any words and pairs; by default the whole filter
 */
export function narrow(where, path, json, include, expression = where ?? "") {
  // With [], != would mean that some element differs.
  const clause = include ? `${path} == ${json}` : path.includes("[]") ? `!(${path} == ${json})` : `${path} != ${json}`;
  if (!where || where === clause) return clause;
  const terms = where.slice(0, where.length - expression.length);
  return `${terms}${/\|\||\bor\b/.test(expression) ? `(${expression})` : expression} && ${clause}`;
}

/** @param {(changes: View) => void} onsubmit */
export function queryForm(onsubmit) {
  const paths = new Set(/** @type {string[]} */ ([])); // To complete.
  let shown = /** @type {View} */ ({});
  /** @type {() => void} */
  const submit = () => form.requestSubmit();
  /** @param {string} name @param {string} placeholder @param {string} [list] */
  const text = (name, placeholder, list) =>
    h("input", { "aria-label": name, placeholder, list, spellcheck: "false", autocomplete: "off", autocapitalize: "off" });
  /** @param {string} name */
  const flag = (name) => h("input", { type: "checkbox", "aria-label": name, onchange: submit });
  const options = levels.map((value) => h("option", { value }, `${value}+`));
  const inputs = {
    where: text("Filter", "timeout service=payments && .status >= 500"),
    grep: text("Search text", "Search text"),
    level: h("select", { "aria-label": "Level", onchange: submit }, h("option", { value: "" }, "All levels"), options),
    since: text("Since", "Since", "times"),
    until: text("Until", "Until", "times"),
  };
  const flags = { match_case: flag("Match case"), regex: flag("Regular expression") };
  const times = ["-5m", "-1h", "-24h", "-7d", "today", "yesterday"].map((value) => h("option", { value }));
  const problem = h("div", { id: "query-problem", "aria-live": "polite" });
  const form = h(
    "form",
    { class: "query", role: "search" },
    h("div", "box where", inputs.where, completion(inputs.where, paths), h("kbd", {}, "/")),
    h(
      "div",
      "box text",
      inputs.grep,
      h("label", { class: "flag", title: "Match case" }, flags.match_case, "Aa"),
      h("label", { class: "flag", title: "Regular expression" }, flags.regex, ".*"),
    ),
    inputs.level,
    h("div", "box times", inputs.since, "–", inputs.until, h("datalist", { id: "times" }, times)),
    h("button", "primary", "Run"),
    problem,
  );
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    const values = Object.entries(inputs).map(([name, input]) => [name, name === "grep" ? input.value : input.value.trim()]);
    const checked = Object.entries(flags).map(([name, box]) => [name, box.checked ? "1" : ""]);
    onsubmit({ ...Object.fromEntries([...values, ...checked]), zone: zoneParam(shown) });
  });

  return {
    element: form,
    focus: () => inputs.where.focus(),

    /** Adds fields to complete. Earlier ones stay, because a query without matches has none. @param {string[]} found */
    learn(found) {
      if (paths.size > 20000) paths.clear();
      for (const path of found) if (path !== ".") paths.add(path);
    },

    /** @param {View} view */
    show(view) {
      for (const [name, input] of Object.entries(inputs)) {
        input.value = view[name] ?? "";
        input.ariaInvalid = null;
      }
      for (const [name, box] of Object.entries(flags)) box.checked = Boolean(view[name]);
      shown = view;
      /** @param {string} text @param {string} label @param {View} changes */
      const offer = (text, label, changes) => notice([text, button(label, () => onsubmit(changes))]);
      const { related } = view;
      const relation = selection(view).related ? "Showing all records" : "Enter a filter or a search to see all records";
      fill(
        problem,
        related && offer(`${relation} that share ${related} with a match.`, "Show only the matches", { related: "" }),
        zoneOf(view) !== zone && offer(`The times of this query are in ${zoneOf(view)}.`, `Use ${zone}`, { zone }),
      );
    },

    /** Points at the part of the query that an error is about, and reports whether there is one. @param {unknown} error */
    blame(error) {
      if (!(error instanceof APIError)) return false;
      const blamed = error.parameter === "filter" ? "where" : error.parameter;
      const input = Object.entries(inputs).find(([name]) => name === blamed)?.[1];
      if (!input) return false;
      input.ariaInvalid = "true";
      input.setAttribute("aria-errormessage", problem.id);
      input.focus();
      let pointer;
      if (error.column && input === inputs.where) {
        const characters = [...input.value]; // The server counts code points, and the input counts UTF-16 units.
        const before = characters.slice(0, error.column - 1).join("");
        const [culprit = " ", ...after] = characters.slice(error.column - 1);
        inputs.where.setSelectionRange(before.length, before.length);
        pointer = h("code", "pointer", before, h("mark", {}, culprit), after.join(""));
      }
      const asText = () => onsubmit({ where: "", grep: input.value, regex: "" });
      fill(problem, notice([h("div", {}, pointer, error.message), pointer && button("Search for this text", asText)], "bad"));
      return true;
    },
  };
}

// The form that selects records, and its translation to parameters of the API.
import { APIError } from "../api.js";
import { fill, h } from "../dom.js";
import { notice } from "../ui.js";

/** @typedef {Record<string, string | undefined>} View the parameters of the URL */

export const levels = ["trace", "debug", "info", "notice", "warn", "error", "fatal"];

/** The parameters of a view that select records, all unset. */
export const noQuery = { where: "", grep: "", regex: "", match_case: "", level: "", since: "", until: "", scan: "" };

/** @param {View} view */
export const selection = ({ where, grep, regex, match_case, level, since, until, scan }) => ({
  where,
  level,
  since,
  until,
  scan,
  on_bad: "skip",
  ...(grep && { grep, fixed: !regex, ignore_case: !match_case }),
});

/** Adds a condition to a filter. @param {string | undefined} where @param {string} path @param {string} json @param {boolean} include */
export function narrow(where, path, json, include) {
  // With [], != would mean that some element differs.
  const clause = include ? `${path} == ${json}` : path.includes("[]") ? `!(${path} == ${json})` : `${path} != ${json}`;
  if (!where || where === clause) return clause;
  return `${/\|\||\bor\b/.test(where) ? `(${where})` : where} && ${clause}`;
}

/** @param {(changes: View) => void} onsubmit */
export function queryForm(onsubmit) {
  /** @type {() => void} */
  const submit = () => form.requestSubmit();
  /** @param {string} name @param {string} placeholder @param {string} [list] */
  const text = (name, placeholder, list) =>
    h("input", { "aria-label": name, placeholder, list, spellcheck: "false", autocomplete: "off", autocapitalize: "off" });
  /** @param {string} name */
  const flag = (name) => h("input", { type: "checkbox", "aria-label": name, onchange: submit });
  const options = levels.map((value) => h("option", { value }, `${value}+`));
  const inputs = {
    where: text("Filter", '.status >= 500 && .user.name == "Ana"'),
    grep: text("Search text", "Search text"),
    level: h("select", { "aria-label": "Level", onchange: submit }, h("option", { value: "" }, "All levels"), options),
    since: text("Since", "Since", "times"),
    until: text("Until", "Until", "times"),
  };
  const flags = { match_case: flag("Match case"), regex: flag("Regular expression") };
  const times = ["-5m", "-1h", "-24h", "-7d", "today", "yesterday"].map((value) => h("option", { value }));
  const problem = h("div", { id: "query-problem" });
  const form = h(
    "form",
    { class: "query", role: "search" },
    h("div", "box where", inputs.where, h("kbd", {}, "/")),
    h(
      "div",
      "box",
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
    onsubmit(Object.fromEntries([...values, ...Object.entries(flags).map(([name, box]) => [name, box.checked ? "1" : ""])]));
  });

  return {
    element: form,
    focus: () => inputs.where.focus(),

    /** @param {View} view */
    show(view) {
      for (const [name, input] of Object.entries(inputs)) {
        input.value = view[name] ?? "";
        input.ariaInvalid = null;
      }
      for (const [name, box] of Object.entries(flags)) box.checked = Boolean(view[name]);
      fill(problem);
    },

    /** Points at the part of the query that an error is about, and reports whether there is one. @param {unknown} error */
    blame(error) {
      if (!(error instanceof APIError)) return false;
      const input = Object.entries(inputs).find(([name]) => name === error.parameter)?.[1];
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
      fill(problem, notice(h("div", {}, pointer, error.message), "bad"));
      return true;
    },
  };
}

// The fields of the matching records, and the most frequent values of each.
import { APIError, request } from "../api.js";
import { fill, h, visible } from "../dom.js";
import { compact, number, plural } from "../format.js";
import { elements, member, parse } from "../json.js";
import { button, empty, load, notice } from "../ui.js";
import { fieldActions, filterButton, showValue } from "./record.js";

const topValues = 8;
const maxFields = 300;

/** @typedef {import("../json.js").Value} Value */
/** @typedef {{values: {value: Value, count: number}[], total: number, note: string, warnings?: string[]}} Ranking */

/** @typedef {import("./record.js").OnField & {found: (paths: string[]) => void}} Handlers */
/** @param {API.Log} log @param {AbortSignal} signal @param {import("./record.js").OnFilter} onfilter @param {Handlers} on */
export function fieldsPanel(log, signal, onfilter, on) {
  /** Whether the user has opened or closed a field, which outlasts the query. @type {Map<string, boolean>} */
  const opened = new Map();
  const body = h("div", "body");
  const search = h("input", { type: "search", placeholder: "Find a field", "aria-label": "Find a field" });
  let list = () => {};
  search.addEventListener("input", () => list(), { signal });

  /** @param {string} path @param {Ranking} ranking */
  const showRanking = (path, { values, total, note, warnings = [] }) => [
    values.map(({ value, count }) => {
      const include = button(
        [showValue(value, 100), count > 0 && h("span", "muted", count < 1e5 ? number(count) : compact(count))],
        () => onfilter(path, value.text, true),
        {
          class: "share",
          title: `Include ${path} ${value.text.slice(0, 200)}`,
        },
      );
      include.style.setProperty("--share", `${(100 * count) / total}%`);
      return h("div", "ranked", include, filterButton(path, value.text, onfilter, false));
    }),
    note && h("p", "muted", note),
    warnings.map((warning) => notice(warning, "warn")),
  ];

  /** @param {import("../route.js").Params} query @param {AbortSignal} signal */
  async function render(query, signal) {
    /** @param {string} route @param {import("../route.js").Params} [params] */
    const get = async (route, params) =>
      (await request(["logs", log.name, route], { params: { ...query, ...params }, signal })).text();

    /** @param {string} path @returns {Promise<Ranking>} */
    const count = async (path) => {
      await visible(signal);
      const text = await get("count", { by: path, top: topValues });
      /** @type {API.Notes & {count: number, omitted?: number}} */
      const { count, omitted, warnings } = JSON.parse(text);
      const values = elements(parse(text), "groups").map((group) => ({
        value: group.members[0].value,
        count: Number(member(group, "count")?.text),
      }));
      return { values, total: count, note: omitted ? plural(omitted, "other value") : "", warnings };
    };
    // Counts run one at a time, to leave some of the browser's six connections to the list.
    /** @type {Promise<unknown>} */
    let queue = Promise.resolve();

    const text = await get("fields");
    /** @type {{records: number, fields: API.Field[]}} */
    const { records, fields } = JSON.parse(text);
    const exact = elements(parse(text), "fields");
    on.found(fields.map(({ path }) => path));
    let suggested = 0;
    const items = fields.flatMap(({ path, types, coverage, distinct }, i) => {
      if (!distinct || (types.object && path !== ".")) return [];
      const rank = async () => {
        if (!path.includes("[]")) {
          const result = queue.then(() => count(path));
          queue = result.catch(() => {});
          try {
            return showRanking(path, await result);
          } catch (error) {
            if (!(error instanceof APIError && error.message.includes("use fewer fields"))) throw error;
          }
        }
        // The elements of an array, and values that are too many to count, come from the description of the field.
        const counted = elements(exact[i], "counts").map(({ members: [value, count] }) => ({
          value: value.value,
          count: Number(count.value.text),
        }));
        const values = counted.length ? counted : elements(exact[i], "examples").map((value) => ({ value, count: 0 }));
        const note = `${counted.length ? "In" : "Examples from"} the last ${plural(records, "record")}`;
        return showRanking(path, { values, total: Number(member(exact[i], "values")?.text), note });
      };
      const values = h("div", "values");
      const open = opened.get(path) ?? (coverage > 0.9 && distinct > 1 && distinct <= topValues && suggested++ < 2);
      const title = `${path}: ${Object.keys(types).join(", ")}`;
      const heading = h("summary", { title }, h("span", "path", path), h("span", "muted", `${Math.ceil(coverage * 100)}%`));
      const item = h("details", { open }, heading, values, h("p", "actions", fieldActions(path, on)));
      heading.addEventListener("click", () => opened.set(path, !item.open));
      item.addEventListener("toggle", () => item.open && !values.firstChild && load(values, signal, rank));
      return [{ path: path.toLowerCase(), item }];
    });
    if (!items.length) return empty("No fields");

    const shown = h("div");
    list = () => {
      const found = items.filter(({ path }) => path.includes(search.value.toLowerCase())).map(({ item }) => item);
      const note = found.length > maxFields ? `${maxFields} of ${number(found.length)} fields` : plural(found.length, "field");
      fill(shown, found.slice(0, maxFields), h("p", "muted", `${note} in the last ${plural(records, "record")}`));
    };
    list();
    return shown;
  }

  return {
    element: h("aside", { class: "fields", "aria-label": "Fields" }, search, body),
    /** @param {import("../route.js").Params} query @param {AbortSignal} signal */
    load: (query, signal) => load(body, signal, () => render(query, signal)),
    clear: () => fill(body),
  };
}

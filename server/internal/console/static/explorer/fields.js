// The fields of the matching records. An open field shows its most frequent values.
import { request } from "../api.js";
import { fill, h, patch, visible } from "../dom.js";
import { number, plural } from "../format.js";
import { elements, parse } from "../json.js";
import { empty, failure, loading } from "../ui.js";
import { countValues, describedValues, showRanking, topValues } from "./ranking.js";
import { fieldActions } from "./record.js";

const maxFields = 300;
const maxSuggested = 2; // The fields that are open at first.

/** @typedef {import("./record.js").OnField & {found: (paths: string[]) => void}} Handlers */
/** @typedef {API.Field & {exact: import("../json.js").Value, records: number}} Field as described by the last records */

/** @param {API.Field} field */
const isTelling = ({ coverage, distinct }) => coverage > 0.9 && distinct > 1 && distinct <= topValues;

/** @param {API.Log} log @param {import("../route.js").Params} query @param {AbortSignal} signal */
async function describeFields(log, query, signal) {
  const text = await (await request(["logs", log.name, "fields"], { params: query, signal })).text();
  /** @type {{records: number, fields: API.Field[]}} */
  const { records, fields } = JSON.parse(text);
  const exact = elements(parse(text), "fields");
  return { records, fields: fields.map((field, i) => ({ ...field, exact: exact[i], records })) };
}

/** @param {API.Log} log @param {AbortSignal} signal @param {import("./record.js").OnFilter} onfilter @param {Handlers} on */
export function fieldsPanel(log, signal, onfilter, on) {
  /** Whether the user has opened or closed a field, which outlasts the query. @type {Map<string, boolean>} */
  const opened = new Map();
  /** The fields of the current query, by path. A refresh keeps their elements. @type {Map<string, ReturnType<typeof fieldItem>>} */
  let items = new Map();
  let described = 0; // Records.
  const [state, list, footer] = [h("div"), h("div"), h("p", "muted")];
  const search = h("input", { type: "search", placeholder: "Find a field", "aria-label": "Find a field" });
  search.addEventListener("input", showItems, { signal });

  function showItems() {
    const found = [...items].filter(([path]) => path.toLowerCase().includes(search.value.toLowerCase()));
    const wanted = found.slice(0, maxFields).map(([, item]) => item.element);
    const unchanged = wanted.length === list.children.length && wanted.every((element, i) => element === list.children[i]);
    if (!unchanged) fill(list, wanted); // This takes the focus away.
    const note = found.length > maxFields ? `${maxFields} of ${number(found.length)} fields` : plural(found.length, "field");
    fill(footer, items.size > 0 && `${note} in the last ${plural(described, "record")}`);
  }

  /** @param {Field} field @param {boolean} open @param {(field: Field) => Promise<import("./ranking.js").Ranking>} rank */
  function fieldItem(field, open, rank) {
    const { path } = field;
    const [heading, values] = [h("summary"), h("div", "values")];
    const element = h("details", { open }, heading, values, h("p", "actions", fieldActions(path, on)));

    /** Reports whether the values are up to date. */
    async function showValues() {
      if (!element.open) {
        fill(values); // They are counted when the field is opened.
        return true;
      }
      if (!values.firstChild) fill(values, loading());
      try {
        patch(values, showRanking(path, await rank(field), onfilter));
        return true;
      } catch (error) {
        patch(values, failure(error, showValues));
        return false;
      }
    }
    heading.addEventListener("click", () => opened.set(path, !element.open));
    element.addEventListener("toggle", () => element.open && !values.firstChild && showValues());

    /** @param {Field} latest */
    function update(latest) {
      field = latest;
      heading.title = `${path}: ${Object.keys(field.types).join(", ")}`;
      patch(heading, h("span", "path path-end", path), h("span", "muted", `${Math.ceil(field.coverage * 100)}%`));
      return showValues();
    }
    return { element, update };
  }

  /** @param {import("../dom.js").Child} [content] */
  function clear(content) {
    items = new Map();
    showItems();
    fill(state, content);
  }

  /**
   * Returns a function that loads the fields of a query or brings them up to date, and reports whether it has succeeded.
   * @param {import("../route.js").Params} query @param {AbortSignal} signal
   * @param {() => string} before returns the cursor before which values are counted
   */
  function start(query, signal, before) {
    // Counts run one at a time, to leave some of the browser's six connections to the list.
    /** @type {Promise<unknown>} */
    let queue = Promise.resolve();
    /** @param {Field} field */
    async function rank({ path, exact, records }) {
      const counted = queue
        .then(() => visible(signal))
        .then(() => countValues(log, { ...query, before: before() }, path, signal));
      queue = counted.catch(() => {}); // The caller reports it.
      return (await counted) ?? describedValues(exact, records);
    }

    let suggested = 0;
    /** @param {Field} field */
    const newItem = (field) => fieldItem(field, opened.get(field.path) ?? (isTelling(field) && suggested++ < maxSuggested), rank);

    return async function load() {
      try {
        const { records, fields } = await describeFields(log, query, signal);
        signal.throwIfAborted();
        on.found(fields.map(({ path }) => path));
        const ranked = fields.filter(({ path, types, distinct }) => distinct && (!types.object || path === "."));
        items = new Map(ranked.map((field) => [field.path, items.get(field.path) ?? newItem(field)]));
        described = records;
        const updates = ranked.map((field) => items.get(field.path)?.update(field));
        showItems();
        fill(state, !items.size && empty("No fields"));
        return (await Promise.all(updates)).every(Boolean);
      } catch (error) {
        if (!signal.aborted) patch(state, failure(error, load));
        return false;
      }
    };
  }

  return {
    element: h("aside", { class: "fields", "aria-label": "Fields" }, search, h("div", "body", state, list, footer)),
    start,
    clear,
    wait: () => clear(loading()),
  };
}

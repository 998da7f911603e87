// One whole record, with the records around it in its partition.
import { download, page } from "../api.js";
import { copy } from "../clipboard.js";
import { fill, h, multiline } from "../dom.js";
import { bytes, plural, time, zone } from "../format.js";
import { leaves, parse, unquote } from "../json.js";
import { downloadProof } from "../pages/audit.js";
import { button, empty, notice, toast } from "../ui.js";
import { foldedText } from "./fold.js";
import { isNamed, isReplaced, reference, withoutChecksum } from "./identity.js";
import { cells, filterButton, fitColumns, levelLabel, mostlyNested, showValue, suspectText, valueActions } from "./record.js";
import { rowParams } from "./window.js";

const contextRecords = 5;
// A record can have millions of values, which would take the browser minutes to lay out.
const maxValues = 500;
const maxLaterMatches = 50; // The values with a match that are shown beyond the first maxValues.
/** The characters of a value that stands beside its path. A longer one gets the width of the panel. */
const maxBeside = 40;

const gone = () => empty("The log does not have this record", "It may have been trimmed, or the log was rotated or replaced.");

/**
 * @typedef {object} Field
 * @property {string} path
 * @property {import("../json.js").Value} value
 * @property {boolean} [matches] the search matches the path or the value
 * @property {number[]} [match] the start and end of the first match in the value
 */

/** @param {Field} field @param {import("./record.js").OnFilter} onfilter @param {import("./record.js").OnField} on */
function fieldRow({ path, value, matches, match }, onfilter, on) {
  // The filter goes into a URL, whose length is limited.
  const filters = value.text.length < 1000 && [true, false].map((include) => filterButton(path, value.text, onfilter, include));
  const text = unquote(value.text);
  const long = text.length > maxBeside || text.includes("\n");
  const shown = long
    ? foldedText(text, match, (part) => h("span", `value ${value.type}`, multiline(part)))
    : showValue(value, maxBeside);
  const row = [h("dt", {}, path), h("dd", {}, shown), h("dd", "actions", filters, valueActions(path, value.text, on))];
  return h("div", { class: long && "long", "data-matches": matches }, row);
}

/** @param {Field[]} fields @param {import("./record.js").OnFilter} onfilter @param {import("./record.js").OnField} on */
function fieldList(fields, onfilter, on) {
  if (!fields.length) return notice("This record cannot be shown as JSON.", "warn");
  const later = fields.filter(({ matches }, i) => matches && i >= maxValues).slice(0, maxLaterMatches);
  const rows = [...fields.slice(0, maxValues), ...later].map((field) => fieldRow(field, onfilter, on));
  const also = later.length ? `, and ${plural(later.length, "later value")} with a match` : "";
  const cut = rows.length < fields.length && notice(`Only the first ${maxValues} values are shown${also}.`);
  return [h("dl", "leaves", rows), cut];
}

/**
 * Returns the fields and the stored line of a record. They are drawn at once, and again around the matches of a search
 * when those have been found.
 * @param {API.Entry} entry @param {Parameters<typeof recordDetail>[3]} on
 */
function contents(entry, on) {
  const root = parse(entry.data);
  /** @type {Field[]} */
  const fields = root ? Array.from(leaves(root), ([path, value]) => ({ path, value })) : [];
  const [list, line] = [h("div", "stack"), h("div")];
  /** @param {number[]} [match] in the stored line */
  const draw = (match) => {
    fill(list, fieldList(fields, on.filter, on));
    fill(
      line,
      foldedText(entry.data, match, (part) => h("pre", {}, part)),
    );
  };
  draw();

  /** @param {import("./highlight.js").Find} find */
  async function showMatches(find) {
    const [inLine, ...found] = await find([entry.data, ...fields.flatMap(({ path, value }) => [path, unquote(value.text)])]);
    for (const [i, field] of fields.entries()) {
      [field.match] = found[2 * i + 1];
      field.matches = Boolean(field.match ?? found[2 * i][0]);
    }
    if (!inLine.length && !fields.some(({ matches }) => matches)) return;
    draw(inLine[0]);
    await new Promise(requestAnimationFrame); // The caller may not have added the elements to the page yet.
    (list.querySelector("[data-matches]") ?? line).scrollIntoView({ block: "nearest" });
  }
  if (on.find) showMatches(on.find);
  return { list, line };
}

/**
 * @param {API.Log} log @param {string} id or reference @param {AbortSignal} signal
 * @param {{filter: import("./record.js").OnFilter, open: (id: string) => void, reveal: (id: string) => void,
 *   find?: import("./highlight.js").Find} & import("./record.js").OnField} on
 * @param {string} queryZone the zone in which the list reads a time without one
 */
export async function recordDetail(log, id, signal, on, queryZone) {
  if (log.files && (await isReplaced(log.name, id, signal))) return gone();
  const one = { offset: withoutChecksum(id), limit: 1, on_bad: "fail", zone: queryZone };
  const [entry] = (await page(log.name, one, signal)).records;
  // A range is clamped to the log, so the server answers with a later record if this one was trimmed.
  if (!entry || !isNamed(entry, id)) return gone();
  const around = `${entry.id.replace(/\d+$/, "")}${Math.max(entry.offset - contextRecords, 0)}:${entry.offset + contextRecords + 1}`;
  const { records } = await page(log.name, { offset: around, zone: queryZone, ...rowParams() }, signal);
  if (!records.some((other) => isNamed(other, reference(entry)))) return gone();
  const context = h(
    "div",
    "rows context",
    records.map((other) =>
      button(cells(other, { summarized: mostlyNested(records) }), () => on.open(reference(other)), {
        class: "row",
        "data-level": other.level,
        "aria-current": other.id === entry.id && "true",
      }),
    ),
  );
  fitColumns(context, records);

  const save = async () => {
    if (await isReplaced(log.name, reference(entry), signal)) throw new Error("The log no longer has this record. Use Copy.");
    const params = { offset: entry.id, limit: 1, on_mismatch: "warn" };
    await download(["logs", log.name, "records"], { params }, `${log.name}-${entry.id}.json`);
  };
  const { list, line } = contents(entry, on);
  // The server replaces each invalid byte with U+FFFD, which takes three.
  const altered = new TextEncoder().encode(entry.data).length !== entry.size;
  return [
    h(
      "p",
      "facts",
      entry.level && levelLabel(entry.level),
      entry.time && h("span", {}, `${time(entry.time, true)} ${zone}`),
      bytes(entry.size),
    ),
    h(
      "div",
      "actions",
      button("Copy", () =>
        toast(copy(entry.data), altered ? "Copied the record, with invalid UTF-8 replaced." : "Copied the record."),
      ),
      button("Download", () => toast(save(), "Downloaded the record.")),
      log.audit && button("Download proof", () => downloadProof(log, entry.id)),
      button("Show without filters", () => on.reveal(reference(entry))),
    ),
    entry.suspect && notice(`${suspectText} Run jlq verify on the log for details and a remedy.`, "bad"),
    h("h3", {}, "Fields"),
    list,
    h("h3", {}, "Stored line"),
    altered && notice("Invalid UTF-8 is shown and copied as \ufffd. Download the record for the exact bytes.", "warn"),
    line,
    h("h3", {}, "Context"),
    context,
  ];
}

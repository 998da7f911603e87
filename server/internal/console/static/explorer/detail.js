// One whole record, with the records around it in its partition.
import { download, page } from "../api.js";
import { h } from "../dom.js";
import { bytes, number, time, zone } from "../format.js";
import { leaves, parse } from "../json.js";
import { downloadProof } from "../pages/audit.js";
import { button, empty, notice, toast } from "../ui.js";
import { isNamed, isReplaced, reference, withoutChecksum } from "./identity.js";
import { cells, filterButton, fitColumns, levelLabel, showValue, suspectText, valueActions } from "./record.js";
import { rowBytes } from "./window.js";

const contextRecords = 5;
// A record can have 16 MiB, which would take the browser minutes to lay out.
const maxValues = 500;
const maxCharacters = 20000;

const gone = () => empty("The log does not have this record", "It may have been trimmed, or the log was rotated or replaced.");

/** @param {API.Entry} entry @param {import("./record.js").OnFilter} onfilter @param {import("./record.js").OnField} on */
function fieldList(entry, onfilter, on) {
  const root = parse(entry.data);
  if (!root) return notice("This record cannot be shown as JSON.", "warn");
  const rows = [];
  for (const [path, value] of leaves(root)) {
    if (rows.length === maxValues) return [h("dl", "leaves", rows), notice(`Only the first ${maxValues} values are shown.`)];
    // The filter goes into a URL, whose length is limited.
    const filters = value.text.length < 1000 && [true, false].map((include) => filterButton(path, value.text, onfilter, include));
    const actions = [filters, valueActions(path, value.text, on)];
    const shown = showValue(value, maxCharacters);
    if (value.text.length > 100) shown.tabIndex = 0; // A long value scrolls, which a keyboard can only do with the focus.
    rows.push(h("div", {}, h("dt", {}, path), h("dd", {}, shown), h("dd", "actions", actions)));
  }
  return h("dl", "leaves", rows);
}

/**
 * @param {API.Log} log @param {string} id or reference @param {AbortSignal} signal
 * @param {{filter: import("./record.js").OnFilter, open: (id: string) => void, reveal: (id: string) => void}
 *   & import("./record.js").OnField} on
 */
export async function recordDetail(log, id, signal, on) {
  if (log.files && (await isReplaced(log.name, id, signal))) return gone();
  const [entry] = (await page(log.name, { offset: withoutChecksum(id), limit: 1, on_bad: "fail" }, signal)).records;
  // A range is clamped to the log, so the server answers with a later record if this one was trimmed.
  if (!entry || !isNamed(entry, id)) return gone();
  const around = `${entry.id.replace(/\d+$/, "")}${Math.max(entry.offset - contextRecords, 0)}:${entry.offset + contextRecords + 1}`;
  const { records } = await page(log.name, { offset: around, truncate: rowBytes }, signal);
  if (!records.some((other) => isNamed(other, reference(entry)))) return gone();
  const context = h(
    "div",
    "rows context",
    records.map((other) =>
      button(cells(other), () => on.open(reference(other)), {
        class: "row",
        "data-level": other.level,
        "aria-current": other.id === entry.id && "true",
      }),
    ),
  );
  fitColumns(context, records);

  const copy = async () => navigator.clipboard.writeText(entry.data);
  const save = async () => {
    if (await isReplaced(log.name, reference(entry), signal)) throw new Error("The log no longer has this record. Use Copy.");
    await download(["logs", log.name, "records"], { params: { offset: entry.id, limit: 1 } }, `${log.name}-${entry.id}.json`);
  };
  const cut = entry.data.length > maxCharacters;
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
      button("Copy", () => toast(copy(), altered ? "Copied the record, with invalid UTF-8 replaced." : "Copied the record.")),
      button("Download", () => toast(save(), "Downloaded the record.")),
      log.audit && button("Download proof", () => downloadProof(log, entry.id)),
      button("Show without filters", () => on.reveal(reference(entry))),
    ),
    entry.suspect && notice(`${suspectText} Run jlq verify on the log for details and a remedy.`, "bad"),
    h("h3", {}, "Fields"),
    fieldList(entry, on.filter, on),
    h("h3", {}, "Stored line"),
    altered && notice("Invalid UTF-8 is shown and copied as \ufffd. Download the record for the exact bytes.", "warn"),
    h("pre", { tabindex: 0 }, entry.data.slice(0, maxCharacters)),
    cut && notice(`Only the first ${number(maxCharacters)} characters are shown. Copy or download the record for the rest.`),
    h("h3", {}, "Context"),
    context,
  ];
}

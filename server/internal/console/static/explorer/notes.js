// The warnings above the list. Each is shown once, and only while its cause lasts.
import { h, patch } from "../dom.js";
import { plural } from "../format.js";

/** @typedef {"highlight" | "columns" | "rotation"} Topic of a warning of the console itself */

const maxOfKind = 10; // Each code has its own limit, so that many invalid lines cannot hide a checksum mismatch.

/** Names the cause of a notice. Requests word one cause differently, and give it their own numbers and examples. @param {API.Notice} notice */
function causeOf({ code, records, message }) {
  return records ? `${code} ${records.partition}@${records.from}` : `${code} ${message.split(";")[0].replace(/\b\d+\b/g, "")}`;
}

/** Reports whether a notice stays true when the log grows, and whichever part of it was read. @param {API.Notice} notice */
const isLasting = ({ code, records }) => Boolean(records) && code !== "line_unfinished";

/** Returns the first messages of one kind, and one about the others. @param {API.Notice[]} notices */
function firstMessages(notices) {
  const single = notices.filter(({ omitted }) => !omitted).map(({ message }) => message);
  if (single.length > maxOfKind)
    return [...single.slice(0, maxOfKind), `More warnings of the kind ${notices[0].code} are not shown.`];
  return notices.map(({ message }) => message);
}

export function notesPanel() {
  const element = h("div", "notes");
  /** What the latest count of the whole range has found. @type {API.Notes} */
  let counted = {};
  /** What the pages of the list have found, by cause. @type {Map<string, API.Notice>} */
  const listed = new Map();
  let skippedInList = 0;
  /** @type {Map<Topic, string>} */
  const own = new Map();

  function draw() {
    const causes = new Map(listed);
    for (const notice of counted.notices ?? []) causes.set(causeOf(notice), notice);
    const notices = [...causes.values()];
    const codes = [...new Set(notices.map(({ code }) => code))];
    // Requests overlap to an unknown degree, so the largest count is a lower bound.
    const skipped = Math.max(counted.skipped ?? 0, skippedInList);
    const lines = [
      ...own.values(),
      ...(skipped ? [`Skipped at least ${plural(skipped, "invalid or damaged record")}.`] : []),
      ...codes.flatMap((code) => firstMessages(notices.filter((notice) => notice.code === code))),
    ];
    const items = lines.map((line) => h("p", {}, line));
    patch(element, items.length > 0 && h("div", { class: "notice warn", role: "status", tabindex: 0 }, items));
  }

  /** Forgets what belongs to the records that were listed so far. */
  function clearList() {
    listed.clear();
    skippedInList = 0;
    own.delete("columns");
    own.delete("rotation");
    draw();
  }

  return {
    element,
    clearList,

    clear() {
      counted = {};
      own.clear();
      clearList();
    },

    /** @param {API.Notes} notes */
    setCounted(notes) {
      counted = notes;
      draw();
    },

    /**
     * Adds the findings of a page. A later page has read too little to speak for the list, as in "no record has the field".
     * @param {API.Notes} notes @param {boolean} first
     */
    addPage({ skipped = 0, notices = [] }, first) {
      skippedInList = Math.max(skippedInList, skipped);
      for (const notice of notices) {
        const room = [...listed.values()].filter(({ code }) => code === notice.code).length <= maxOfKind;
        if (room && (first || isLasting(notice))) listed.set(causeOf(notice), notice);
      }
      draw();
    },

    /** Forgets what new records may have made untrue. The next count repeats what still holds. */
    outdate() {
      for (const [cause, notice] of listed) if (!isLasting(notice)) listed.delete(cause);
      draw();
    },

    /** Shows a warning of the console itself, or removes it. @param {Topic} topic @param {string} [message] */
    warn(topic, message) {
      if (message) own.set(topic, message);
      else own.delete(topic);
      draw();
    },
  };
}

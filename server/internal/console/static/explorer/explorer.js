// Connects the parts of the explorer. The URL is the only state they share: a part changes it, and update() applies it.
import { delay, page } from "../api.js";
import { fill, h, latest, patch, reserved } from "../dom.js";
import { plural, time, zone } from "../format.js";
import { current, setParams } from "../route.js";
import { badge, button, empty, failure, iconButton, load, notice } from "../ui.js";
import { recordDetail } from "./detail.js";
import { exportRecords } from "./export.js";
import { fieldsPanel } from "./fields.js";
import { trackFigures } from "./figures.js";
import { highlight } from "./highlight.js";
import { histogram } from "./histogram.js";
import { isDiverged, isReplaced, reference, withoutChecksum } from "./identity.js";
import { RecordList } from "./list.js";
import { notesPanel } from "./notes.js";
import { patterns } from "./patterns.js";
import { distance, hiddenRecord, idAt, locate, measure, parseCursor } from "./position.js";
import { hasQuery, hasRelativeTime, narrow, noQuery, queryForm, selection, zoneParam } from "./query.js";
import { follow } from "./tail.js";
import { RecordWindow, rowParams } from "./window.js";

/** @typedef {import("./query.js").View} View */
/** @typedef {{range: import("./position.js").Extent, figures: ReturnType<typeof trackFigures>}} Measured */

const sampleSize = 50; // The last records of a log, which decide whether the results of a query get summaries.

/** The parameters that replace the records in their stored order, all unset. */
const inOrder = { sort: "", patterns: "" };

/** @param {API.Log} log @param {AbortSignal} signal */
export function explorer(log, signal) {
  const path = JSON.stringify(current().path);
  /** What is on the screen. Besides the query and the layout, it has "at" (the top of the list), "record" and "live". @type {View} */
  let view = {};
  /** The current query, once its range is measured. @type {Promise<Measured>} */
  let measured;
  /** @type {RecordWindow | undefined} */
  let records;
  const [newQuery, newPosition, newTail, newRecord, newSave] = Array.from({ length: 5 }, () => latest(signal));

  /** @param {View} changes @param {"query" | "position"} [reload] what to load even if it has not changed */
  function go(changes, reload) {
    setParams(view, "replace"); // Includes a position that save() has not stored yet.
    setParams(changes, "push");
    update(reload);
  }

  /** Records in the URL what is already on the screen. Browsers limit how often that may happen. @param {View} changes */
  async function save(changes) {
    Object.assign(view, changes);
    const signal = newSave();
    await delay(200, signal);
    if (!signal.aborted) setParams(view, "replace");
  }

  /** @param {View} changes */
  const search = (changes) => go({ ...changes, at: "", ...(changes.until && { live: "" }) }, "query");
  /** How the server has read the current filter, once it has answered. @type {API.FilterParts | undefined} */
  let parts;
  /** Reports that the server has answered. */
  let onparts = () => {};
  /** Finds the matches of the current query in the texts of an open record. @type {import("./highlight.js").Find | undefined} */
  let find;
  /** @type {import("./record.js").OnFilter} */
  const filter = (path, json, include) => search({ where: narrow(view.where, path, json, include, parts?.expression) });
  const choosePattern = (/** @type {string} */ json) =>
    search({ where: narrow(view.where, "pattern()", json, true, parts?.expression), patterns: "" });
  /** @param {string} at @param {View} [also] */
  const jump = (at, also) =>
    go({ ...inOrder, at: at === "end" ? "" : at, live: "", record: "", zone: zoneParam(view), ...also }, "position");
  const toggleLive = () => (view.live ? pause() : go({ ...inOrder, live: "1", at: "", until: "", record: "", related: "" }));
  const toggleWrap = () => go({ wrap: view.wrap ? "" : "1" });
  const togglePatterns = () => go({ patterns: view.patterns ? "" : "1" });
  /** @type {import("./record.js").OnField} */
  const onField = {
    column: (path) => go({ columns: [...new Set([...list.wanted, path])].join(","), patterns: "" }),
    related: (related) => search({ related }),
    same: (path, json) => search({ ...noQuery, ...inOrder, where: narrow("", path, json, true) }),
  };

  const notes = notesPanel();

  /** Takes what the server says about the query along with some records. @param {API.Notes} answer @param {boolean} first of this list */
  function addNotes(answer, first) {
    parts ??= answer.filter;
    if (parts) onparts();
    notes.addPage(answer, first);
  }

  /** When the list last started again. @type {number[]} */
  let restarts = [];

  /** Starts again, because the offsets on the screen now mean other records. */
  function replaced() {
    setParams({ ...view, at: "" }, "replace");
    restarts = [...restarts, Date.now()].filter((at) => at > Date.now() - 10_000);
    if (restarts.length > 5) {
      for (const abort of [newQuery, newPosition, newTail]) abort();
      const error = new Error(`The positions in ${log.name} keep changing. A program may still be writing to a rotated file.`);
      return list.replace(failure(error, () => update("query")));
    }
    update("query");
    const effect = log.files
      ? "Its record IDs have changed, so the list starts again."
      : "The list shows only its new records, so the last of the old ones may have been missed.";
    notes.warn("rotation", `${log.name} was rotated or replaced. ${effect}`);
  }

  const pastEnd = notice("No matching record is that late, so the list shows the end. A time without a date means today.");
  const unsort = button("Show in stored order", () => jump(""));
  const sorting = h("div", "sorting");
  const missed = h("div", "missed");

  const form = queryForm(search);
  const fields = fieldsPanel(log, signal, filter, { ...onField, found: form.learn });
  const chart = histogram(signal, { search, jump, filter });
  const list = new RecordList(signal, {
    select(entry, open) {
      if (view.live) pause();
      if (view.record) {
        save({ record: reference(entry) });
        showRecord();
      } else if (open) go({ record: reference(entry) });
    },
    async seek(fraction) {
      if (view.live) pause();
      const at = fraction === 0 ? "start" : fraction === 1 ? "" : idAt(log, (await measured).range, fraction);
      save({ at });
      if (!at && hasRelativeTime(view)) runQuery();
      showRecords(true);
    },
    scroll(entry) {
      if (entry && view.live) pause();
      save({ at: entry && reference(entry) });
    },
    change: go,
    warn: (message) => notes.warn("columns", message),
  });

  const place = h("input", {
    "aria-label": "Go to",
    placeholder: "Go to offset, ID or time",
    spellcheck: "false",
    autocomplete: "off",
  });
  const jumpForm = h("form", "box jump", place, h("kbd", {}, "g"));
  jumpForm.addEventListener("submit", (event) => {
    event.preventDefault();
    jump(place.value.trim());
    place.value = "";
    list.focus();
  });
  const liveState = h("span", { role: "status" });
  const liveButton = button("Live tail", toggleLive);
  const fieldsButton = button("Fields", () => fields.element.classList.toggle("open"), { class: "narrow" });
  const ends = [button("Start", () => jump("start")), button("End", () => jump(""))];
  const toggles = { patterns: button("Patterns", togglePatterns), wrap: button("Wrap", toggleWrap) };
  const tools = [Object.values(toggles), button("Export", exportList)];
  async function exportList() {
    const now = await measured.then(
      ({ range }) => range.now,
      () => undefined, // The export meets the same error, and reports it.
    );
    exportRecords(log, { ...selection(view), now }, view.sort);
  }
  // On a phone, the records come first, and this button shows the chart and the other controls.
  const unfold = button("Tools", toggleTools, { class: "phone", "aria-expanded": "false" });
  function toggleTools() {
    unfold.ariaExpanded = `${element.classList.toggle("unfolded")}`;
  }
  const secondary = h("span", "secondary", ends, tools);
  const toolbar = h("div", "toolbar", unfold, fieldsButton, jumpForm, secondary, h("span", "grow"), liveState, liveButton);

  const recordTitle = h("h2");
  const recordBody = h("div", "body");
  const closeRecord = () => {
    if (view.record) go({ record: "" });
    list.focus();
  };
  const recordHeader = h("header", {}, recordTitle, iconButton("×", "Close the record", closeRecord));
  const recordPanel = h("aside", { class: "detail", "aria-label": "Record" }, recordHeader, recordBody);

  function showRecord() {
    const signal = newRecord();
    const id = view.record;
    if (recordPanel.contains(document.activeElement)) list.focus(); // The focused element is about to go.
    recordPanel.hidden = !id;
    list.select(id);
    fill(recordTitle, `Record ${withoutChecksum(id)}`);
    /** @type {Parameters<typeof recordDetail>[3]} */
    const on = {
      ...onField,
      filter,
      find,
      open: (record) => go({ record }),
      reveal: (at) => jump(at, { ...noQuery, record: id }),
    };
    if (id) load(recordBody, signal, () => recordDetail(log, id, signal, on, selection(view).zone));
    else fill(recordBody);
  }

  function runQuery() {
    const signal = newQuery();
    const query = selection(view);
    form.show(view);
    notes.clear();
    chart.wait();
    fields.wait();
    parts = undefined;
    const fail = (/** @type {string} */ message) => notes.warn("highlight", message);
    const findNow = highlight(panes, view, () => parts?.words ?? [], signal, { fail });
    /** The words of a filter arrive with the first records. @type {Promise<void>} */
    const wordsKnown = new Promise((resolve) => {
      onparts = resolve;
      if (!view.where) resolve();
    });
    find = findNow && ((texts) => wordsKnown.then(() => findNow(texts)));
    measured = measure(log, query, signal).then((range) => {
      const shown = { chart, fields, notes, isLive: () => Boolean(view.live) };
      return { range, figures: trackFigures(log, { ...query, now: range.now }, range, signal, shown) };
    });
    measured.catch(() => {
      if (signal.aborted) return;
      // showRecords reports the error.
      chart.clear();
      fields.clear();
    });
  }

  /**
   * Brings the figures up to date with what no page of the list shows: a trim, and new records if the list is not in stored order.
   * @param {Measured} measured @param {AbortSignal} signal
   */
  async function checkEnds({ range, figures }, signal) {
    const start = parseCursor((await page(log.name, { limit: 0 }, signal)).start);
    if (distance(range.from, start) > 0) {
      range.from = start;
      figures.refresh();
    }
    if (view.sort || view.patterns) figures.advance(await page(log.name, { limit: 0, reverse: true }, signal));
  }

  /** @param {boolean} [roughly] the user has chosen a part of the log, and not a record */
  async function showRecords(roughly) {
    const signal = newPosition();
    const { at, live, sort } = view;
    const selected = selection(view);
    newTail();
    notes.clearList();
    showLive();
    pastEnd.remove();
    fill(sorting);
    fill(missed);
    list.wait();
    try {
      const { range, figures } = await measured;
      // All requests count relative times from one moment, so that the list and the figures have the same records.
      const query = { ...selected, now: range.now };
      if (!at || sort || view.patterns) await checkEnds({ range, figures }, signal);
      if (view.patterns) {
        const counted = { ...query, before: figures.before() };
        return list.replace(await patterns(log, counted, signal, choosePattern, (answer) => addNotes(answer, true)));
      }
      let pages = 0;
      /** @param {API.Page} result */
      const onpage = (result) => {
        if (figures.advance(result)) {
          notes.outdate();
          pastEnd.remove();
        }
        addNotes(result, pages++ === 0);
      };
      const loaded = new RecordWindow(log.name, { ...query, sort }, signal, onpage, replaced);
      // A position from before a rotation cannot be located in a set of files.
      if (at && !live && log.files && (await isReplaced(log.name, at, signal))) return replaced();
      const cursor = at && !live && !sort ? await locate(log, range, withoutChecksum(at), signal) : undefined;
      await loaded.open(cursor);
      await list.learnSummaries(() => lastRecords(signal));
      await page(log.name, { cursor: range.position, limit: 0 }, signal); // Fails if the log is no longer the measured one.
      if (at && !live && (await isReplaced(log.name, at, signal))) return replaced();
      const resumed = loaded.entries.find((entry) => sort && entry.id === withoutChecksum(at));
      const first = resumed ?? (sort || (at && !live) ? loaded.entries[0] : undefined);
      const cut = loaded.cut && ` Only the first ${plural(loaded.entries.length, "record")} are listed; Export saves all.`;
      if (sort) fill(sorting, notice([`Sorted by ${sort}.${cut || ""}`, unsort], cut ? "warn" : ""));
      while (!loaded.entries.length && loaded.moreBefore) await loaded.extend(true);
      const whole = !loaded.entries.length && (query.since || query.until) ? await measure(log, {}, signal) : undefined;
      if (cursor?.startsWith("@") && !first && loaded.entries.length) notes.element.after(pastEnd);
      if (cursor && !roughly) await explainMiss(query, withoutChecksum(at), loaded.entries, signal);
      records = loaded;
      list.show(loaded, range, signal, first);
      list.select(view.record);
      if (!loaded.entries.length) list.explain(nothing(whole?.times));
      if (view.live) await tail(loaded, query, onpage);
    } catch (error) {
      if (signal.aborted) return;
      if (isDiverged(error)) return replaced();
      if (view.live) pause();
      if (!form.blame(error)) return list.replace(failure(error, () => update("query")));
      // The other parts have the same complaint.
      newQuery();
      chart.clear();
      fields.clear();
      list.replace(empty("The query is not valid", "Correct it and run it again."));
    }
  }

  /** Loads the end of the log, whatever the query. @param {AbortSignal} signal */
  async function lastRecords(signal) {
    try {
      return (await page(log.name, { ...selection({}), reverse: true, limit: sampleSize, ...rowParams() }, signal)).records;
    } catch (error) {
      if (signal.aborted) throw error;
      return []; // These records only decide the layout, so a query of other records must not fail with them.
    }
  }

  /**
   * Says so if the query hides the record at a place.
   * @param {import("../route.js").Params} query @param {string} place @param {API.Entry[]} listed @param {AbortSignal} signal
   */
  async function explainMiss(query, place, listed, signal) {
    if (!hasQuery(view)) return;
    const entry = await hiddenRecord(log, query, place, signal);
    if (!entry || listed.some(({ id }) => id === entry.id)) return;
    const reveal = button("Show it without filters", () => jump(reference(entry), noQuery));
    fill(missed, notice([`The filter hides record ${place}.`, reveal], "warn"));
  }

  /** @param {number[]} [times] at the ends of the whole log, if the query has a time range */
  function nothing(times) {
    if (view.live) return empty("Waiting for records", "Matching records appear here as they are appended.");
    if (!hasQuery(view)) return empty("This log is empty", "Start the live tail to wait for records.");
    const clear = button("Clear the query", () => search(noQuery));
    if (!times?.length) return empty("No records match", clear);
    const span = `The log runs from ${time(Math.min(...times))} to ${time(Math.max(...times))} ${zone}.`;
    return empty("No records match", `${span} A time without a date means today.`, h("br"), clear);
  }

  /** @param {RecordWindow} loaded @param {import("../route.js").Params} query @param {(page: API.Page) => void} onpage */
  async function tail(loaded, query, onpage) {
    const signal = newTail();
    list.follow(signal);
    await follow(log.name, query, loaded, signal, {
      grown: () => list.showEnd(),
      page: onpage,
      connected: (up) => patch(liveState, up ? badge("live", "good") : badge("reconnecting", "warn")),
    });
  }

  /** Stops asking, so that a pause of any length costs nothing. Scrolling down then loads what came later. */
  function pause() {
    newTail();
    save({ live: "" });
    showLive();
    fill(liveState, badge("paused"));
    if (!records) return;
    records.moreAfter = true;
    if (!records.entries.length) list.explain(nothing());
  }

  function showLive() {
    fill(liveButton, view.live ? "Pause" : "Live tail");
    fill(liveState);
  }

  /** @param {"query" | "position"} [reload] */
  function update(reload) {
    if (JSON.stringify(current().path) !== path) return;
    newSave();
    const old = view;
    view = current().params;
    const changed = (/** @type {string[]} */ names) => names.some((name) => (old[name] || "") !== (view[name] || ""));
    if (view.sort || view.patterns || view.related) view.live = ""; // None of them can follow the log.
    const moved = Boolean(reload) || changed(["at", "live", "sort", "patterns"]);
    // The end of a range such as the last five minutes is the present one.
    const renewed = moved && !view.at && hasRelativeTime(view);
    const queried = reload === "query" || renewed || changed(Object.keys(noQuery)) || zoneParam(old) !== zoneParam(view);
    for (const [name, toggle] of Object.entries(toggles)) toggle.ariaPressed = `${Boolean(view[name])}`;
    if (queried) runQuery();
    if (queried || moved) showRecords();
    if (changed(["columns"])) notes.warn("columns");
    if (queried || changed(["columns", "wrap", "sort"])) list.arrange(view, queried);
    if (queried || changed(["record"])) showRecord();
  }

  /** @param {KeyboardEvent} event */
  function onkeydown(event) {
    if (event.key === "Escape" && !document.querySelector("dialog")) return reserved(event) ? list.focus() : closeRecord();
    const run = { "/": form.focus, g: () => place.focus(), l: toggleLive, w: toggleWrap, p: togglePatterns }[event.key];
    if (!run || reserved(event)) return;
    event.preventDefault();
    run();
  }

  addEventListener("hashchange", () => update(), { signal });
  addEventListener("keydown", onkeydown, { signal });
  const results = h("div", "results", chart.element, notes.element, sorting, missed, toolbar, list.element);
  const panes = h("div", "panes", results, recordPanel, fields.element);
  const element = h("div", "explorer", form.element, panes);
  update("query");
  requestAnimationFrame(() => document.activeElement === document.body && list.focus());
  return element;
}

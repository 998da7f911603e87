// Connects the parts of the explorer. The URL is the only state they share: a part changes it, and update() applies it.
import { delay, page } from "../api.js";
import { fill, h, latest, patch, reserved } from "../dom.js";
import { plural, time, zone } from "../format.js";
import { current, setParams } from "../route.js";
import { badge, button, empty, failure, iconButton, load, notice } from "../ui.js";
import { recordDetail } from "./detail.js";
import { exportRecords } from "./export.js";
import { fieldsPanel } from "./fields.js";
import { highlight } from "./highlight.js";
import { histogram } from "./histogram.js";
import { isDiverged, isReplaced, reference, withoutChecksum } from "./identity.js";
import { RecordList } from "./list.js";
import { patterns } from "./patterns.js";
import { hiddenRecord, idAt, locate, measure, parseCursor } from "./position.js";
import { hasQuery, narrow, noQuery, queryForm, selection, zoneParam } from "./query.js";
import { follow } from "./tail.js";
import { RecordWindow, rowParams } from "./window.js";

/** @typedef {import("./query.js").View} View */

const maxWarnings = 10;
const sampleSize = 50; // The last records of a log, which decide whether the results of a query get summaries.

/** The parameters that replace the records in their stored order, all unset. */
const inOrder = { sort: "", patterns: "" };

/** @param {API.Log} log @param {AbortSignal} signal */
export function explorer(log, signal) {
  const path = JSON.stringify(current().path);
  /** What is on the screen. Besides the query and the layout, it has "at" (the top of the list), "record" and "live". @type {View} */
  let view = {};
  /** @type {Promise<import("./position.js").Extent>} */
  let extent;
  /** Aborts when the query changes. @type {AbortSignal} */
  let querySignal;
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

  const notes = h("div", "notes");
  /** The messages of the current query, by their code. @type {Map<string, Set<string>>} */
  const warnings = new Map();
  let skipped = 0;
  /** @param {API.Notes} more */
  function addNotes(more) {
    parts ??= more.filter;
    if (parts) onparts();
    // Requests overlap to an unknown degree, so the largest count is a lower bound.
    skipped = Math.max(skipped, more.skipped ?? 0);
    // Each code has its own limit, so that many invalid lines cannot hide a checksum mismatch.
    for (const { code, message } of more.notices ?? []) {
      const shown = warnings.get(code) ?? new Set();
      if (!shown.has(message)) shown.add(shown.size < maxWarnings ? message : `More warnings of the kind ${code} are not shown.`);
      warnings.set(code, shown);
    }
    const messages = [...warnings.values()].flatMap((shown) => [...shown]);
    const lines = [...(skipped ? [`Skipped at least ${plural(skipped, "invalid or damaged record")}.`] : []), ...messages];
    const scan = button("check every record", () => go({ scan: "1" }));
    const items = lines.map((line) =>
      h(
        "p",
        {},
        line.split("pass scan=true").map((part, i) => [i > 0 && scan, part]),
      ),
    );
    patch(notes, items.length > 0 && h("div", { class: "notice warn", role: "status", tabindex: 0 }, items));
  }

  /** Shows a warning of the console itself. @param {string} message */
  const warn = (message) => addNotes({ notices: [{ code: "console", message, affects_result: false }] });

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
    warn(`${log.name} was rotated or replaced. ${effect}`);
  }

  const pastEnd = notice("No matching record is that late, so the list shows the end. A time without a date means today.");
  const unsort = button("Show in stored order", () => jump(""));
  const sorting = h("div", "sorting");
  const missed = h("div", "missed");

  const form = queryForm(search);
  const fields = fieldsPanel(log, signal, filter, { ...onField, found: form.learn });
  const chart = histogram(log, signal, { search, jump, filter, notes: addNotes });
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
      const at = fraction === 0 ? "start" : fraction === 1 ? "" : idAt(log, await extent, fraction);
      save({ at });
      showRecords(true);
    },
    scroll(entry) {
      if (entry && view.live) pause();
      save({ at: entry && reference(entry) });
    },
    change: go,
    warn,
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
  const tools = [Object.values(toggles), button("Export", () => exportRecords(log, selection(view), view.sort))];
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
    if (id) load(recordBody, signal, () => recordDetail(log, id, signal, on));
    else fill(recordBody);
  }

  function runQuery() {
    const signal = newQuery();
    querySignal = signal;
    const query = selection(view);
    form.show(view);
    warnings.clear();
    skipped = 0;
    parts = undefined;
    addNotes({});
    const findNow = highlight(panes, view, () => parts?.words ?? [], signal, warn);
    /** The words of a filter arrive with the first records. @type {Promise<void>} */
    const wordsKnown = new Promise((resolve) => {
      onparts = resolve;
      if (!view.where) resolve();
    });
    find = findNow && ((texts) => wordsKnown.then(() => findNow(texts)));
    extent = measure(log, query, signal);
    extent.then(
      (extent) => Promise.all([chart.load(query, extent, signal), fields.load(query, signal)]),
      () => {}, // showRecords reports it.
    );
  }

  /** @param {boolean} [roughly] the user has chosen a part of the log, and not a record */
  async function showRecords(roughly) {
    const signal = newPosition();
    const { at, live, sort } = view;
    const query = selection(view);
    newTail();
    showLive();
    pastEnd.remove();
    fill(sorting);
    fill(missed);
    list.wait();
    try {
      const range = await extent;
      if (view.patterns) return list.replace(await patterns(log, query, signal, choosePattern, addNotes));
      const loaded = new RecordWindow(log.name, { ...query, sort }, signal, addNotes, replaced);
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
      if (cursor?.startsWith("@") && !first && loaded.entries.length) notes.after(pastEnd);
      if (cursor && !roughly) await explainMiss(withoutChecksum(at), loaded.entries, signal);
      records = loaded;
      if (!at && !sort) range.to = parseCursor(loaded.tail); // The log may have grown.
      list.show(loaded, range, signal, first);
      list.select(view.record);
      if (!loaded.entries.length) list.explain(nothing(whole?.times));
      if (view.live) await tail(loaded, query);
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

  /** Says so if the query hides the record at a place. @param {string} place @param {API.Entry[]} listed @param {AbortSignal} signal */
  async function explainMiss(place, listed, signal) {
    if (!hasQuery(view)) return;
    const entry = await hiddenRecord(log, selection(view), place, signal);
    if (!entry || listed.some(({ id }) => id === entry.id)) return;
    const reveal = button("Show it without filters", () => jump(reference(entry), noQuery));
    fill(missed, notice([`The filter hides record ${place}.`, reveal], "warn"));
  }

  /** @param {number[]} [times] at the ends of the whole log, if the query has a time range */
  function nothing(times) {
    if (view.live) return empty("Waiting for records", "Matching records appear here as they are appended.");
    if (!hasQuery(view)) return empty("This log is empty", "Start the live tail to wait for records.");
    const clear = button("Clear the query", () => search(noQuery));
    const span = times?.length ? `The log runs from ${time(Math.min(...times))} to ${time(Math.max(...times))} ${zone}. ` : "";
    return empty("No records match", times && [`${span}A time without a date means today.`, h("br")], clear);
  }

  /** @param {RecordWindow} loaded @param {import("../route.js").Params} query */
  async function tail(loaded, query) {
    const signal = newTail();
    let stale = false;
    const timer = setInterval(async () => {
      if (!stale || chart.resting() || document.hidden) return;
      stale = false;
      // If this fails, so does the tail, which reports it.
      const grown = await measure(log, selection(view), signal).catch(() => undefined);
      if (grown) chart.load(query, Object.assign(await extent, grown), querySignal);
    }, 3000);
    signal.addEventListener("abort", () => clearInterval(timer));
    await follow(log.name, query, loaded, signal, {
      grown() {
        stale = true;
        list.showEnd();
      },
      notes: addNotes,
      connected: (up) => patch(liveState, up ? badge("live", "good") : badge("reconnecting", "warn")),
    });
  }

  /** Stops asking, so that a pause of any length costs nothing. Scrolling down then loads what came later. */
  function pause() {
    newTail();
    save({ live: "" });
    showLive();
    fill(liveState, badge("paused"));
    if (records) records.moreAfter = true;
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
    const queried = reload === "query" || changed(Object.keys(noQuery)) || zoneParam(old) !== zoneParam(view);
    for (const [name, toggle] of Object.entries(toggles)) toggle.ariaPressed = `${Boolean(view[name])}`;
    if (queried) runQuery();
    if (queried || reload || changed(["at", "live", "sort", "patterns"])) showRecords();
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
  const results = h("div", "results", chart.element, notes, sorting, missed, toolbar, list.element);
  const panes = h("div", "panes", results, recordPanel, fields.element);
  const element = h("div", "explorer", form.element, panes);
  update("query");
  requestAnimationFrame(() => document.activeElement === document.body && list.focus());
  return element;
}

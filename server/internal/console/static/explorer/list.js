// The record list. No element can be as tall as a large log, so the list scrolls through a window of records that
// moves with it, and a slider takes the place of the scroll bar. Only the rows in sight are in the document.
import { fill, h, reserved } from "../dom.js";
import { failure, loading } from "../ui.js";
import { reference } from "./identity.js";
import { distance } from "./position.js";
import { cells, fitColumns } from "./record.js";

const rowHeight = 24; // The height of .row in the style sheet.
const margin = 60; // Rows from an end of the window at which the next page is loaded.
const liveInterval = 200; // Milliseconds. Replacing every row in every frame would leave no time to read the stream.

/** @typedef {import("./window.js").RecordWindow} RecordWindow */

/**
 * @typedef {object} Handlers
 * @property {(entry: API.Entry, open: boolean) => void} select
 * @property {(fraction: number) => void} seek
 * @property {(entry: API.Entry | undefined) => void} scroll the user has scrolled to an entry, or to the end
 */

export class RecordList {
  /** @type {{records: RecordWindow, extent: import("./position.js").Extent, signal: AbortSignal} | undefined} */
  #source;
  /** @type {Map<API.Entry, HTMLElement>} */
  #rows = new Map();
  /** @type {API.Entry | undefined} */
  #selected;
  #origin = 0;
  #scrollTop = 0;
  #extending = false;
  #dragging = false;
  /** Whether the last matching record was in sight when the list was last drawn. */
  #atEnd = false;
  #timer = 0;
  #on;
  #sheet = h("div", "sheet");
  #scroller = h("div", { class: "scroller rows", role: "listbox", tabindex: 0, "aria-label": "Records" }, this.#sheet);
  #slider = h("input", { type: "range", class: "slider", min: 0, max: 1, step: 0.001, "aria-label": "Position in the log" });
  #overlay = h("div", "overlay");
  element = h("div", "list", this.#scroller, this.#slider, this.#overlay);

  /** @param {AbortSignal} signal @param {Handlers} on */
  constructor(signal, on) {
    this.#on = on;
    this.#scroller.addEventListener("scroll", () => {
      // The list also scrolls itself. It records where to, so that only the user's scrolling is reported.
      if (this.#scroller.scrollTop === this.#scrollTop) return;
      this.#draw();
      this.#report();
    });
    this.#scroller.addEventListener("keydown", (event) => this.#key(event));
    this.#slider.addEventListener("input", () => on.seek(this.#slider.valueAsNumber));
    const ondrag = (/** @type {Event} */ event) => {
      if (this.#dragging) this.focus();
      this.#dragging = event.type === "pointerdown" && event.target === this.#slider;
    };
    for (const type of ["pointerdown", "pointerup", "pointercancel"]) addEventListener(type, ondrag, { signal });
    const observer = new ResizeObserver(() => this.#draw(this.#atEnd));
    observer.observe(this.#scroller);
    signal.addEventListener("abort", () => observer.disconnect());
  }

  focus() {
    this.#scroller.focus();
  }

  /** Keeps the old rows, dimmed, until the new ones arrive. */
  wait() {
    this.#source = undefined;
    this.#scroller.ariaBusy = "true";
    fill(this.#overlay, loading());
  }

  /** Shows something in place of the rows. @param {import("../dom.js").Child} content */
  replace(content) {
    this.#source = undefined;
    this.#scroller.ariaBusy = null;
    this.#slider.hidden = true;
    this.#sheet.style.height = "0";
    this.#rows.clear();
    fill(this.#sheet);
    fill(this.#overlay, content);
  }

  /**
   * @param {RecordWindow} records @param {import("./position.js").Extent} extent @param {AbortSignal} signal
   * @param {API.Entry | undefined} first the entry to select and put at the top; without one, the last is shown
   */
  show(records, extent, signal, first) {
    this.#source = { records, extent, signal };
    this.#selected = first ?? records.entries.at(-1);
    this.#extending = false;
    this.#origin = records.origin;
    this.#scroller.ariaBusy = null;
    this.#scroller.scrollTop = 0;
    fill(this.#overlay);
    this.#draw(!first);
  }

  /** Selects a record if it is in the window. @param {string | undefined} id or reference */
  select(id) {
    this.#selected = this.#source?.records.entries.find((entry) => entry.id === id || reference(entry) === id) ?? this.#selected;
    this.#draw();
  }

  /** Says why there are no rows, until some arrive. @param {import("../dom.js").Child} content */
  explain(content) {
    fill(this.#overlay, content);
  }

  /** Shows the end of the window soon, however often it has changed by then. */
  showEnd() {
    this.#timer ||= window.setTimeout(() => {
      this.#timer = 0;
      fill(this.#overlay);
      this.#draw(true);
    }, liveInterval);
  }

  /** The indexes of the first row in sight and of the row after the last whole one. */
  get #sight() {
    const { scrollTop, clientHeight } = this.#scroller;
    return [Math.round(scrollTop / rowHeight), Math.floor((scrollTop + clientHeight + 1) / rowHeight)];
  }

  #report() {
    // The user's scrolling overrides a pending move to the end.
    clearTimeout(this.#timer);
    this.#timer = 0;
    if (this.#source) this.#on.scroll(this.#atEnd ? undefined : this.#source.records.entries[this.#sight[0]]);
  }

  #draw(toEnd = false) {
    if (!this.#source) return;
    const { records, extent } = this.#source;
    const { entries } = records;
    const scroller = this.#scroller;
    const top = scroller.scrollTop + (this.#origin - records.origin) * rowHeight;
    this.#sheet.style.height = `${entries.length * rowHeight}px`;
    if (toEnd || this.#origin !== records.origin) scroller.scrollTop = toEnd ? scroller.scrollHeight : top;
    this.#origin = records.origin;
    this.#scrollTop = scroller.scrollTop;
    fitColumns(scroller, entries);

    const [first, end] = this.#sight;
    const start = Math.max(first - 10, 0);
    const wanted = entries.slice(start, end + 10);
    for (const [entry, row] of this.#rows) if (!wanted.includes(entry) && this.#rows.delete(entry)) row.remove();
    scroller.removeAttribute("aria-activedescendant");
    wanted.forEach((entry, i) => {
      const row = this.#rows.get(entry) ?? this.#sheet.insertBefore(this.#row(entry), this.#sheet.children[i] ?? null);
      row.style.top = `${(start + i) * rowHeight}px`;
      row.ariaSelected = `${entry === this.#selected}`;
      if (entry === this.#selected) scroller.setAttribute("aria-activedescendant", row.id);
    });

    this.#atEnd = end >= entries.length && !records.moreAfter;
    const above = first === 0 && !records.moreBefore ? 0 : distance(extent.from, records.cursorAt(first));
    const below = this.#atEnd ? 0 : distance(records.cursorAt(end), extent.to);
    this.#slider.hidden = this.#atEnd && above === 0;
    // A slider in use is left alone, because rounding to a record could undo each small step.
    if (!this.#dragging && !this.#slider.matches(":focus-visible")) this.#slider.valueAsNumber = above / (above + below || 1);

    if (records.moreAfter && entries.length - end < margin) this.#extend(false);
    else if (records.moreBefore && first < margin) this.#extend(true);
  }

  /** @param {API.Entry} entry */
  #row(entry) {
    const onclick = () => {
      if (!getSelection()?.isCollapsed) return; // The user is selecting text.
      this.#selected = entry;
      this.#draw();
      this.#on.select(entry, true);
    };
    const id = `record-${entry.partition}-${entry.offset}`;
    const row = h("div", { class: "row", role: "option", id, "data-level": entry.level, onclick }, cells(entry));
    this.#rows.set(entry, row);
    return row;
  }

  /** @param {boolean} reverse */
  async #extend(reverse) {
    if (this.#extending || !this.#source) return;
    const { records, signal } = this.#source;
    this.#extending = true;
    fill(this.#overlay, h("progress", { "aria-label": "Loading records" }));
    const resume = () => {
      this.#extending = false;
      fill(this.#overlay);
      this.#draw();
    };
    try {
      await records.extend(reverse);
      resume();
    } catch (error) {
      if (!signal.aborted) fill(this.#overlay, failure(error, resume));
    }
  }

  /** @param {KeyboardEvent} event */
  #key(event) {
    if (reserved(event)) return;
    const [first, end] = this.#sight;
    const screen = Math.floor(this.#scroller.clientHeight / rowHeight);
    const step = { ArrowDown: 1, j: 1, ArrowUp: -1, k: -1, PageDown: screen, PageUp: -screen, Enter: 0 }[event.key];
    if (event.key === "Home" || event.key === "End") this.#on.seek(event.key === "Home" ? 0 : 1);
    else if (step === undefined) return;
    event.preventDefault();
    const entries = this.#source?.records.entries;
    if (step === undefined || !entries?.length) return;

    // Without a selection in sight, a key starts at the edge of the screen.
    let index = this.#selected ? entries.indexOf(this.#selected) : -1;
    if (index >= Math.max(first - 1, 0) && index <= end) index += step;
    else index = (this.#atEnd ? Math.min(end, entries.length) - 1 : first) + (Math.abs(step) > 1 ? step : 0);
    index = Math.min(Math.max(index, 0), entries.length - 1);
    const entry = entries[index];
    this.#selected = entry;
    const { scrollTop, clientHeight } = this.#scroller;
    this.#scroller.scrollTop = Math.min(Math.max(scrollTop, (index + 1) * rowHeight - clientHeight), index * rowHeight);
    this.#draw();
    this.#report();
    this.#on.select(entry, event.key === "Enter");
  }
}

// The record list. No element can be as tall as a large log, so the list scrolls through a window of records that
// moves with it, and a slider takes the place of the scroll bar. Only the rows in sight are in the document.
import { fill, h, reserved } from "../dom.js";
import { failure, loading, message } from "../ui.js";
import { defaultColumns, headings, messageWidth, needSummaries, splitColumns } from "./columns.js";
import { reference } from "./identity.js";
import { distance } from "./position.js";
import { hasQuery } from "./query.js";
import { cells, fitColumns, maxText, mostlyNested } from "./record.js";

const rowHeight = 24; // The height of .row in the style sheet. A wrapped row can be taller.
const characterWidth = 7.25; // In pixels, of the font of .row.
const margin = 60; // Rows from an end of the window at which the next page is loaded.
const maxWidth = 80; // Of a column, in characters.

/** @typedef {import("./window.js").RecordWindow} RecordWindow */

/**
 * @typedef {object} Handlers
 * @property {(entry: API.Entry, open: boolean) => void} select
 * @property {(fraction: number) => void} seek
 * @property {(entry: API.Entry | undefined) => void} scroll the user has scrolled to an entry, or to the end
 * @property {(changes: import("./query.js").View) => void} change the user has sorted, or removed a column
 * @property {(message: string) => void} warn
 */

export class RecordList {
  /** @type {{records: RecordWindow, extent: import("./position.js").Extent, signal: AbortSignal} | undefined} */
  #source;
  /** @type {Map<API.Entry, HTMLElement>} */
  #rows = new Map();
  /** @type {API.Entry | undefined} */
  #selected;
  #origin = 0;
  /** The top of each row and the bottom of the last, when the list was last drawn. */
  #tops = [0];
  /** The heights of the wrapped rows that have been drawn. @type {WeakMap<API.Entry, number>} */
  #heights = new WeakMap();
  /** The widths of the columns in characters. They only grow, so that scrolling does not shake them. @type {number[]} */
  #widths = [];
  #view = /** @type {import("./query.js").View} */ ({});
  /** The candidates for the columns of a view that names none. @type {ReturnType<typeof defaultColumns> | undefined} */
  #defaults;
  /** The paths of the candidates that fit. @type {string[]} */
  #automatic = [];
  /** Whether the rows show summaries. Once they do, they keep them until the next query, so that scrolling does not shake them. */
  #summarized = false;
  /** Whether the log has summaries without a query, once that is known. A query keeps them. @type {boolean | undefined} */
  #logSummarized;
  /** The characters that automatic columns leave for the message. Like the widths, it only grows until the next query. */
  #messageWidth = 0;
  /** The scroll position and the height of the list when it was last drawn. */
  #drawn = { scrollTop: 0, clientHeight: 0 };
  /** Aborts when the live tail ends. @type {AbortSignal | undefined} */
  #tail;
  #extending = false;
  #loadingColumns = false;
  #dragging = false;
  /** Whether the last matching record was in sight when the list was last drawn. */
  #atEnd = false;
  #on;
  #sheet = h("div", "sheet");
  #scroller = h("div", { class: "scroller", role: "listbox", tabindex: 0, "aria-label": "Records" }, this.#sheet);
  #slider = h("input", { type: "range", class: "slider", min: 0, max: 1, step: 0.001, "aria-label": "Position in the log" });
  #overlay = h("div", "overlay");
  #head = h("div", "headings");
  #table = h("div", "rows", this.#head, this.#scroller);
  element = h("div", "list", this.#table, this.#slider, this.#overlay);

  /** @param {AbortSignal} signal @param {Handlers} on */
  constructor(signal, on) {
    this.#on = on;
    this.#scroller.addEventListener("scroll", () => this.#onscroll());
    this.#scroller.addEventListener("keydown", (event) => this.#key(event));
    this.#slider.addEventListener("input", () => this.#seek(this.#slider.valueAsNumber));
    const ondrag = (/** @type {Event} */ event) => {
      if (this.#dragging) this.focus();
      this.#dragging = event.type === "pointerdown" && event.target === this.#slider;
    };
    for (const type of ["pointerdown", "pointerup", "pointercancel"]) addEventListener(type, ondrag, { signal });
    const observer = new ResizeObserver(() => this.#draw(this.#atEnd || this.#following));
    observer.observe(this.#scroller);
    signal.addEventListener("abort", () => observer.disconnect());
  }

  focus() {
    this.#scroller.focus();
  }

  get columns() {
    return this.#view.columns ? splitColumns(this.#view.columns) : this.#automatic;
  }

  /** The columns that the list would show if it had room for all. */
  get wanted() {
    return this.#view.columns ? this.columns : (this.#defaults ?? []).map(({ path }) => path);
  }

  /** Applies a view's columns, wrap and sort. @param {import("./query.js").View} view @param {boolean} [queried] other records follow */
  arrange(view, queried) {
    this.#view = view;
    if (queried) {
      this.#defaults = undefined;
      this.#messageWidth = 0;
      this.#summarized = hasQuery(view) && Boolean(this.#logSummarized);
    } else {
      this.#reset();
    }
    this.#draw(this.#atEnd);
  }

  /**
   * Finds out whether the log has summaries, if the list has only shown the results of queries so far.
   * @param {() => Promise<API.Entry[]>} sample loads some records of the whole log
   */
  async learnSummaries(sample) {
    if (this.#logSummarized !== undefined || !hasQuery(this.#view)) return;
    const entries = await sample();
    this.#logSummarized = needSummaries(entries);
    this.#summarized ||= this.#logSummarized;
  }

  /** Draws the headings, and drops the rows and their measurements. */
  #reset() {
    const focused = this.#head.querySelector(":focus");
    fill(this.#head, h("div", "head", headings(this.columns, this.#view.sort, this.#on.change)));
    const key = CSS.escape(focused?.getAttribute("data-key") ?? "");
    if (focused) /** @type {HTMLElement} */ (this.#head.querySelector(`[data-key="${key}"]`) ?? this.#scroller).focus();
    this.#widths = [...this.#head.querySelectorAll(".cell")].map((cell) => cell.textContent.length + 2);
    this.#table.classList.toggle("wrapped", Boolean(this.#view.wrap));
    this.#table.classList.toggle("summarized", this.#summarized);
    this.#heights = new WeakMap();
    this.#rows.clear();
    fill(this.#sheet);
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
    this.#slider.hidden = this.#head.hidden = true;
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
    this.#tops = Array.from({ length: records.entries.length + 1 }, (_, i) => i * rowHeight);
    fill(this.#overlay);
    this.#reset();
    this.#draw(!first, first && records.entries.indexOf(first) * rowHeight);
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

  /** Keeps the end in sight until the signal aborts, which the user's scrolling must cause. @param {AbortSignal} signal */
  follow(signal) {
    this.#tail = signal;
  }

  get #following() {
    return this.#tail?.aborted === false;
  }

  /** Shows the records that the live tail has added. */
  showEnd() {
    fill(this.#overlay);
    this.#onscroll(); // The browser reports scrolling only with the next frame.
    this.#draw(this.#following);
  }

  /** Reports the user's scrolling. The list also scrolls itself, and the browser scrolls a list that has grown taller. */
  #onscroll() {
    const { scrollTop, scrollHeight, clientHeight } = this.#scroller;
    if (scrollTop === this.#drawn.scrollTop) return;
    const clamped = scrollTop < this.#drawn.scrollTop && scrollHeight - clientHeight - scrollTop <= 1;
    // A list that grows and shrinks again within a frame is left short of its end.
    const resized = clientHeight !== this.#drawn.clientHeight;
    if (clamped || (resized && this.#following)) return this.#draw(this.#atEnd || this.#following);
    this.#draw();
    this.#report();
  }

  /** Returns the index of the row at a height, or the number of rows below the last. @param {number} y */
  #rowAt(y) {
    return this.#tops.findLastIndex((top) => top <= Math.max(y, 0));
  }

  /** The indexes of the first row in sight and of the row after the last whole one. */
  get #sight() {
    const { scrollTop, clientHeight } = this.#scroller;
    return [this.#rowAt(scrollTop + rowHeight / 2), this.#rowAt(scrollTop + clientHeight + 1)];
  }

  /** @param {number} fraction of the log, or of a sorted result, which is loaded whole */
  #seek(fraction) {
    const records = this.#source?.records;
    if (!records?.sorted) return this.#on.seek(fraction);
    const index = Math.round(fraction * (records.entries.length - 1));
    this.#selected = records.entries[index];
    this.#draw(fraction === 1, this.#tops[index]);
    this.#report();
  }

  #report() {
    if (this.#source) this.#on.scroll(this.#atEnd ? undefined : this.#source.records.entries[this.#sight[0]]);
  }

  /** @param {number} [scrollTop] where to scroll to, in terms of the last drawing */
  #draw(toEnd = false, scrollTop = this.#scroller.scrollTop) {
    if (!this.#source) return;
    const { records, extent } = this.#source;
    const { entries } = records;
    const scroller = this.#scroller;
    this.#head.hidden = !entries.length;
    fitColumns(this.#table, entries);

    // The top row keeps its place on the screen, while the window moves and the rows above it get their heights.
    const old = this.#rowAt(scrollTop);
    const within = scrollTop - this.#tops[old];
    const anchor = toEnd ? entries.length : Math.min(Math.max(old + this.#origin - records.origin, 0), entries.length);
    this.#origin = records.origin;
    const screen = Math.ceil(scroller.clientHeight / rowHeight);
    const start = Math.max(Math.min(anchor, entries.length - screen) - 10, 0);
    const wanted = entries.slice(start, anchor + screen + 10);
    if (entries.length) this.#chooseColumns(entries, wanted);
    // A log of requests keeps its fields beside its automatic columns.
    if (!this.#summarized && !this.#defaults?.length && mostlyNested(entries)) {
      this.#summarized = true;
      this.#reset();
    }
    if (!hasQuery(this.#view)) this.#logSummarized = this.#summarized;
    for (const [entry, row] of this.#rows) if (!wanted.includes(entry) && this.#rows.delete(entry)) row.remove();
    const rows = wanted.map(
      (entry, i) => this.#rows.get(entry) ?? this.#sheet.insertBefore(this.#row(entry), this.#sheet.children[i] ?? null),
    );
    const rest =
      !this.#view.columns && this.#automatic.length && this.#messageWidth ? `min(${this.#messageWidth}ch, 100%)` : "20%";
    this.#table.style.setProperty("--columns", `${this.#widths.map((n) => `minmax(0, ${n}ch) `).join("")}minmax(${rest}, 1fr)`);
    if (this.#view.wrap) for (const [i, row] of rows.entries()) this.#heights.set(wanted[i], row.offsetHeight);
    const tops = [0];
    for (const [i, entry] of entries.entries()) tops.push(tops[i] + (this.#heights.get(entry) ?? rowHeight));
    this.#tops = tops;
    this.#sheet.style.height = `${tops.at(-1)}px`;
    const top = tops[anchor] + Math.min(within, (tops[anchor + 1] ?? Infinity) - tops[anchor] - 0.01);
    if (Math.abs(top - scroller.scrollTop) >= 0.5) scroller.scrollTop = top; // Needless scrolling would end an animation.
    this.#drawn = { scrollTop: scroller.scrollTop, clientHeight: scroller.clientHeight };
    scroller.removeAttribute("aria-activedescendant");
    rows.forEach((row, i) => {
      row.style.top = `${tops[start + i]}px`;
      row.ariaSelected = `${wanted[i] === this.#selected}`;
      if (wanted[i] === this.#selected) scroller.setAttribute("aria-activedescendant", row.id);
    });

    const [first, end] = this.#sight;
    this.#atEnd = end >= entries.length && !records.moreAfter;
    let above = first === 0 && !records.moreBefore ? 0 : distance(extent.from, records.cursorAt(first));
    let below = this.#atEnd ? 0 : distance(records.cursorAt(end), extent.to);
    if (records.sorted) [above, below] = [first, entries.length - end];
    this.#slider.hidden = this.#atEnd && above === 0;
    // A slider in use is left alone, because rounding to a record could undo each small step.
    if (!this.#dragging && !this.#slider.matches(":focus-visible")) this.#slider.valueAsNumber = above / (above + below || 1);

    if (records.moreAfter && entries.length - end < margin) this.#extend(false);
    else if (records.moreBefore && first < margin) this.#extend(true);
    this.#loadColumns(wanted);
  }

  /**
   * Keeps the automatic columns that leave room for the messages. Without messages, it keeps all.
   * @param {API.Entry[]} entries of the window @param {API.Entry[]} drawn those that get a row
   */
  #chooseColumns(entries, drawn) {
    this.#defaults ??= defaultColumns(entries);
    this.#messageWidth = Math.max(this.#messageWidth, messageWidth(drawn));
    const width = (this.#head.querySelector(".cells")?.clientWidth ?? 0) / characterWidth;
    const room = this.#view.wrap ? width : width - this.#messageWidth; // A wrapped message has a line of its own.
    const fitting = this.#defaults.filter(({ needs }) => !this.#messageWidth || needs <= room).map(({ path }) => path);
    if (fitting.join() === this.#automatic.join()) return;
    this.#automatic = fitting;
    this.#reset();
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
    const loaded = this.#source?.records.loadedCells.get(entry);
    const layout = this.#view.wrap ? { limit: maxText } : { summarized: this.#summarized };
    const content = cells(entry, { columns: this.columns, loaded, ...layout });
    const row = h("div", { class: "row", role: "option", id, "data-level": entry.level, onclick }, content);
    for (const [i, cell] of row.querySelectorAll(".cell").entries())
      this.#widths[i] = Math.min(Math.max(this.#widths[i], cell.textContent.length + 1), maxWidth);
    this.#rows.set(entry, row);
    return row;
  }

  /** Completes the columns of the truncated entries, and draws their rows again. @param {API.Entry[]} drawn those that have a row */
  async #loadColumns(drawn) {
    if (this.#loadingColumns || !this.#source) return;
    const { records, signal } = this.#source;
    const { columns } = this;
    const lacking = drawn.filter((entry) => records.lacksColumns(entry, columns));
    if (!lacking.length) return;
    this.#loadingColumns = true;
    try {
      await records.loadColumns(lacking, columns, (entry) => {
        this.#rows.get(entry)?.remove();
        this.#rows.delete(entry);
      });
    } catch (error) {
      if (!signal.aborted) this.#on.warn(`The columns of long records are incomplete: ${message(error)}`);
    }
    this.#loadingColumns = false;
    this.#draw(this.#atEnd);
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
    const screen = this.#view.wrap ? Math.max(end - first, 1) : Math.floor(this.#scroller.clientHeight / rowHeight);
    const step = { ArrowDown: 1, j: 1, ArrowUp: -1, k: -1, PageDown: screen, PageUp: -screen, Enter: 0 }[event.key];
    if (event.key === "Home" || event.key === "End") this.#seek(event.key === "Home" ? 0 : 1);
    else if (step === undefined) return;
    event.preventDefault();
    if (step === undefined || !this.#source?.records.entries.length) return;
    const { entries } = this.#source.records;

    // Without a selection in sight, a key starts at the edge of the screen.
    let index = this.#selected ? entries.indexOf(this.#selected) : -1;
    if (index >= Math.max(first - 1, 0) && index <= end) index += step;
    else index = (this.#atEnd ? Math.min(end, entries.length) - 1 : first) + (Math.abs(step) > 1 ? step : 0);
    index = Math.min(Math.max(index, 0), entries.length - 1);
    const entry = entries[index];
    this.#selected = entry;
    const { scrollTop, clientHeight } = this.#scroller;
    if (index + 1 < this.#tops.length)
      this.#draw(false, Math.min(Math.max(scrollTop, this.#tops[index + 1] - clientHeight), this.#tops[index]));
    else this.#draw(true);
    this.#report();
    this.#on.select(entry, event.key === "Enter");
  }
}

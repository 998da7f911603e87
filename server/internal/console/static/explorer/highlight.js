// Marks the matches of the text search, and the words of the filter. Unlike the server's regular expressions, the
// browser's can take exponential time, so a worker runs them.
import { h } from "../dom.js";

/**
 * Returns the start and end of the first matches in each text. It never settles if the search fails or is aborted.
 * @typedef {(texts: string[]) => Promise<number[][][]>} Find
 */

const patience = 15000; // Milliseconds for one batch of texts.
const searched = ".sheet .cells, .hits :is(.level, .cells), .leaves dt, .leaves .value, .detail pre";

// The content security policy accepts a script's URL only from a policy. This one can name no other script.
const url = new URL("matcher.js", import.meta.url).href;
const script =
  Object(globalThis)
    .trustedTypes?.createPolicy("matcher", { createScriptURL: () => url })
    .createScriptURL("") ?? url;

/** Compiles a search as the server reads it. @param {string} text @param {boolean} regex @param {boolean} matchCase */
function compile(text, regex, matchCase) {
  // The flag u refuses what the server would read differently, but also most escaped punctuation.
  const source = text.replace(regex ? /\\(\W)/gu : /(\W)/gu, (_, c) => `\\u{${c.codePointAt(0).toString(16)}}`);
  return new RegExp(source.replace(/^\(\?i\)/, ""), matchCase && !source.startsWith("(?i)") ? "gu" : "giu");
}

/**
 * Marks what is below an element and what is added later, until the signal aborts. It returns a function that finds the
 * same matches in other texts, or undefined if there is no search.
 * @param {HTMLElement} root @param {import("./query.js").View} view
 * @param {() => string[]} words of the filter, which arrive with the first records
 * @param {AbortSignal} signal @param {{fail: (why: string) => void, marked?: () => void}} on
 * @returns {Find | undefined}
 */
export function highlight(root, { where, grep, regex, match_case }, words, signal, on) {
  if (!grep && !where) return;
  /** @type {RegExp[]} */
  let search;
  try {
    search = grep ? [compile(grep, Boolean(regex), Boolean(match_case))] : [];
  } catch {
    on.fail("Matches are not highlighted, because the browser cannot read this regular expression.");
    return;
  }
  const worker = new Worker(script, { type: "module" });
  const done = new WeakSet(root.querySelectorAll(searched)); // These belong to the previous query.
  /** The requests that the worker has not answered, oldest first. @type {{resolve: (found: number[][][]) => void, timer: number}[]} */
  const pending = [];
  let marking = false;

  /** @type {Find} */
  const find = (texts) =>
    new Promise((resolve) => {
      if (signal.aborted) return;
      const patterns = [...search, ...words().map((word) => compile(word, false, false))];
      if (!patterns.length) return resolve(texts.map(() => []));
      worker.postMessage({ patterns, texts });
      const timer = window.setTimeout(() => {
        worker.terminate();
        on.fail("Matches are not highlighted, because the search takes the browser too long.");
      }, patience);
      pending.push({ resolve, timer });
    });
  worker.onmessage = (/** @type {MessageEvent<number[][][]>} */ { data }) => {
    const request = pending.shift();
    clearTimeout(request?.timer);
    request?.resolve(data);
  };

  async function mark() {
    if (marking || !(search.length || words().length)) return;
    /** @type {Text[]} */
    const batch = [];
    for (const element of root.querySelectorAll(searched)) {
      if (done.has(element)) continue;
      done.add(element);
      const walker = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
      while (walker.nextNode()) batch.push(/** @type {Text} */ (walker.currentNode));
    }
    if (!batch.length) return;
    marking = true;
    const found = await find(batch.map((text) => text.data));
    marking = false;
    for (const [i, text] of batch.entries()) {
      for (const [start, end] of found[i].reverse()) {
        text.splitText(end);
        const match = text.splitText(start);
        match.replaceWith(h("mark", "match", new Text(match.data)));
      }
    }
    on.marked?.();
    mark();
  }
  const observer = new MutationObserver(mark);
  observer.observe(root, { childList: true, subtree: true });
  signal.addEventListener("abort", () => {
    for (const { timer } of pending) clearTimeout(timer);
    observer.disconnect();
    worker.terminate();
  });
  return find;
}

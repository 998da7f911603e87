// Marks the matches of the text search, and the words of the filter. Unlike the server's regular expressions, the
// browser's can take exponential time, so a worker runs them.
import { h } from "../dom.js";

const patience = 15000; // Milliseconds for one batch of texts.
const searched = ".sheet .cells, .leaves dt, .leaves .value, .detail pre";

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
 * Marks what is below an element and what is added later, until the signal aborts.
 * @param {HTMLElement} root @param {import("./query.js").View} view
 * @param {() => string[]} words of the filter, which arrive with the first records
 * @param {AbortSignal} signal @param {(why: string) => void} onfail
 */
export function highlight(root, { where, grep, regex, match_case }, words, signal, onfail) {
  if (!grep && !where) return;
  /** @type {RegExp[]} */
  let search;
  try {
    search = grep ? [compile(grep, Boolean(regex), Boolean(match_case))] : [];
  } catch {
    return onfail("Matches are not highlighted, because the browser cannot read this regular expression.");
  }
  const worker = new Worker(script, { type: "module" });
  const done = new WeakSet(root.querySelectorAll(searched)); // These belong to the previous query.
  /** The texts that the worker has. @type {Text[]} */
  const batch = [];
  let timer = 0;

  function send() {
    const patterns = [...search, ...words().map((word) => compile(word, false, false))];
    if (batch.length || !patterns.length) return;
    for (const element of root.querySelectorAll(searched)) {
      if (done.has(element)) continue;
      done.add(element);
      const walker = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
      while (walker.nextNode()) batch.push(/** @type {Text} */ (walker.currentNode));
    }
    if (!batch.length) return;
    worker.postMessage({ patterns, texts: batch.map((text) => text.data) });
    timer = window.setTimeout(() => {
      worker.terminate();
      onfail("Matches are not highlighted, because the search takes the browser too long.");
    }, patience);
  }
  worker.onmessage = (/** @type {MessageEvent<number[][][]>} */ { data }) => {
    clearTimeout(timer);
    for (const [i, text] of batch.splice(0).entries()) {
      for (const [start, end] of data[i].reverse()) {
        text.splitText(end);
        const match = text.splitText(start);
        match.replaceWith(h("mark", "match", match.data));
      }
    }
    send();
  };
  const observer = new MutationObserver(send);
  observer.observe(root, { childList: true, subtree: true });
  signal.addEventListener("abort", () => {
    clearTimeout(timer);
    observer.disconnect();
    worker.terminate();
  });
}

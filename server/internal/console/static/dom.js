// Builds elements. Strings only ever become text nodes, so no data is parsed as markup.

/** @typedef {Node | string | false | null | undefined | Children} Child */
/** @typedef {{length: number, [index: number]: Child}} Children an array; JSDoc cannot name Child[] within Child */
/** @typedef {Record<string, string | number | boolean | undefined | ((event: never) => unknown)>} Attributes */

// Characters that are invisible or reorder the text around them. Joiners are left alone, because scripts and emoji need them.
const hidden = /([\p{Cc}\p{Cs}\p{Bidi_Control}\u200b\u2028\u2029\u2060\ufeff])/u;
const hiddenInLines = new RegExp(`(?![\\n\\t])${hidden.source}`, "u");
/** @type {Record<string, string>} */
const escapes = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** @param {Child} child @returns {(Node | string)[]} */
function nodes(child) {
  if (Array.isArray(child)) return child.flatMap(nodes);
  if (typeof child !== "string") return child instanceof Node ? [child] : [];
  if (!hidden.test(child)) return child ? [child] : [];
  return child.split(hidden).map((part, i) => {
    if (i % 2 === 0) return part;
    const name = escapes[part] ?? `\\u${part.charCodeAt(0).toString(16).padStart(4, "0")}`;
    return h("span", part === "\n" ? "control newline" : "control", name);
  });
}

/** Returns the children for a text in which line breaks and tabs take effect, instead of being shown as escapes. @param {string} text */
export const multiline = (text) =>
  text
    .replaceAll("\r\n", "\n")
    .split(hiddenInLines)
    .map((part, i) => (i % 2 ? part : new Text(part)));

/**
 * Creates an element. A string in place of the attributes is the class. Attributes named onEVENT are listeners.
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} tag @param {string | Attributes} [attributes] @param {Child[]} children
 */
export function h(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(typeof attributes === "string" ? { class: attributes } : attributes)) {
    if (typeof value === "function") element.addEventListener(name.slice(2), /** @type {EventListener} */ (value));
    else if (value !== undefined && value !== false) element.setAttribute(name, value === true ? "" : String(value));
  }
  for (const node of nodes(children)) element.append(node);
  return element;
}

/** Replaces the content of an element. @param {Element} element @param {Child[]} children */
export function fill(element, ...children) {
  element.replaceChildren(...nodes(children));
}

/**
 * Like fill, but keeps the nodes that look the same, so that a refresh does not take away the focus or the selection.
 * A kept node keeps its listeners, so whatever they depend on must show in the node's text or attributes.
 * @param {HTMLElement} element @param {Child[]} children
 */
export function patch(element, ...children) {
  /** @param {Node} old @param {Node} next */
  const merge = (old, next) => {
    const previous = [...old.childNodes];
    const wanted = [...next.childNodes];
    for (const extra of previous.slice(wanted.length)) extra.remove();
    wanted.forEach((node, i) => {
      if (!previous[i]) old.appendChild(node);
      else if (previous[i].cloneNode().isEqualNode(node.cloneNode())) merge(previous[i], node);
      else previous[i].replaceWith(node);
    });
  };
  merge(element, h("div", {}, children));
}

/**
 * Returns a function that aborts the signal it returned last and returns a new one, for work that supersedes itself.
 * @param {AbortSignal} [parent] aborts all of them
 */
export function latest(parent) {
  let controller = new AbortController();
  parent?.addEventListener("abort", () => controller.abort());
  return () => {
    controller.abort();
    controller = new AbortController();
    if (parent?.aborted) controller.abort();
    return controller.signal;
  };
}

/** Resolves once the tab is in sight, or the signal aborts. @param {AbortSignal} signal */
export async function visible(signal) {
  if (!document.hidden || signal.aborted) return;
  const done = new AbortController();
  await new Promise((resolve) => {
    document.addEventListener("visibilitychange", resolve, { signal: done.signal });
    signal.addEventListener("abort", resolve, { signal: done.signal });
  });
  done.abort();
}

/** Reports whether a key press is text entry or a browser shortcut, which the console must leave alone. @param {KeyboardEvent} event */
export function reserved(event) {
  const typing = event.target instanceof Element && event.target.closest("input:not([type=range]), select, dialog");
  return Boolean(typing) || event.ctrlKey || event.metaKey || event.altKey;
}

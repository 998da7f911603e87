// Modal dialogs.
import { h } from "./dom.js";
import { button } from "./ui.js";

/** @typedef {import("./dom.js").Child} Child */

/** Opens a dialog, which is removed when it closes. @param {string} title @param {Child} content @param {Child} [submit] */
export function dialog(title, content, submit) {
  const close = button(submit ? "Cancel" : "Close", () => element.close());
  const form = h("form", "stack", h("h2", {}, title), content, h("footer", {}, close, submit));
  /** @type {HTMLDialogElement} */
  const element = h("dialog", { "aria-label": title, onclose: () => element.remove() }, form);
  document.body.appendChild(element).showModal();
  return element;
}

/** @param {string} label @param {HTMLElement} control */
export const field = (label, control) => h("label", "field", h("span", {}, label), control);

// Modal dialogs, and the buttons that ask before they change something.
import { access, events } from "./api.js";
import { fill, h, latest } from "./dom.js";
import { button, failure, loading, notice, toast } from "./ui.js";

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

/** Says why the actions of a page are disabled. */
export const readOnlyNotice = () => !access.write && notice(`Changes are disabled: ${access.reason}`);

/**
 * @typedef {object} Change
 * @property {string} title
 * @property {string} text the consequences
 * @property {() => Child} [fields] controls whose values are passed on by name
 * @property {(values: Record<string, string>, signal: AbortSignal) => Promise<Child>} [preview] a dry run, which must succeed first
 * @property {(values: Record<string, string>) => Promise<string>} run makes the change and describes the outcome
 * @property {boolean} [danger] the change loses data
 */

/** Returns a button that asks for confirmation and then makes a change. @param {string} label @param {Change} change */
export const action = (label, change) =>
  button(label, () => confirm(label, change), {
    disabled: !access.write,
    title: access.reason,
    "aria-label": change.title,
    class: change.danger ? "danger" : "",
  });

/** @param {string} label @param {Change} change */
function confirm(label, { title, text, fields, preview, run, danger }) {
  const outcome = h("div", "stack");
  const submit = h("button", danger ? "primary danger" : "primary", label);
  const element = dialog(`${title}?`, [h("p", {}, text), fields?.(), outcome], submit);
  const values = () =>
    Object.fromEntries([...new FormData(submit.form ?? undefined)].map(([name, value]) => [name, String(value)]));

  const restart = latest();
  const dryRun = async () => {
    if (!preview) return;
    const signal = restart();
    submit.disabled = true;
    if (!outcome.firstChild) fill(outcome, loading());
    try {
      fill(outcome, await preview(values(), signal));
      submit.disabled = false;
    } catch (error) {
      if (!signal.aborted) fill(outcome, failure(error));
    }
  };
  dryRun();
  element.addEventListener("input", dryRun);
  element.addEventListener("close", restart);
  element.addEventListener("submit", async (event) => {
    event.preventDefault();
    submit.disabled = true;
    try {
      toast(await run(values()));
      element.close();
    } catch (error) {
      fill(outcome, failure(error));
      submit.disabled = false;
    }
    events.dispatchEvent(new Event("change")); // A request that failed may have done part of its work.
  });
}

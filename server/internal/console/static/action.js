// The buttons that show what a change will do, and ask before they make it.
import { APIError, access, events } from "./api.js";
import { dialog } from "./dialog.js";
import { fill, h, latest } from "./dom.js";
import { button, failure, loading, notice, toast } from "./ui.js";

/** @typedef {import("./dom.js").Child} Child */
/** @typedef {Record<string, string>} Values those of a dialog's controls by name, without spaces around them */

/**
 * @typedef {object} Plan
 * @property {Child} [effects] what run will do
 * @property {() => Promise<string>} [run] makes that change and describes the outcome; it is absent if the change cannot be made
 */

/**
 * @typedef {object} Change
 * @property {string} title
 * @property {string} text the consequences that always hold
 * @property {() => Child} [fields] controls
 * @property {(values: Values, signal: AbortSignal) => Plan | Promise<Plan>} plan is called again after each input and each failure
 * @property {boolean} [danger] the change loses data
 */

/** Says why the actions of a page are disabled. */
export const readOnlyNotice = () => !access.write && notice(`Changes are disabled: ${access.reason}`);

/** Returns a button that asks for confirmation and then makes a change. @param {string} label @param {Change} change */
export const action = (label, change) =>
  button(label, () => confirm(label, change), {
    disabled: !access.write,
    title: access.reason,
    "aria-label": change.title,
    class: change.danger ? "danger" : "",
  });

/** @param {string} label @param {Change} change */
function confirm(label, change) {
  const status = h("div", "stack"); // It is separate from the effects, so that a new plan does not replace an error.
  const effects = h("div", "stack");
  const submit = h("button", change.danger ? "primary danger" : "primary", label);
  const element = dialog(`${change.title}?`, [h("p", {}, change.text), change.fields?.(), status, effects], submit);
  const values = () =>
    Object.fromEntries([...new FormData(submit.form ?? undefined)].map(([name, value]) => [name, String(value).trim()]));

  /** The change whose effects are shown. @type {Plan["run"]} */
  let run;
  const restart = latest();
  const replan = async () => {
    const signal = restart();
    submit.disabled = true;
    effects.ariaBusy = "true";
    if (!effects.firstChild) fill(effects, loading());
    /** @type {Plan} */
    const plan = await Promise.resolve(change.plan(values(), signal)).catch((error) => ({ effects: failure(error, replan) }));
    if (signal.aborted) return;
    fill(effects, plan.effects);
    effects.ariaBusy = null;
    run = plan.run;
    submit.disabled = !run;
  };
  replan();
  element.addEventListener("input", () => {
    fill(status);
    replan();
  });
  element.addEventListener("close", restart);
  element.addEventListener("submit", async (event) => {
    event.preventDefault();
    if (!run) return;
    fill(
      status,
      notice([h("span", {}, "The change was sent, and cannot be canceled."), h("progress", { "aria-label": "Waiting" })]),
    );
    try {
      toast(await whileLocked(element, run));
      element.close();
    } catch (error) {
      if (element.open) {
        fill(status, explain(error));
        replan();
      } else {
        dialog(`${change.title}: failed`, explain(error)); // Going to another page closes the dialog, but not the request.
      }
    }
    events.dispatchEvent(new Event("change")); // A request that failed may have done part of its work.
  });
}

/**
 * Does work that cannot be taken back, and meanwhile offers nothing that looks like a way to do so.
 * @param {HTMLDialogElement} element @param {() => Promise<string>} work
 */
async function whileLocked(element, work) {
  const focused = document.activeElement;
  const controls = [
    ...element.querySelectorAll("button"),
    ...element.querySelectorAll("input"),
    ...element.querySelectorAll("select"),
  ];
  const done = new AbortController();
  const prevent = (/** @type {Event} */ event) => event.preventDefault();
  // A browser lets a page refuse only one cancel event in a row, so the key is stopped too.
  element.addEventListener("cancel", prevent, { signal: done.signal });
  addEventListener("keydown", (event) => event.key === "Escape" && prevent(event), { signal: done.signal });
  addEventListener("beforeunload", prevent, { signal: done.signal });
  for (const control of controls) control.disabled = true;
  try {
    return await work();
  } finally {
    done.abort();
    for (const control of controls) control.disabled = false;
    if (focused instanceof HTMLElement) focused.focus();
  }
}

/** Describes the failure of a change. Without an answer from the server itself, the outcome is unknown. @param {unknown} error */
function explain(error) {
  const answered = error instanceof APIError && ![0, 502, 504].includes(error.status);
  return [failure(error), !answered && notice("The change may have been made. Check that before you repeat it.", "warn")];
}

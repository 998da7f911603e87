// Completes the paths of fields in a text box. It follows the ARIA pattern for a combobox with manual selection.
import { fill, h } from "../dom.js";

const maxOptions = 10;
// Paths, and the strings and words within which a dot starts no path.
const tokens = /\.(?:"(?:\\.|[^"\\])*"?|[\p{L}\p{N}_.[\]-])*|"(?:\\.|[^"\\])*"?|[\w@/][\w./:-]*/gu;

/** Returns the list of suggestions, which belongs after the input. @param {HTMLInputElement} input @param {Set<string>} paths */
export function completion(input, paths) {
  const list = h("div", { id: "completions", role: "listbox", "aria-label": "Suggested fields", hidden: true });
  /** @type {HTMLElement[]} */
  let options = [];
  let active = -1;
  Object.assign(input, { role: "combobox", ariaAutoComplete: "list", ariaExpanded: "false" });
  input.setAttribute("aria-controls", list.id);

  /** @param {HTMLElement[]} shown @param {number} [index] of the active one */
  function show(shown, index = -1) {
    [options, active] = [shown, index];
    for (const [i, option] of options.entries()) option.ariaSelected = `${i === active}`;
    fill(list, options);
    list.hidden = !options.length;
    input.ariaExpanded = `${!list.hidden}`;
    input.setAttribute("aria-activedescendant", options[active]?.id ?? "");
  }

  function suggest() {
    const caret = input.selectionStart ?? 0;
    const token = [...input.value.matchAll(tokens)].find((t) => t.index < caret && caret <= t.index + t[0].length);
    if (token?.[0][0] !== ".") return show([]);
    // Quotes are ignored, so that .log.le finds ."log.level".
    const plain = (/** @type {string} */ path) => path.replaceAll('"', "").toLowerCase();
    const typed = plain(input.value.slice(token.index, caret));
    const found = [...paths].filter((path) => path !== token[0] && plain(path).includes(typed.slice(1)));
    found.sort((a, b) => Number(plain(b).startsWith(typed)) - Number(plain(a).startsWith(typed)));
    const option = (/** @type {string} */ path, /** @type {number} */ i) => {
      const onclick = () => {
        input.setRangeText(path, token.index, token.index + token[0].length, "end");
        show([]);
      };
      return h("div", { id: `completion-${i}`, role: "option", onclick }, path);
    };
    show(found.slice(0, maxOptions).map(option));
  }

  input.addEventListener("input", suggest);
  for (const type of ["blur", "click"]) input.addEventListener(type, () => show([]));
  list.addEventListener("mousedown", (event) => event.preventDefault()); // The input keeps the focus.
  input.addEventListener("keydown", (event) => {
    const { key } = event;
    if (event.isComposing) return;
    if (key === "ArrowDown" && list.hidden) suggest();
    if (list.hidden) return;
    if (key === "ArrowDown") show(options, (active + 1) % options.length);
    else if (key === "ArrowUp") show(options, (active > 0 ? active : options.length) - 1);
    else if ((key === "Enter" || key === "Tab") && active >= 0) options[active].click();
    else if (key === "Escape") show([]);
    else return /^(Enter|Home|End|Arrow.*)$/.test(key) && show([]);
    event.preventDefault();
    event.stopPropagation();
  });
  return list;
}

// Copies text. Browsers offer navigator.clipboard only to pages from localhost or over HTTPS.
import { h } from "./dom.js";

/** The caller must be handling a click or a key press. @param {string} text */
export async function copy(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);

  // The older command needs a selection. A text area changes line breaks, so the event supplies the exact text.
  const focused = document.activeElement;
  const area = document.body.appendChild(h("textarea", { class: "unseen", readonly: true }, "copy"));
  area.addEventListener("copy", (event) => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  });
  area.select();
  const copied = document.execCommand("copy");
  area.remove();
  if (focused instanceof HTMLElement) focused.focus();
  if (!copied) throw new Error("The browser has refused to copy. Select the text and copy it yourself.");
}

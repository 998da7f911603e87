// Shows a part of a long text, with buttons for the rest. A record can have 16 MiB, which would take the browser minutes to lay out.
import { fill, h } from "../dom.js";
import { plural } from "../format.js";
import { button } from "../ui.js";

/** The size of a folded text, and the part of that which precedes a match. */
const folded = { characters: 800, lines: 12 };
const beforeMatch = { characters: 200, lines: 3 };
/** The characters that one click adds. */
const step = 50_000;

/** Moves a position that is inside a surrogate pair or a CRLF to its end. @param {string} text @param {number} at */
const boundary = (text, at) => (at > 0 && /^(\r\n|[\u{10000}-\u{10ffff}])$/u.test(text.slice(at - 1, at + 1)) ? at + 1 : at);

/** Returns the start and end of what a folded text shows. @param {string} text @param {number[]} match its start and end */
function foldedRange(text, [start, end]) {
  if (text.length <= folded.characters && text.split("\n").length <= 2 * folded.lines) return [0, text.length];
  const lead = text.slice(Math.max(start - beforeMatch.characters, 0), start).split("\n");
  const from = start - lead.slice(-beforeMatch.lines).join("\n").length;
  const lines = text.slice(from, from + folded.characters).split("\n", folded.lines);
  const to = Math.max(from + lines.join("\n").length, Math.min(end, start + step));
  // A button would take more room than a few hidden characters.
  const few = 80;
  return [from < few ? 0 : boundary(text, from), text.length - to < few ? text.length : boundary(text, to)];
}

/**
 * Returns an element that shows the start of a text, or else the part around a match.
 * @param {string} text @param {number[] | undefined} match its start and end
 * @param {(part: string) => HTMLElement} draw
 */
export function foldedText(text, match, draw) {
  const element = h("div", { class: "fold", tabindex: -1 });
  const initial = foldedRange(text, match ?? [0, 0]);

  /** @param {number} from @param {number} to */
  function show(from, to) {
    /** @param {number} from @param {number} to */
    const change = (from, to) => {
      element.focus({ preventScroll: true }); // The button that has the focus is about to go.
      show(boundary(text, Math.max(from, 0)), boundary(text, Math.min(to, text.length)));
    };
    /** @param {string} label @param {number} hidden characters @param {() => void} onclick */
    const more = (label, hidden, onclick) =>
      hidden > 0 && [button(label, onclick), h("span", "muted", `${plural(hidden, "character")} hidden`)];
    const fold = () => {
      change(initial[0], initial[1]);
      element.scrollIntoView({ block: "nearest" });
    };
    const showEarlier = () => {
      const { bottom } = element.getBoundingClientRect();
      change(from - step, to);
      // The text that was in sight stays there.
      element.closest(".body")?.scrollBy(0, element.getBoundingClientRect().bottom - bottom);
    };
    const above = more("Show earlier", from, showEarlier);
    const below = more("Show more", text.length - to, () => change(from, to + step));
    const foldButton = (from < initial[0] || to > initial[1]) && button("Fold", fold);
    fill(element, above && h("p", {}, above), draw(text.slice(from, to)), (below || foldButton) && h("p", {}, foldButton, below));
  }
  show(initial[0], initial[1]);
  return element;
}

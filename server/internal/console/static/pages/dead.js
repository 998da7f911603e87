// The pending dead letters of a group.
import { call, request } from "../api.js";
import { action } from "../dialog.js";
import { h } from "../dom.js";
import { number, plural, time, zone } from "../format.js";
import { elements, member, parse } from "../json.js";
import { badge, button, card, empty, link, polled, table } from "../ui.js";

const pageSize = 25;
const shownCharacters = 2000;

/** @param {string} base64 */
const decode = (base64) =>
  new TextDecoder("utf-8", { ignoreBOM: true }).decode(Uint8Array.from(atob(base64), (c) => c.charCodeAt(0)));

/** @param {string[]} path of the group in the API @param {string} [name] of one dead letter; the default is all */
function actions(path, name) {
  const what = name ? `dead letter ${name}` : "all dead letters";
  /** @param {string} verb @param {string} done */
  const run = (verb, done) => async () => {
    const body = name ? { ids: [name] } : { all: true };
    /** @type {{count: number}} */
    const { count } = await call([...path, "dead", verb], { method: "POST", body });
    return `${done} ${plural(count, "dead letter")}.`;
  };
  return h(
    "span",
    "actions",
    action(name ? "Redrive" : "Redrive all", {
      title: `Redrive ${what}`,
      text: "A redriven record is delivered to this group again.",
      run: run("redrive", "Queued"),
    }),
    action(name ? "Skip" : "Skip all", {
      title: `Skip ${what}`,
      text: "A skipped record is no longer pending, and is not delivered to this group again.",
      run: run("skip", "Skipped"),
      danger: true,
    }),
  );
}

/** @param {string[]} path of the group in the API @param {boolean} linked to the records @param {AbortSignal} signal */
export function deadLettersCard(path, linked, signal) {
  // The index of the first dead letter of each page visited. Large records make pages shorter than pageSize.
  const starts = [0];
  let end = 0;
  const turned = new EventTarget();
  /** @param {string} label @param {boolean} disabled @param {() => void} move */
  const turn = (label, disabled, move) =>
    button(
      label,
      () => {
        move();
        turned.dispatchEvent(new Event("change"));
      },
      { disabled },
    );

  /** @param {AbortSignal} signal @returns {Promise<HTMLElement>} */
  const render = async (signal) => {
    const skip = starts[starts.length - 1];
    const text = await (await request([...path, "dead"], { params: { limit: pageSize, skip }, signal })).text();
    /** @type {{count: number, dead: API.DeadLetter[]}} */
    const { count, dead } = JSON.parse(text);
    if (skip && !dead.length) {
      starts.pop();
      return render(signal);
    }
    end = skip + dead.length;
    const exact = elements(parse(text), "dead");
    const letters = dead.map((letter, i) => ({
      ...letter,
      id: `${letter.partition}@${letter.offset}`,
      data: member(exact[i], "record")?.text ?? decode(letter.record_b64 ?? ""),
    }));
    const rows = table(
      letters,
      {
        Name: ({ name, id, redriving }) => [
          linked ? link(name, path.slice(0, 2), { at: id, record: id }) : name,
          redriving && badge("redriving", "warn"),
        ],
        [`Failed (${zone})`]: (letter) => time(letter.time),
        ">Attempts": (letter) => number(letter.attempts),
        "Error and content": ({ error, data }) => [
          h("div", "problem", error),
          h("code", { class: "excerpt", tabindex: 0 }, data.slice(0, shownCharacters), data.length > shownCharacters && "…"),
        ],
        ">Actions": ({ name }) => actions(path, name),
      },
      empty("No dead letters", "Records that fail every attempt appear here."),
    );
    const pager = h(
      "footer",
      {},
      h("span", "muted", `${number(skip + 1)}–${number(end)} of ${number(count)}`),
      turn("Previous", !skip, () => starts.length > 1 && starts.pop()),
      turn("Next", end >= count, () => starts.at(-1) !== end && starts.push(end)),
    );
    return card("Dead letters", count > 0 && actions(path), rows, count > dead.length && pager);
  };
  return polled(signal, render, { trigger: turned });
}

// The pending dead letters of a group.
import { action } from "../action.js";
import { call, request } from "../api.js";
import { h, multiline } from "../dom.js";
import { number, plural, time, zone } from "../format.js";
import { elements, member, parse } from "../json.js";
import { badge, button, card, empty, link, notice, polled, resultNotices, table } from "../ui.js";

const pageSize = 25;
const shownCharacters = 2000;

/** @param {string} base64 */
const decode = (base64) =>
  new TextDecoder("utf-8", { ignoreBOM: true }).decode(Uint8Array.from(atob(base64), (c) => c.charCodeAt(0)));

/**
 * @typedef {object} Selection the dead letters that a dialog shows
 * @property {{ids: string[]} | {all: true, through: API.DeadLetters["through"]}} body selects no dead letter that comes later
 * @property {number} count
 * @property {number[]} partitions those of their records
 * @property {API.Notes} notes
 */

/**
 * @param {string[]} path of the group in the API @param {API.DeadLetter | undefined} letter the default is all
 * @param {AbortSignal} signal @returns {Promise<Selection>}
 */
async function select(path, letter, signal) {
  if (letter) return { body: { ids: [letter.name] }, count: 1, partitions: [letter.from], notes: {} };
  /** @type {API.DeadLetters} */
  const { count, through = {}, notices } = await call([...path, "dead"], { params: { limit: 0 }, signal });
  return { body: { all: true, through }, count, partitions: Object.keys(through).map(Number), notes: { notices } };
}

/** Names the partitions whose dead letters a redrive does not deliver. @param {string[]} path @param {number[]} partitions @param {AbortSignal} signal */
async function undeliverable(path, partitions, signal) {
  /** @type {API.Log} */
  const log = await call(path.slice(0, 2), { signal });
  if (log.kind !== "topic") return [];
  return partitions.map((number) => {
    const partition = log.partitions.find((p) => p.partition === number);
    if (!partition) return notice(`Partition ${number} was deleted, so its dead letters can only be skipped.`, "warn");
    const hidden = partition.hidden === "from all" || partition.hidden === "from consumers";
    return hidden && notice(`Partition ${number} is hidden, so its dead letters wait until it is visible.`, "warn");
  });
}

/** @param {string[]} path of the group in the API @param {API.DeadLetter} [letter] the default is all */
function actions(path, letter) {
  const what = letter ? `dead letter ${letter.name}` : "all dead letters";
  /** @param {"redrive" | "skip"} verb @param {string} done @returns {import("../action.js").Change["plan"]} */
  const plan = (verb, done) => async (_, signal) => {
    const { body, count, partitions, notes } = await select(path, letter, signal);
    if (!count) return { effects: notice("No dead letters are pending.") };
    const effects = [
      !letter && notice(`This ${verb}s ${plural(count, "dead letter")}, and none that arrive later.`),
      resultNotices(notes),
      verb === "redrive" && (await undeliverable(path, partitions, signal)),
    ];
    const run = async () => {
      /** @type {{count: number}} */
      const changed = await call([...path, "dead", verb], { method: "POST", body });
      return `${done} ${plural(changed.count, "dead letter")}.`;
    };
    return { effects, run };
  };
  return h(
    "span",
    "actions",
    action(letter ? "Redrive" : "Redrive all", {
      title: `Redrive ${what}`,
      text: "A redriven record is delivered to this group again.",
      plan: plan("redrive", "Queued"),
    }),
    action(letter ? "Skip" : "Skip all", {
      title: `Skip ${what}`,
      text: "A skipped record is no longer pending, and is not delivered to this group again.",
      plan: plan("skip", "Skipped"),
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
    /** @type {API.DeadLetters} */
    const { count, dead, notices } = JSON.parse(text);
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
          h("div", "problem lines", multiline(error)),
          h("code", { class: "excerpt", tabindex: 0 }, data.slice(0, shownCharacters), data.length > shownCharacters && "…"),
        ],
        ">Actions": (letter) => actions(path, letter),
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
    return card("Dead letters", count > 0 && actions(path), resultNotices({ notices }), rows, count > dead.length && pager);
  };
  return polled(signal, render, { trigger: turned });
}

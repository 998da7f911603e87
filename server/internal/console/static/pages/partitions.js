// Creates topics, and shows and changes their partitions.
import { action, readOnlyNotice } from "../action.js";
import { call, recordID } from "../api.js";
import { field } from "../dialog.js";
import { h } from "../dom.js";
import { bytes, number, plural } from "../format.js";
import { href } from "../route.js";
import { badge, card, empty, link, polled, table } from "../ui.js";
import { deleteAction, visibilityAction } from "./withdraw.js";

export const createTopicAction = () =>
  action("Create topic", {
    title: "Create topic",
    text: "A topic spreads its records over partitions, which consumers share. Adding partitions later changes the partition of most keys.",
    fields: () => [
      // A browser would remove . and .. from the URL. The server checks the rest of the name.
      field(
        "Name",
        h("input", { name: "name", required: true, pattern: "\\s*[^.\\s].*", spellcheck: "false", autocomplete: "off" }),
      ),
      field("Partitions", h("input", { name: "partitions", type: "number", value: 1, min: 1, max: 10000, required: true })),
    ],
    plan: ({ name, partitions }) => ({
      run: async () => {
        await call(["logs", name, "topic"], { method: "POST", params: { partitions } });
        location.hash = href(["logs", name, "partitions"]);
        return `Created topic ${name}.`;
      },
    }),
  });

/** @param {string[]} path of the partitions in the API */
const addAction = (path) =>
  action("Add partitions", {
    title: "Add partitions",
    text: "Most keys will then map to a different partition, so new records of a key may be consumed before its old ones.",
    fields: () =>
      field("Number to add", h("input", { name: "count", type: "number", value: 1, min: 1, max: 10000, required: true })),
    plan: ({ count }) => ({
      run: async () => {
        await call(path, { method: "POST", params: { count } });
        return `Added ${plural(Number(count), "partition")}.`;
      },
    }),
  });

/** @param {API.Log} topic @param {AbortSignal} signal */
export function partitionsTab({ name }, signal) {
  const path = ["logs", name, "partitions"];
  const content = polled(signal, async (signal) => {
    /** @type {API.Log} */
    const log = await call(["logs", name], { signal });
    const rows = table(
      log.partitions,
      {
        Partition: (p) => `${p.partition}`,
        Visibility: (p) => (p.hidden ? badge(`hidden ${p.hidden}`, "warn") : badge("visible", "good")),
        ">Start": (p) =>
          p.next > p.start ? link(`${p.start}`, ["logs", name], { record: recordID(log, p.partition, p.start) }) : `${p.start}`,
        ">Next": (p) => `${p.next}`,
        ">Records": (p) => number(p.next - p.start),
        ">Size": (p) => bytes(p.bytes),
        ">Actions": ({ partition, hidden }) =>
          h(
            "span",
            "actions",
            hidden && visibilityAction(name, partition, "Unhide"),
            hidden !== "from all" && visibilityAction(name, partition, "Hide"),
            !log.cluster && deleteAction(name, partition),
          ),
      },
      empty("No partitions", "Add one to append to this topic."),
    );
    return card("Partitions", addAction(path), rows);
  });
  return h("div", "page", readOnlyNotice(), content);
}

// Creates topics, and shows and changes their partitions.
import { call, recordID } from "../api.js";
import { action, field, readOnlyNotice } from "../dialog.js";
import { h } from "../dom.js";
import { bytes, number, plural } from "../format.js";
import { href } from "../route.js";
import { badge, card, empty, link, notice, polled, table } from "../ui.js";

export const createTopicAction = () =>
  action("Create topic", {
    title: "Create topic",
    text: "A topic spreads its records over partitions, which consumers share. Adding partitions later changes the partition of most keys.",
    fields: () => [
      // A browser would remove . and .. from the URL. The server checks the rest of the name.
      field("Name", h("input", { name: "name", required: true, pattern: "[^.].*", spellcheck: "false", autocomplete: "off" })),
      field("Partitions", h("input", { name: "partitions", type: "number", value: 1, min: 1, max: 10000, required: true })),
    ],
    run: async ({ name, partitions }) => {
      await call(["logs", name, "topic"], { method: "POST", params: { partitions } });
      location.hash = href(["logs", name, "partitions"]);
      return `Created topic ${name}.`;
    },
  });

/** @param {string[]} path of the partitions in the API */
const addAction = (path) =>
  action("Add partitions", {
    title: "Add partitions",
    text: "Most keys will then map to a different partition, so new records of a key may be consumed before its old ones.",
    fields: () =>
      field("Number to add", h("input", { name: "count", type: "number", value: 1, min: 1, max: 10000, required: true })),
    run: async ({ count }) => {
      await call(path, { method: "POST", params: { count } });
      return `Added ${plural(Number(count), "partition")}.`;
    },
  });

/** @param {string[]} path of the partitions in the API @param {number} partition @param {"Hide" | "Unhide"} verb */
function visibilityAction(path, partition, verb) {
  const options = ["both", "producers", "consumers"].map((value) =>
    h("option", { value }, value === "both" ? "producers and consumers" : value),
  );
  return action(verb, {
    title: `${verb} partition ${partition}`,
    text: "Producers do not append to a partition that is hidden from them, and consumers and queries do not read it. Its records are kept.",
    fields: () => field(verb === "Hide" ? "Hide from" : "Show to", h("select", { name: "from" }, options)),
    run: async ({ from }) => {
      await call([...path, partition, verb.toLowerCase()], { method: "POST", params: { from } });
      return `Changed the visibility of partition ${partition}.`;
    },
  });
}

/** @param {string[]} path of the partitions in the API @param {number} partition */
const deleteAction = (path, partition) =>
  action("Delete", {
    title: `Delete partition ${partition}`,
    text: "Its records are deleted permanently. Its number is never used again.",
    danger: true,
    fields: () =>
      field(
        "Delete even if it is visible or not fully consumed, or has dead letters",
        h("input", { name: "force", type: "checkbox", value: "true" }),
      ),
    preview: async ({ force }, signal) => {
      /** @type {API.Deletion} */
      const plan = await call([...path, partition], { method: "DELETE", params: { force, dry_run: true }, signal });
      const [{ records, bytes: size, against = [] }] = plan.partitions;
      const objections = [
        ...against.map((reason) => `The partition ${reason}.`),
        ...(plan.dead ?? []).map((dead) => `Group ${dead.group} has ${plural(dead.records, "dead letter")} from it.`),
        ...(plan.against ?? []).map((reason) => `${reason[0].toUpperCase()}${reason.slice(1)}.`),
      ];
      if (objections.length && !force) throw new Error(objections.join(" "));
      return [`This deletes ${plural(records, "record")} (${bytes(size)}).`, ...objections].map((text) => notice(text, "warn"));
    },
    run: async ({ force }) => {
      await call([...path, partition], { method: "DELETE", params: { force } });
      return `Deleted partition ${partition}.`;
    },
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
            hidden && visibilityAction(path, partition, "Unhide"),
            hidden !== "from all" && visibilityAction(path, partition, "Hide"),
            !log.cluster && deleteAction(path, partition),
          ),
      },
      empty("No partitions", "Add one to append to this topic."),
    );
    return card("Partitions", addAction(path), rows);
  });
  return h("div", "page", readOnlyNotice(), content);
}

// Previews and makes the changes that take a partition out of use: hiding and deleting it.
import { action } from "../action.js";
import { call } from "../api.js";
import { field } from "../dialog.js";
import { h } from "../dom.js";
import { bytes, plural } from "../format.js";
import { notice } from "../ui.js";

/** @typedef {"producers" | "consumers"} Audience */

/** @param {string} topic @param {number} partition @param {"Hide" | "Unhide"} verb */
export const visibilityAction = (topic, partition, verb) =>
  action(verb, {
    title: `${verb} partition ${partition}`,
    text: "Producers do not append to a partition that is hidden from them, and consumers and queries do not read it. Its records are kept.",
    fields: () => {
      const options = ["both", "producers", "consumers"].map((value) =>
        h("option", { value }, value === "both" ? "producers and consumers" : value),
      );
      return field(verb === "Hide" ? "Hide from" : "Show to", h("select", { name: "from" }, options));
    },
    plan: async ({ from }, signal) => ({
      effects: verb === "Hide" && warnings(await hidingEffects(topic, partition, from, signal)),
      run: async () => {
        await call(["logs", topic, "partitions", partition, verb.toLowerCase()], { method: "POST", params: { from } });
        return `Changed the visibility of partition ${partition}.`;
      },
    }),
  });

/** @param {string} topic @param {number} partition */
export const deleteAction = (topic, partition) =>
  action("Delete", {
    title: `Delete partition ${partition}`,
    text: "Its records are deleted permanently. Its number is never used again.",
    danger: true,
    fields: () =>
      field(
        "Delete even if it is visible or not fully consumed, or has dead letters",
        h("input", { name: "force", type: "checkbox", value: "true" }),
      ),
    plan: async ({ force }, signal) => {
      const path = ["logs", topic, "partitions", partition];
      /** @type {[API.Deletion, API.Log]} */
      const [deletion, log] = await Promise.all([
        call(path, { method: "DELETE", params: { dry_run: true }, signal }),
        call(["logs", topic], { signal }),
      ]);
      const [{ records, bytes: size, against = [] }] = deletion.partitions;
      const objections = [
        ...against.map((reason) => `The partition ${reason}.`),
        ...(deletion.dead ?? []).map((dead) => `Group ${dead.group} has ${plural(dead.records, "dead letter")} from it.`),
        ...(deletion.unknown ?? []).map((file) => `${file} was not created by jlq.`),
        ...(deletion.against ?? []).map((reason) => `${reason[0].toUpperCase()}${reason.slice(1)}.`),
      ];
      const effects = [
        warnings([
          `This deletes ${plural(records, "record")} (${bytes(size)}).`,
          lastForProducers(log, partition),
          needsAcceptance(log),
        ]),
        objections.length > 0 && notice(h("span", {}, objections.map(line)), force ? "warn" : "bad"),
      ];
      const run = async () => {
        await call(path, { method: "DELETE", params: { force, plan: deletion.plan } });
        return `Deleted partition ${partition}.`;
      };
      return { effects, run: force || !objections.length ? run : undefined };
    },
  });

/** @param {string} topic @param {number} partition @param {string} from an Audience, or "both" @param {AbortSignal} signal */
async function hidingEffects(topic, partition, from, signal) {
  /** @type {API.Log} */
  const log = await call(["logs", topic], { signal });
  const effects = [from !== "consumers" && lastForProducers(log, partition)];
  if (from === "producers") return effects;
  for (const { group } of log.groups.filter(({ lag }) => lag > 0)) {
    /** @type {API.GroupDetail} */
    const { partitions } = await call(["logs", topic, "groups", group], { signal });
    const lag = partitions.find((p) => p.partition === partition)?.lag ?? 0;
    if (lag) effects.push(`Group ${group} has not consumed ${plural(lag, "record")} of it, and gets none while it is hidden.`);
  }
  return [
    ...effects,
    !othersVisible(log, partition, "consumers") && "No other partition is visible to consumers, so they will get no records.",
    needsAcceptance(log),
  ];
}

/** @param {API.Log} log @param {number} partition @param {Audience} audience */
const othersVisible = (log, partition, audience) =>
  log.partitions.some((p) => p.partition !== partition && p.hidden !== "from all" && p.hidden !== `from ${audience}`);

/** @param {API.Log} log @param {number} partition */
const lastForProducers = (log, partition) =>
  !othersVisible(log, partition, "producers") &&
  "No other partition is visible to producers, so appends will fail until you add or unhide one.";

/** @param {API.Log} log */
const needsAcceptance = (log) =>
  log.audit === true && "This audit topic will fail verification until the key holder runs jlq audit accept.";

/** @param {(string | false)[]} texts */
const warnings = (texts) => texts.map((text) => text && notice(text, "warn"));

/** @param {string} text */
const line = (text) => h("div", {}, text);

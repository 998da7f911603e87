// Previews and makes the reset of a group's offsets.
import { action } from "../action.js";
import { call } from "../api.js";
import { field } from "../dialog.js";
import { h } from "../dom.js";
import { plural, zone, zones } from "../format.js";
import { notice, resultNotices, table } from "../ui.js";

/** @param {string} group @param {string[]} path of the group in the API */
export const resetAction = (group, path) =>
  action("Reset", {
    title: `Reset the offsets of ${group}`,
    text: `Moving back delivers records again, and moving forward skips them. All leases end. Times are in ${zone}.`,
    fields: () =>
      field("New position: start, end, N, -N, a time or a record ID", h("input", { name: "to", value: "start", required: true })),
    plan: async ({ to }, signal) => {
      const seek = [...path, "seek"];
      /** @type {[API.Reset, API.GroupDetail]} */
      const [preview, { partitions }] = await Promise.all([
        call(seek, { method: "POST", params: { to: position(to), dry_run: true, ...zones }, signal }),
        call(path, { signal }),
      ]);
      const backlogs = new Map(partitions.map((backlog) => [backlog.partition, backlog]));
      const moved = new Set(preview.moved.map((move) => move.partition));
      const hidden = partitions.filter((p) => p.hidden && !moved.has(p.partition)).map((p) => p.partition);
      const missed = preview.notices?.some(({ code }) => code === "records_missed") ?? false;
      const effects = [
        resultNotices(preview),
        hidden.length > 0 && notice(`Hidden partitions keep their offsets: ${hidden.join(", ")}. A record ID moves one of them.`),
        table(preview.moved, {
          Partition: (move) => `${move.partition}`,
          ">From": (move) => `${move.from}`,
          ">To": (move) => `${move.to}`,
          Effect: (move) => h("span", "wrap", effect(move, backlogs.get(move.partition), missed)),
        }),
      ];
      const run = async () => {
        /** @type {API.Reset} */
        const done = await call(seek, { method: "POST", body: { plan: preview.plan } });
        const trimmed = done.moved.some((move, i) => move.to !== preview.moved[i].to);
        return `Reset ${plural(done.moved.length, "partition")}.${trimmed ? " Some records were trimmed after the preview." : ""}`;
      };
      return { effects, run: moved.size ? run : undefined };
    },
  });

/** Takes all but an offset or an ID for a time, as Since accepts it or as the pages print it. @param {string} text */
function position(text) {
  if (/^(|start|end|-?\d+|.+@.*)$/.test(text)) return text;
  return text.replace(/^@?\s*/, "@").replace(` ${zone}`, "");
}

/**
 * Says which records a move skips and repeats.
 * @param {API.Move} move @param {API.PartitionLag | undefined} backlog
 * @param {boolean} missed the group has not reached the current one of a log's rotated files
 */
function effect({ from, to }, backlog, missed) {
  const { start = 0, next = 0, lag = 0, acked = 0 } = backlog ?? {};
  const first = Math.max(from, start); // Records that are trimmed cannot be skipped.
  const earlier = lag - (next - first);
  const repeated = Math.max(first - to, 0) + acked;
  const parts = [
    missed && `skips ${earlier > 0 ? plural(earlier, "unread record") : "any unread records"} of earlier files`,
    to > first && `skips ${acked ? "up to " : ""}${plural(to - first, "record")}`,
    // A reset discards the acks that came out of order, and those may be on either side of a later offset.
    repeated > 0 && `repeats ${to > first ? "up to " : ""}${plural(repeated, "record")}`,
  ];
  return parts.filter(Boolean).join(", and ") || "none";
}

// The streams that hold a log on a cluster.
import { call } from "../api.js";
import { h } from "../dom.js";
import { bytes, number, time, zone } from "../format.js";
import { badge, card, notice, polled, table } from "../ui.js";

/** @param {{replicas: number, current_replicas: number}} s */
const replicas = (s) =>
  badge(`${s.current_replicas} of ${s.replicas} current`, s.current_replicas < s.replicas ? "warn" : "good");

/** @param {API.Log} log @param {AbortSignal} signal */
export function streamsTab(log, signal) {
  const content = polled(signal, async (signal) => {
    /** @type {API.Stat} */
    const stat = await call(["logs", log.name, "stat"], { signal });
    const partitions = stat.partitions ?? [stat];
    const streams = partitions.flatMap((p) => (p.stream ? [{ ...p, ...p.stream }] : []));
    const rows = table(streams, {
      Partition: (s) => `${s.partition ?? 0}`,
      Stream: (s) => h("code", {}, s.name),
      Leader: (s) => s.leader ?? "–",
      Replicas: replicas,
      ">Records": (s) => number(s.records),
      ">Size of one replica": (s) => bytes(s.bytes),
      [`>Last append (${zone})`]: (s) => time(s.last_append),
    });
    const problems = partitions.flatMap((p) => p.problems ?? []).map((problem) => notice(problem, "bad"));
    const bucket = stat.bucket
      ? [h("p", {}, "Replicas of the bucket that stores all topics and groups: ", replicas(stat.bucket))]
      : [];
    return card("Streams", null, problems, rows, bucket);
  });
  return h("div", "page", content);
}

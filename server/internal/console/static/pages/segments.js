// The files of a log.
import { call } from "../api.js";
import { h } from "../dom.js";
import { bytes, number, sum, time, zone } from "../format.js";
import { badge, card, empty, notice, polled, table, tiles } from "../ui.js";

/** @param {API.Stat} partition */
function segmentsCard({ partition, segments = [], sizes, problems = [] }) {
  const rows = table(
    segments.toReversed(),
    {
      File: (s) => h("code", {}, s.file.split(/[/\\]/).at(-1)),
      State: (s) => badge(s.state, s.state === "active" ? "good" : s.state === "away" ? "warn" : ""),
      Index: (s) => badge(s.index, s.index === "ok" ? "" : s.index === "damaged" ? "bad" : "warn"),
      ">First offset": (s) => `${s.base}`,
      ">Records": (s) => number(s.records),
      ">Size": (s) => bytes(s.bytes),
      ">Compressed": (s) => (s.stored_bytes ? bytes(s.stored_bytes) : "–"),
      ">Index size": (s) => bytes(s.index_bytes),
      [`>Last append (${zone})`]: (s) => time(s.last_append),
    },
    empty("No segments", "The first append creates one."),
  );
  return card(
    partition === undefined ? "Segments" : `Partition ${partition}`,
    sizes &&
      h("span", "muted", `Record size: median ${bytes(sizes.p50)} · p99 ${bytes(sizes.p99)} · largest ${bytes(sizes.max)}`),
    problems.map((problem) => notice(problem, "bad")),
    rows,
  );
}

/** @param {API.Log} log @param {AbortSignal} signal */
export function segmentsTab(log, signal) {
  /** @param {AbortSignal} signal */
  const render = async (signal) => {
    /** @type {API.Stat} */
    const stat = await call(["logs", log.name, "stat"], { signal });
    const partitions = stat.partitions ?? [stat];
    const segments = partitions.flatMap((partition) => partition.segments ?? []);
    return [
      tiles({
        Segments: number(segments.length),
        "Size of records": bytes(stat.bytes),
        "Records on disk": bytes(sum(segments, (segment) => segment.stored_bytes ?? segment.bytes)),
        Indexes: bytes(stat.index_bytes),
      }),
      partitions.map(segmentsCard),
    ];
  };
  // Measuring records reads the log, so this refreshes less often than other pages.
  return h("div", "page", polled(signal, render, { interval: 15000 }));
}

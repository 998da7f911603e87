// The checkpoints of an audit log, its verification and proofs.
import { call, download, events, recordID } from "../api.js";
import { h, latest } from "../dom.js";
import { plural, time, zone } from "../format.js";
import { badge, button, card, empty, load, notice, polled, table, toast } from "../ui.js";

/** @param {API.Range} range */
const offsets = ({ from, to }) => (to > from ? `${from} to ${to - 1}` : "none");

/** @param {API.Log} log @param {string} offset an offset or a record ID */
export const downloadProof = (log, offset) =>
  toast(
    download(["logs", log.name, "proof"], { params: { offset } }, `${log.name}-${offset}.tlog-proof`),
    "Downloaded the proof.",
  );

/** When each log failed its latest verification on this page, by name. @type {Map<string, string>} */
const failures = new Map();

/** It is never green, because a log can be changed at any time after it has passed. @param {API.Log} log */
export function auditBadge({ name }) {
  const failed = failures.get(name);
  return failed ? h("span", { class: "badge bad", title: `Verified at ${failed}` }, "audit failed") : badge("audit");
}

/** @param {API.Log} log @param {AbortSignal} signal */
async function verify(log, signal) {
  const began = `${time(Date.now())} ${zone}`;
  /** @type {API.Audit} */
  const { ok, findings, omitted, partitions } = await call(["logs", log.name, "audit"], { signal });
  if (ok) failures.delete(log.name);
  else failures.set(log.name, began);
  events.dispatchEvent(new Event("change"));
  return [
    ok
      ? notice(
          `The records matched a checkpoint signed with the log's own key at ${began}. To check who signed them, run jlq verify --public-key.`,
          "good",
        )
      : notice(`The log failed verification at ${began}.`, "bad"),
    table(findings, {
      Finding: ({ kind, note }) => (note ? badge(`note: ${kind}`) : badge(kind, "bad")),
      Records: ({ offset, records }) => offsets({ from: offset, to: offset + records }),
      Details: ({ path, reason }) => h("span", "wrap", `${path}: ${reason}`),
    }),
    omitted > 0 && notice(`The list leaves out ${plural(omitted, "more finding")}. Run jlq verify --public-key.`, "warn"),
    table(partitions, {
      Origin: (p) => h("code", {}, p.origin),
      Key: (p) => h("code", {}, p.key),
      ">Verified": (p) => offsets(p.verified),
      ">Trimmed": (p) => offsets(p.trimmed),
      ">Unsigned": (p) => offsets(p.unsigned),
    }),
  ];
}

/** @param {API.Log} log @param {AbortSignal} signal */
export function auditTab(log, signal) {
  /** @param {AbortSignal} signal */
  const checkpoints = async (signal) => {
    /** @type {API.Stat} */
    const stat = await call(["logs", log.name, "stat"], { signal });
    // The heading of the page has the problem of a log that is not a topic.
    const problems = stat.partitions?.flatMap((partition) => partition.problems ?? []).map((text) => notice(text, "bad"));
    const rows = table(
      (stat.partitions ?? [stat]).flatMap((partition) => partition.audit ?? []),
      {
        Origin: (audit) => h("code", {}, audit.origin),
        ">Signed records": (audit) => offsets({ from: audit.first, to: audit.next }),
        [`>Signed at (${zone})`]: (audit) => time(audit.time),
      },
      empty("No checkpoint", "Verify the log to find out why."),
    );
    return card("Checkpoints", null, problems, rows);
  };

  const report = h("div", {}, empty("Not verified yet", "Verification reads every record and compares it with the checkpoint."));
  const restart = latest(signal);
  const start = button("Verify", () => {
    const signal = restart();
    load(report, signal, () => verify(log, signal), "Verifying…");
  });

  const example = log.kind === "topic" ? recordID(log, 0, 42) : "42";
  const offset = h("input", { required: true, "aria-label": "Record to prove", placeholder: `Record, such as ${example}` });
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    downloadProof(log, offset.value.trim());
  };
  const form = h("form", { class: "actions", onsubmit }, offset, h("button", {}, "Download proof"));
  const advice = [
    "A proof shows that one record is in the log. Anyone with the record and the public key can test it with ",
    h("code", {}, "jlq get LOG OFFSET | jlq audit check FILE --public-key KEY.pub"),
    ".",
  ];
  return h(
    "div",
    "page",
    polled(signal, checkpoints, { interval: 15000 }),
    card("Verification", start, report),
    card("Proof", form, h("p", {}, advice)),
  );
}

// The consumer groups of a log, and the progress of one.
import { action, readOnlyNotice } from "../action.js";
import { call, recordID } from "../api.js";
import { color, timeChart } from "../chart.js";
import { fill, h, patch } from "../dom.js";
import { duration, number, plural, time, zone } from "../format.js";
import { href } from "../route.js";
import { badge, card, empty, link, notice, polled, table, tiles } from "../ui.js";
import { deadLettersCard } from "./dead.js";
import { deadLetters } from "./overview.js";
import { resetAction } from "./reset.js";

/** @param {API.Group} group */
const state = (group) => (group.active ? badge("active", "good") : badge("idle"));

/** @param {{lag: number, age_seconds: number}} backlog */
const age = ({ lag, age_seconds }) => (lag ? duration(age_seconds) : "–");

/** @type {Record<string, (backlog: Pick<API.Group, "lag" | "age_seconds" | "dead_letters">) => import("../dom.js").Child>} */
export const backlogColumns = {
  ">Lag": ({ lag }) => number(lag),
  ">Oldest unconsumed": age,
  ">Dead letters": ({ dead_letters }) => deadLetters(dead_letters),
};

/** @param {string} log @param {string} group */
function deleteAction(log, group) {
  const path = ["logs", log, "groups", group];
  return action("Delete", {
    title: `Delete group ${group}`,
    text: "Its offsets are deleted permanently, and retention no longer keeps records for it. A later consumer with this name starts a new group.",
    danger: true,
    plan: async (_, signal) => {
      /** @type {API.GroupDetail} */
      const { lag, dead_letters, members } = await call(path, { signal });
      const kept = "They are kept, and a new group with this name inherits them. Until then, only jlq dead list shows them.";
      const effects = [
        members.length > 0 && "The group has an active consumer. It cannot be deleted until that has stopped.",
        lag > 0 && `It has not consumed ${plural(lag, "record")}.`,
        dead_letters > 0 && `It has ${plural(dead_letters, "dead letter")}. ${kept}`,
      ].map((text) => text && notice(text, "warn"));
      const run = async () => {
        await call(path, { method: "DELETE" });
        location.hash = href(path.slice(0, -1));
        return `Deleted group ${group}.`;
      };
      return { effects, run };
    },
  });
}

/** @param {API.Log} log @param {AbortSignal} signal */
export function groupsTab({ name }, signal) {
  const content = polled(signal, async (signal) => {
    /** @type {API.Log} */
    const { groups } = await call(["logs", name], { signal });
    const rows = table(
      groups,
      {
        Group: ({ group }) => link(group, ["logs", name, "groups", group]),
        State: state,
        ...backlogColumns,
        ">Actions": ({ group }) => deleteAction(name, group),
      },
      empty("No consumer groups", "A group appears when it first reads, as with ", h("code", {}, "jlq consume -g NAME"), "."),
    );
    return card("Consumer groups", null, rows);
  });
  return h("div", "page", readOnlyNotice(), content);
}

/** @param {string} name @param {API.Log} log @param {AbortSignal} signal */
export function groupTab(name, log, signal) {
  const path = ["logs", log.name, "groups", name];
  const plot = h("div", { class: "chart tall", role: "img", "aria-label": "Recent lag" });
  const reading = h("span", "muted");
  const chart = timeChart(plot, signal, [{ stroke: color("accent"), fill: color("tint"), width: 2 }], {
    cursor: { y: false, drag: { x: false } },
    hooks: {
      setCursor: [
        ({ cursor: { idx }, data }) =>
          fill(reading, typeof idx === "number" && `${time(data[0][idx])} ${zone}: ${plural(data[1][idx] ?? 0, "record")}`),
      ],
    },
  });
  const linked = log.kind !== "file"; // An offset in a file may be one of a file that has since been rotated.
  const tables = h("div", "stack");
  const details = h(
    "div",
    { class: "stack", hidden: true },
    card("Lag", reading, plot),
    tables,
    deadLettersCard(path, linked, signal),
  );

  const summary = polled(signal, async (signal) => {
    /** @type {API.GroupDetail} */
    const group = await call(path, { signal });
    details.hidden = false;
    // The history can be empty or several seconds old, so the line ends at the current value.
    const history = group.history.map((point) => [Date.parse(point.time), point.lag]);
    history.push([(history.at(-1)?.[0] ?? Date.now()) + 1000, group.lag]);
    chart.setData([history.map(([at]) => at), history.map(([, lag]) => lag)]);

    const partitions = table(group.partitions, {
      Partition: (p) => [`${p.partition}`, p.hidden && badge("hidden", "warn"), p.problem && h("div", "problem", p.problem)],
      Member: (p) => p.member?.name || p.member?.id || "–",
      ">Committed": (p) =>
        linked ? link(`${p.committed}`, ["logs", log.name], { at: recordID(log, p.partition, p.committed) }) : `${p.committed}`,
      ">Next": (p) => `${p.next}`,
      ">Lag": (p) => number(p.lag),
      ">Lost to trimming": (p) => number(p.lost),
      ">Oldest unconsumed": age,
    });
    const joined = `>Joined (${zone})`;
    const members = table(
      group.members,
      { Name: (m) => m.name || m.id, Host: (m) => m.host, ">Process": (m) => `${m.pid}`, [joined]: (m) => time(m.since) },
      empty("No members", "No consumer of this group is running."),
    );
    const actions = h("span", "actions", resetAction(name, path), deleteAction(log.name, name));
    patch(tables, card("Partitions", actions, partitions), card("Members", null, members));
    return tiles({
      Group: [name, state(group)],
      Lag: number(group.lag),
      "Oldest unconsumed": age(group),
      "Dead letters": number(group.dead_letters),
      ...(group.ordered && { Delivery: "Ordered" }),
    });
  });
  return h("div", "page", readOnlyNotice(), summary, details);
}

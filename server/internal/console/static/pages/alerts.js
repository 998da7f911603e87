// Alert rules, their state and recent notifications.
import { call } from "../api.js";
import { h } from "../dom.js";
import { duration, number, plural, time, zone } from "../format.js";
import { badge, card, empty, link, polled, table } from "../ui.js";
import { backlogColumns } from "./groups.js";

/** @param {AbortSignal} signal @returns {Promise<API.Alerts>} */
const fetchAlerts = (signal) => call(["alerts"], { signal });

/** @param {{state: string}} alert */
const firing = ({ state }) => state === "firing";

/** @param {API.Subject} subject */
const state = (subject) => badge(subject.state, firing(subject) ? "bad" : "good");

/** @param {API.Subject} subject */
const linkTo = ({ log, group }) => link(group ? `${log} / ${group}` : log, ["logs", log, ...(group ? ["groups", group] : [])]);

/** The number of firing alerts, for the navigation. Pages report errors, so this keeps the last count. @param {AbortSignal} signal */
export function firingBadge(signal) {
  let count = 0;
  return polled(signal, async (signal) => {
    count = (await fetchAlerts(signal).catch(() => undefined))?.alerts.filter(firing).length ?? count;
    return count ? badge(`${number(count)} firing`, "bad") : null;
  });
}

/** @param {AbortSignal} signal */
export function alertsPage(signal) {
  const content = polled(signal, async (signal) => {
    const { rules, alerts, events } = await fetchAlerts(signal);
    if (!rules.length) {
      const advice = ["To watch logs and groups, start the server with ", h("code", {}, "--alerts FILE"), "."];
      return card("Alerts", null, empty("No alert rules", advice));
    }
    const states = table(
      alerts.toSorted((a, b) => Number(firing(b)) - Number(firing(a))),
      {
        State: state,
        Rule: (alert) => alert.rule,
        "Log or group": (alert) => [linkTo(alert), alert.error && h("div", "problem", alert.error)],
        ...Object.fromEntries(Object.entries(backlogColumns).map(([name, cell]) => [name, (a) => (a.group ? cell(a) : "–")])),
        ">Matches": (alert) => (alert.matches ? number(alert.matches) : "–"),
        [`>Since (${zone})`]: (alert) => time(alert.since),
      },
      empty("Nothing to watch", "No log or consumer group matches a rule."),
    );
    const limits = table(rules, {
      Rule: (rule) => rule.name,
      Log: (rule) => h("code", {}, rule.log),
      Group: (rule) => (rule.group ? h("code", {}, rule.group) : "–"),
      "Fires when": (rule) => [
        rule.max_lag !== undefined && badge(`lag > ${number(rule.max_lag)}`),
        rule.max_age_seconds !== undefined && badge(`age > ${duration(rule.max_age_seconds)}`),
        rule.max_dead_letters !== undefined && badge(`dead letters > ${number(rule.max_dead_letters)}`),
        !!rule.window_seconds && badge(`matches > ${number(rule.max_matches ?? 0)} in ${duration(rule.window_seconds)}`),
        rule.max_silence_seconds !== undefined && badge(`silent > ${duration(rule.max_silence_seconds)}`),
        rule.unreadable && badge("unreadable"),
        rule.where && h("div", "wrap", h("code", {}, rule.where)),
      ],
      Notifies: (rule) => rule.notify?.join(", ") || "–",
      ">Covers": (rule) => badge(plural(rule.matched, rule.group ? "group" : "log"), rule.matched ? "" : "warn"),
    });
    const history = table(
      events,
      {
        [`Time (${zone})`]: (event) => time(event.time),
        State: state,
        Rule: (event) => event.rule,
        "Log or group": linkTo,
        Summary: (event) => h("div", "wrap", event.summary),
        Notifications: (event) =>
          event.deliveries.map(({ receiver, state, attempts, error }) => [
            badge(`${receiver}: ${state}`, state === "sent" ? "good" : state === "failed" ? "bad" : "warn"),
            error && h("div", "problem", `${error} (${plural(attempts, "attempt")})`),
          ]),
      },
      empty("No changes", "No alert has fired since the server started."),
    );
    return [card("Alerts", null, states), card("Rules", null, limits), card("Recent changes", null, history)];
  });
  return h("div", "page", content);
}

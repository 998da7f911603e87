// Signs in, draws the navigation and shows the page that the URL names.
import { access, events, setToken, token } from "./api.js";
import { dialog, field } from "./dialog.js";
import { fill, h, latest, reserved } from "./dom.js";
import { localTime, toggleLocalTime } from "./format.js";
import { alertsPage, firingBadge } from "./pages/alerts.js";
import { logPage } from "./pages/log.js";
import { overviewPage } from "./pages/overview.js";
import { searchPage } from "./pages/search.js";
import { current } from "./route.js";
import { signIn, takeLinkToken } from "./session.js";
import { toggleTheme } from "./theme.js";
import { badge, button, empty, iconButton, link, load, notice, table, toast } from "./ui.js";

const shortcuts = [
  ["/", "Edit the filter; plain words search the text"],
  [".", "In the filter, list the fields; choose one with ↓ ↑ and Enter"],
  ["g", "Go to an offset, ID or time"],
  ["l", "Start or pause the live tail"],
  ["w", "Wrap long records, or cut them off"],
  ["p", "Show the message patterns, or the records"],
  ["↓ ↑ j k", "Select the next or previous record"],
  ["PageDown PageUp", "Move by a screen"],
  ["Home End", "Go to the first or last record"],
  ["Enter", "Open the record, or zoom the histogram to the selection"],
  ["← →", "Select a bar of the histogram; with Shift, several"],
  ["-", "Zoom the histogram out"],
  ["Esc", "Close the record or dialog, or return to the list"],
  ["?", "Show this list"],
];

const header = h("header", "top");
const main = h("main");
const newSession = latest();
document.body.append(header, main);

function showShortcuts() {
  const keys = (/** @type {string} */ names) => names.split(" ").map((name) => h("kbd", {}, name));
  dialog("Keyboard shortcuts", table(shortcuts, { Keys: ([names]) => keys(names), Action: ([, text]) => text }));
}

/** @param {import("./dom.js").Child} [navigation] @param {import("./dom.js").Child} [account] */
function showHeader(navigation, account) {
  const brand = h("a", { class: "brand", href: "#/" }, h("img", { src: "static/icon.svg", alt: "" }), "jlq");
  const tools = [iconButton("?", "Keyboard shortcuts", showShortcuts), iconButton("◐", "Switch theme", toggleTheme)];
  const clock = button("Local time", toggleLocalTime, { "aria-pressed": `${localTime}` });
  fill(header, brand, navigation, h("span", "grow"), clock, tools, account);
}

/** @param {string} [problem] */
function signOut(problem) {
  newSession();
  setToken(null);
  document.querySelector("dialog")?.close();
  document.title = "Sign in · jlq";
  showHeader();
  // A header cannot hold other characters.
  const input = h("input", { type: "password", required: true, pattern: "[ -~]+", autocomplete: "current-password" });
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    start(input.value.trim());
  };
  const advice = h("p", {}, "Open the link that jlq serve printed, or enter the token from its token file.");
  const content = [problem && notice(problem, "bad"), field("Token", input), h("button", "primary", "Sign in")];
  fill(main, h("form", { class: "card stack sign-in", onsubmit }, h("h1", {}, "Sign in"), advice, content));
  input.focus();
}

/** @param {string[]} path @param {AbortSignal} signal */
async function render([section, name, ...rest], signal) {
  if (!section) return overviewPage(signal);
  if (section === "search") return searchPage(signal);
  if (section === "alerts") return alertsPage(signal);
  if (section === "logs" && name) return logPage(name, rest, signal);
  return empty("There is no such page", link("Show the logs", []));
}

/** @param {string | null} offered a token from a link or from the form */
function start(offered) {
  if (!offered && !token()) return signOut();
  const session = newSession();
  const leave = button("Sign out", () => signOut());
  showHeader(null, leave); // It must be there even if no page can be shown.
  load(main, session, async () => {
    const { accepted, problem } = await signIn(offered, session);
    if (!accepted) {
      signOut(problem);
      return null;
    }
    if (problem) toast("The link's token was not accepted, so you are still signed in with the earlier one.");
    const alerts = link(["Alerts", firingBadge(session)], ["alerts"]);
    const tabs = { Logs: link("Logs", []), Search: link("Search", ["search"]), Alerts: alerts };
    showHeader(h("nav", { class: "tabs", "aria-label": "Main" }, Object.values(tabs)), [
      !access.write && h("span", { title: access.reason }, badge("Read-only")),
      leave,
    ]);

    const view = h("div", "view");
    const newPage = latest(session);
    /** @type {string} */
    let shown;
    const route = () => {
      const { path } = current();
      if (shown === JSON.stringify(path)) return; // A page follows its own parameters.
      shown = JSON.stringify(path);
      document.querySelector("dialog")?.close();
      const section = Object.keys(tabs).find((name) => name.toLowerCase() === path[0]) ?? "Logs";
      document.title = [path[1] ?? section, "jlq"].join(" · ");
      for (const [name, tab] of Object.entries(tabs)) tab.ariaCurrent = name === section ? "page" : null;
      const signal = newPage();
      load(view, signal, () => render(path, signal));
    };
    addEventListener("hashchange", route, { signal: session });
    route();
    return view;
  });
}

events.addEventListener("unauthorized", () => signOut("The server did not accept the token."));
addEventListener("hashchange", () => location.hash.startsWith("#token=") && start(takeLinkToken()));
addEventListener("keydown", (event) => event.key === "?" && !reserved(event) && showShortcuts());
start(takeLinkToken());

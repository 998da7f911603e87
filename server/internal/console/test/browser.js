// Gives each test a browser page, and fails it on any uncaught error or violation of the content security policy.
import assert from "node:assert/strict";
import { after, describe, test } from "node:test";
import { href } from "../static/route.js";
import { privateFile } from "./fixtures.js";
import { launch, serve, timeout } from "./harness.js";

/** @typedef {import("playwright-core").Page} Page */

export const token = "write-token-0123456789";
export const readToken = "read-token-0123456789";
export const tokenFlags = ["--token-file", privateFile("token", token), "--read-token-file", privateFile("read", readToken)];

const rules = [
  { name: "behind", log: "orders", group: "billing", max_lag: 100 },
  { name: "errors", log: "orders", where: ".never", max_matches: 0, window: "5m" },
];
const [server, browser] = await Promise.all([
  serve("--write", ...tokenFlags, "--alerts", privateFile("alerts.json", JSON.stringify({ rules }))),
  launch(),
]);
after(() => Promise.all([browser.close(), server.stop()]));

export const base = server.link;

/** @type {[string, (page: Page, t: import("node:test").TestContext) => Promise<void>][]} */
const tests = [];

/** Adds a test for runBrowserTests. @param {(typeof tests)[number]} test */
export const browserTest = (...test) => tests.push(test);

// A context takes longer to start than most tests take to run, so they are reused. A blank page keeps each one's window open.
async function newContext() {
  const context = await browser.newContext({ viewport: { width: 1400, height: 850 }, colorScheme: "light" });
  context.setDefaultTimeout(timeout);
  context.setDefaultNavigationTimeout(timeout);
  return { context, devtools: await context.newCDPSession(await context.newPage()) };
}

/** @type {Awaited<ReturnType<typeof newContext>>[]} */
const idle = [];

/** @param {(typeof tests)[number][1]} run @param {import("node:test").TestContext} t */
async function inPage(run, t) {
  const { context, devtools } = idle.pop() ?? (await newContext());
  await devtools.send("Storage.clearDataForOrigin", { origin: new URL(base).origin, storageTypes: "local_storage" });
  const page = await context.newPage();
  /** @type {string[]} */
  const problems = [];
  page.on("pageerror", (error) => problems.push(error.stack ?? error.message));
  page.on("console", (message) => {
    // Chromium reports violations here, but also every response with an error status, which tests provoke.
    if (message.type() === "error" && !message.text().startsWith("Failed to load resource")) problems.push(message.text());
  });
  page.on("request", (request) => /^(blob:)?https?:\/\/127\.0\.0\.1:/.test(request.url()) || problems.push(request.url()));
  try {
    await run(page, t);
  } finally {
    await page.close();
    idle.push({ context, devtools });
    assert.deepEqual(problems, []);
  }
}

/** Runs two tests at a time, because they mostly wait. A test must not change a log that another one reads. */
export const runBrowserTests = () =>
  describe("in a browser", { concurrency: 2 }, () => {
    for (const [name, run] of tests) test(name, { timeout: 3 * timeout }, (t) => inPage(run, t));
  });

/** Signs in and opens a page. @param {Page} page @param {string[]} path @param {import("../static/route.js").Params} [params] */
export async function open(page, path, params, as = { base, token }) {
  await page.addInitScript((token) => localStorage.setItem("jlq.token:/", token), as.token);
  await page.goto(as.base + href(path, params));
}

/** Shortens the two seconds between the refreshes of a page, for a test that waits for one. @param {Page} page */
export const pollSooner = (page) =>
  page.addInitScript("{ const wait = setTimeout; window.setTimeout = (run, ms) => wait(run, ms === 2000 ? 400 : ms); }");

/** Waits for an element with some text. @param {Page} page @param {string} selector @param {string | RegExp} [hasText] */
export const see = (page, selector, hasText) => page.locator(selector, { hasText }).first().waitFor();

/** Clicks a button, in the dialog if one is open. @param {Page} page @param {string} name */
export const click = (page, name) =>
  page.locator("dialog, body:not(:has(dialog))").getByRole("button", { name, exact: true }).click();

/** Types into a field and presses Enter. @param {Page} page @param {string} label @param {string} text */
export async function enter(page, label, text) {
  const input = page.getByLabel(label, { exact: true });
  await input.fill(text);
  await input.press("Enter");
}

/** Waits until the list shows a record as selected. @param {Page} page @param {string | number} id as in the first column */
export const selected = (page, id) => see(page, '.scroller:not([aria-busy]) [aria-selected="true"] .id', new RegExp(`^${id}$`));

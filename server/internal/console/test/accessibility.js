// Runs axe-core on each kind of page, in both themes.
import assert from "node:assert/strict";
import axe from "axe-core";
import { base, browserTest, click, enter, open, see, token } from "./browser.js";
import { jlq } from "./harness.js";

/** Fails for each serious or critical violation. @param {import("./browser.js").Page} page @param {string} name of the state */
async function check(page, name) {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  const found = await page.evaluate(async () => {
    const { run } = /** @type {Window & typeof globalThis & {axe: typeof axe}} */ (window).axe;
    // The rows of a list are alike, and each costs as much time as a small page.
    const context = { exclude: [":is(.sheet, .context, .leaves, tbody) > :nth-last-child(n + 4)"] };
    const themes = { light: {}, dark: { runOnly: "color-contrast" } }; // The themes differ only in their colors.
    const lines = [];
    for (const [theme, options] of Object.entries(themes)) {
      document.documentElement.dataset.theme = theme;
      for (const animation of document.getAnimations()) animation.finish();
      const { violations } = await run(context, { ...options, resultTypes: ["violations"], preload: false });
      for (const { id, impact, nodes } of violations)
        if (impact === "serious" || impact === "critical")
          lines.push(...nodes.map((node) => `${theme}: ${id}: ${node.html}: ${node.failureSummary}`));
    }
    return lines;
  });
  assert.deepEqual(found, [], name);
}

browserTest("axe-core finds nothing serious in the explorer", async (page) => {
  const request = {
    time: "2026-03-02T08:00:00Z",
    msg: "served",
    method: "GET",
    status: 200,
    cached: true,
    trace: "at main\n".repeat(30),
  };
  const levels = ["trace", "debug", "info", "notice", "warn", "error", "fatal"];
  jlq(["append", "levels"], levels.map((level) => `${JSON.stringify({ level, ...request })}\n`).join(""));
  await open(page, ["logs", "levels"], { record: "0@6", grep: "200", sort: "time()" });
  for (const part of [".context .row", ".sheet mark", ".legend button", ".ranked"]) await see(page, part);
  await check(page, "a record");

  await open(page, ["logs", "mixed.jsonl"], { where: ".a", patterns: "1" });
  for (const part of [".patterns button", ".notes .notice"]) await see(page, part);
  await page.getByRole("combobox", { name: "Filter" }).pressSequentially(" && .l");
  await check(page, "patterns, warnings and suggestions");
  await enter(page, "Filter", ".a ==");
  await see(page, ".pointer");
  await check(page, "an invalid filter");
});

browserTest("axe-core finds nothing serious on the other pages", async (page) => {
  await page.goto(base);
  await see(page, "h1", "Sign in");
  await check(page, "sign-in");
  await enter(page, "Token", token);
  const pages = {
    "": "td .badge",
    "search?logs=exact": ".search .row",
    alerts: '[aria-label="Recent changes"] td',
    "logs/shop/segments": "td .badge",
    "logs/orders/partitions": "td button",
    "logs/orders/groups": "td a",
    "logs/exact/groups/mailer": ".excerpt",
  };
  for (const [path, content] of Object.entries(pages)) {
    await page.goto(`${base}#/${path}`);
    await see(page, content);
    await check(page, path);
  }
  await click(page, "Delete group mailer");
  await see(page, "dialog .notice");
  await check(page, "a dialog");

  await page.setViewportSize({ width: 390, height: 844 });
  await page.goto(`${base}#/logs/ledger/audit`);
  await click(page, "Verify");
  await see(page, "th", "Unsigned");
  await check(page, "a verification on a phone");
});

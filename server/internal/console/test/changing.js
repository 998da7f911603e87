// The explorer with logs that rotate, are edited or are out of order, and with many tabs.
import assert from "node:assert/strict";
import { appendFileSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { browserTest, click, open, see, selected } from "./browser.js";
import { numbered } from "./fixtures.js";
import { jlq, logs, scratch } from "./harness.js";

/** @typedef {import("./browser.js").Page} Page */

/** @param {string} name @param {number} count */
const lines = (name, count) => Array.from({ length: count }, (_, i) => `{"msg":"${name}-${i}"}\n`).join("");
const rows = (/** @type {Page} */ page) => page.locator(".scroller .content").allTextContents();

/** @param {Page} page @param {boolean} hidden */
const setHidden = (page, hidden) =>
  page.evaluate((value) => {
    Object.defineProperty(document, "hidden", { value, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"));
  }, hidden);

browserTest("after a truncation, no click, link or page shows another record as the chosen one", async (page) => {
  const file = join(logs, "truncated.jsonl");
  writeFileSync(file, lines("old", 500));
  await open(page, ["logs", "truncated.jsonl"]);
  await page.getByRole("option", { name: "old-498" }).click();
  await see(page, ".detail pre", "old-498");
  await click(page, "Show without filters");
  await selected(page, 498);
  const link = page.url();
  await see(page, ".detail pre", "old-498");
  await see(page, ".scroller .row", "old-497");

  writeFileSync(file, lines("new", 600));
  await click(page, "Download");
  await see(page, ".toast", "no longer has this record");
  await page.locator(".context .row", { hasText: "old-496" }).click();
  await see(page, ".detail .state", "rotated or replaced");
  await page.getByRole("option", { name: "old-497" }).click();
  await see(page, ".detail h2", "0@497");
  await see(page, ".detail .state", "rotated or replaced");
  await page.locator(".scroller").evaluate((scroller) => scroller.scrollTo(0, 0));
  await see(page, ".notes", "was rotated or replaced");
  await selected(page, 599);
  assert.deepEqual(
    (await rows(page)).filter((row) => !row.startsWith("new-5")),
    [],
  );

  await open(page, []);
  await see(page, "td", "truncated.jsonl");
  await page.goto(link);
  await see(page, ".notes", "was rotated or replaced");
  await see(page, ".detail .state", "rotated or replaced");
  await selected(page, 599);
});

browserTest("a filtered live tail starts again after a rotation that it did not see", async (page) => {
  const file = join(logs, "renamed.jsonl");
  writeFileSync(file, lines("old", 3));
  await open(page, ["logs", "renamed.jsonl"], { live: 1, grep: "new-1" });
  await see(page, ".toolbar .badge", "live");
  renameSync(file, join(scratch, "renamed.1"));
  await see(page, ".toolbar .badge", "reconnecting");
  writeFileSync(file, `${lines("new", 5)}{"msg":"new-1`);
  await see(page, ".notes", "was rotated or replaced");
  await see(page, ".toolbar .badge", "live");
  appendFileSync(file, '0"}\n');
  await see(page, ".row", "new-10");
  assert.deepEqual(await rows(page), ["new-1", "new-10"]);
});

browserTest("seven live tails work at once, and a hidden one misses no record", async (page, t) => {
  jlq(["append", "tabs"], numbered(0, 1));
  const others = await Promise.all(Array.from({ length: 6 }, () => page.context().newPage()));
  t.after(() => Promise.all(others.map((other) => other.close())));
  await Promise.all([page, ...others].map((tab) => open(tab, ["logs", "tabs"], { live: 1 })));
  for (const tab of [page, ...others]) await see(tab, ".toolbar .badge", "live");
  await setHidden(page, true);
  jlq(["append", "tabs"], numbered(1, 4));
  for (const other of others) await see(other, ".row", "n=3");
  await Promise.all(others.map((other) => other.close()));
  await setHidden(page, false);
  await see(page, ".row", "n=3");
  assert.deepEqual(await rows(page), [" n=0", " n=1", " n=2", " n=3"]);

  // The list holds 1,000 records. Those before them are loaded by scrolling up.
  await setHidden(page, true);
  jlq(["append", "tabs"], numbered(4, 1100));
  await setHidden(page, false);
  await see(page, ".row", "n=1099");
  const sheet = page.locator(".sheet");
  const seen = await sheet.evaluate(async (sheet) => {
    for (; sheet.querySelector(".id")?.textContent !== "0"; await new Promise(requestAnimationFrame))
      sheet.parentElement?.scrollTo(0, 0);
    sheet.parentElement?.scrollTo(0, 100 * 24);
    while (sheet.querySelector(".id")?.textContent === "0") await new Promise(requestAnimationFrame);
    return [...sheet.querySelectorAll(".id")].slice(8, 12).map((cell) => cell.textContent);
  });
  assert.deepEqual(seen, ["98", "99", "100", "101"]);
});

browserTest("a zoom shows the records of its bar, including late ones", async (page) => {
  const line = (/** @type {number} */ second, level = "info") => `{"ts":${1772438400 + second},"level":"${level}"}\n`;
  const ordered = Array.from({ length: 6000 }, (_, second) => line(second));
  writeFileSync(join(logs, "late.jsonl"), [...ordered.slice(0, 4000), line(45, "error"), ...ordered.slice(4000)].join(""));
  await open(page, ["logs", "late.jsonl"], { since: "2026-03-02T08:00:30Z" });
  await see(page, ".summary", "5,971 records");
  await page.getByRole("application").press("ArrowRight");
  await see(page, ".legend", "info30error1");
  await page.keyboard.press("Enter");
  await see(page, ".summary strong", /^31 records$/);

  await open(page, ["logs", "late.jsonl"], { level: "error" });
  await see(page, ".summary strong", /^1 record$/);
  for (const key of ["ArrowRight", "Enter"]) await page.getByRole("application").press(key);
  await page.waitForURL(/until=/);
  await selected(page, 4000);
});

browserTest("the records of a changed block are shown and marked", async (page) => {
  jlq(["append", "edited"], lines("paid", 3));
  jlq(["roll", "edited"]);
  jlq(["append", "edited"], lines("intact", 2));
  const file = join(logs, "edited", "00000000000000000000.jsonl");
  writeFileSync(file, readFileSync(file, "utf8").replace("paid-1", "paid-9"));
  await open(page, ["logs", "edited"]);
  await see(page, ".notes", /offsets 0 to 2 .*checksum mismatch/);
  await selected(page, 4);
  const marked = page.locator(".scroller .row", { hasText: "checksum mismatch" });
  assert.deepEqual(await marked.locator(".message").allTextContents(), ["paid-0", "paid-9", "paid-2"]);
  await page.getByRole("option", { name: "paid-9" }).click();
  await see(page, ".detail .notice", "may be wrong");
  await click(page, "Export");
  await see(page, "dialog .notice", "checksum mismatch");

  await open(page, ["search"], { logs: "edited", grep: "paid-9" });
  await see(page, ".search .row", "checksum mismatch");
});

// The count, the histogram, the top values and the notices of a log that changes or has unusual records.
import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { browserTest, click, enter, open, see, selected } from "./browser.js";
import { numbered } from "./fixtures.js";
import { jlq, logs } from "./harness.js";

/** @typedef {import("./browser.js").Page} Page */

/** Returns a line for each record. A string is a line itself. @param {unknown[]} records */
const lines = (records) => records.map((record) => `${typeof record === "string" ? record : JSON.stringify(record)}\n`).join("");
const write = (/** @type {string} */ name, /** @type {unknown[]} */ records) => writeFileSync(join(logs, name), lines(records));
const append = (/** @type {string} */ name, /** @type {unknown[]} */ records) => appendFileSync(join(logs, name), lines(records));
const texts = (/** @type {Page} */ page, /** @type {string} */ selector) => page.locator(selector).allTextContents();
const total = (/** @type {Page} */ page, /** @type {number} */ n) =>
  see(page, ".summary strong", new RegExp(`^${n.toLocaleString("en-US")} records?$`));

/** Returns events that alternate between two regions. @param {number} from @param {number} to */
const events = (from, to) =>
  Array.from({ length: to - from }, (_, i) => ({
    ts: 1772438400 + from + i,
    level: "info",
    region: ["eu", "us"][(from + i) % 2],
  }));

/** Waits until the heading, the legend and the top values count so many events. @param {Page} page @param {number} n */
async function allCount(page, n) {
  await total(page, n);
  await see(page, ".legend button", new RegExp(`^info${n}$`));
  await see(page, ".share", new RegExp(`^eu${n / 2}$`));
}

browserTest("the figures follow the list after End, in a live tail, after a pause and in another order", async (page) => {
  write("followed.jsonl", events(0, 80));
  await open(page, ["logs", "followed.jsonl"]);
  await allCount(page, 80);
  append("followed.jsonl", events(80, 100));
  await click(page, "End");
  await allCount(page, 100);

  await click(page, "Live tail");
  await see(page, ".toolbar .badge", "live");
  await page.locator(".share", { hasText: "eu" }).focus();
  append("followed.jsonl", events(100, 106));
  await see(page, ".sheet .id", /^105$/);
  assert.deepEqual(await texts(page, ".summary strong"), ["106 records"]); // It does not wait for a count.
  await allCount(page, 106);
  await see(page, ".share:focus", "eu53");

  await click(page, "Pause");
  append("followed.jsonl", events(106, 600)); // More than a page.
  await click(page, "Live tail");
  await allCount(page, 600);
  await click(page, "Pause");
  append("followed.jsonl", events(600, 610));
  await click(page, "Patterns");
  await see(page, ".patterns b", "610");
  await allCount(page, 610);
  append("followed.jsonl", events(610, 620));
  await click(page, "Patterns");
  await allCount(page, 620);
  append("followed.jsonl", events(620, 630));
  await click(page, "Sort by level()");
  await allCount(page, 630);
});

browserTest("a count that is slower than the live tail of a topic counts each record once, and notices a trim", async (page) => {
  jlq(["topic", "create", "racing", "--partitions", "2"]);
  jlq(["append", "racing"], numbered(0, 4));
  const { promise: released, resolve: release } = Promise.withResolvers();
  await page.route(/\/count\?/, (route) => released.then(() => route.continue()));
  await open(page, ["logs", "racing"], { live: 1, where: ".n != 5" });
  await see(page, ".toolbar .badge", "live");
  jlq(["append", "racing"], numbered(4, 8));
  for (const n of [4, 6, 7]) await see(page, ".row", `n=${n}`);
  release(null);
  assert.equal(await page.locator(".summary strong").textContent(), "7 records");

  jlq(["append", "--segment-records", "10", "shrinking"], numbered(0, 30));
  await open(page, ["logs", "shrinking"]);
  await total(page, 30);
  jlq(["trim", "shrinking", "--before", "20", "--execute"]);
  await click(page, "End");
  await total(page, 10);
});

browserTest("a live tail applies Since, and counts a relative time from its start", async (page) => {
  const event = (/** @type {string} */ msg, ts = "2999-01-01T00:00:00Z") => ({ ts, msg });
  write("recent.jsonl", [event("old", "2020-01-01T00:00:00Z"), event("first")]);
  /** @type {Set<string | null>} */
  const moments = new Set();
  page.on(
    "request",
    (request) => /count\?|limit=1000/.test(request.url()) && moments.add(new URL(request.url()).searchParams.get("now")),
  );
  await open(page, ["logs", "recent.jsonl"], { since: "-2m", live: 1 });
  await see(page, ".toolbar .badge", "live");
  append("recent.jsonl", [event("late", "2020-01-02T00:00:00Z"), event("second")]);
  await see(page, ".row", "second");
  assert.deepEqual(await texts(page, ".sheet .message"), ["first", "second"]);
  await total(page, Number(jlq(["count", "recent.jsonl", "--since", "-2m"])));
  assert.equal(moments.size, 1);
  assert.ok(!moments.has(null));
});

browserTest("lines of plain text count wherever they are listed, and each is reported once where it is not", async (page) => {
  write("crashed.jsonl", [...events(0, 2), "panic: runtime error", { note: "untimed" }]);
  await open(page, ["logs", "crashed.jsonl"]);
  await total(page, Number(jlq(["count", "crashed.jsonl"])));
  await enter(page, "Search text", "panic");
  await total(page, Number(jlq(["grep", "-c", "panic", "crashed.jsonl"])));
  await see(page, ".sheet mark", "panic");
  assert.deepEqual(await texts(page, ".notes p"), []);
  await enter(page, "Search text", "untimed");
  await see(page, ".sheet mark", "untimed");
  await see(page, ".summary", "1 record1 without a time");

  append("crashed.jsonl", ["", ...events(2, 4)]);
  await open(page, ["logs", "crashed.jsonl"], { where: ".region" });
  await allCount(page, 4);
  const notices = await texts(page, ".notes p, .fields .notice");
  assert.deepEqual(notices.map((text) => text.split(":")[0]).sort(), [
    "Skipped at least 2 invalid or damaged records.",
    "skipped 1 record at 0@2",
    "skipped 1 record at 0@4",
  ]);
});

browserTest("a time that stands for none is counted beside the chart", async (page) => {
  const unset = [{ ts: "0001-01-01T00:00:00Z" }, { ts: "9999-12-31T23:59:59Z" }];
  write("unset.jsonl", [...events(0, 50), ...unset]);
  await open(page, ["logs", "unset.jsonl"]);
  await see(page, ".summary", /^52 records2 without a (usable )?time$/);
  await see(page, ".caption", "2026-03-02 UTC · 1s per bar");
  write("only-unset.jsonl", unset);
  await open(page, ["logs", "only-unset.jsonl"]);
  await total(page, 2);
});

browserTest("the top values of an array count all records, and an empty string has one pair of quotes", async (page) => {
  write("tagged.jsonl", [...Array(2500).fill({ tags: ["early", ""] }), { tags: ["late", ""], name: "" }]);
  await open(page, ["logs", "tagged.jsonl"], { record: "0@2500" });
  await see(page, ".share", "early");
  assert.deepEqual(await texts(page, ".share"), ['""2,501', "early2,500", "late1"]);
  const shown = (/** @type {Element} */ value) =>
    [getComputedStyle(value, "::before").content, value.textContent, getComputedStyle(value, "::after").content].join(" ");
  assert.equal(await page.locator(".leaves .value").last().evaluate(shown), 'none "" none');
});

browserTest("a notice goes with its cause", async (page) => {
  write("awaited.jsonl", events(0, 2));
  await page.route(/\/(count|fields)\?/, (route) => route.abort());
  await open(page, ["logs", "awaited.jsonl"], { where: ".alarm", live: 1 });
  for (const part of [".histogram", ".fields"]) await see(page, `${part} .notice`, "cannot be reached");
  await page.unrouteAll();
  await total(page, 0);
  await see(page, ".notes", ".alarm");
  append("awaited.jsonl", [{ ...events(2, 3)[0], alarm: true }]);
  await total(page, 1);
  await page.waitForFunction(() => !document.querySelector(".explorer .notice"));
  await click(page, "Pause");

  await open(page, ["logs", "awaited.jsonl"], { columns: ".ts", at: "500" });
  await see(page, ".notes", "500");
  await click(page, "Start");
  await selected(page, 0);
  assert.deepEqual(await texts(page, ".notes p"), []);
});

browserTest("only the user's scrolling pauses the live tail", async (page) => {
  write("stretched.jsonl", events(0, 300));
  await open(page, ["logs", "stretched.jsonl"], { live: 1 });
  await total(page, 300);
  await see(page, ".toolbar .badge", "live");
  // Each list of heights is applied within one frame. The browser then reports its own scrolling before the new size.
  await page.locator(".explorer").evaluate(async (explorer) => {
    for (const heights of [[900], [500], [1000, 600], [640]]) {
      for (const height of heights) {
        explorer.style.flex = `0 0 ${height}px`;
        explorer.getBoundingClientRect();
      }
      for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame);
    }
  });
  assert.deepEqual(await texts(page, ".toolbar .badge"), ["live"]);
  await page.locator(".scroller").hover();
  await page.mouse.wheel(0, -100);
  await see(page, ".toolbar .badge", "paused");
});

browserTest("a time range in a log without times says why nothing matches", async (page) => {
  await open(page, ["logs", "exact"], { since: "-1h" });
  await total(page, 0);
  await see(page, ".list .state", /^No records matchClear the query$/);
  assert.match((await texts(page, ".notes p")).join("\n"), /^.*no record has a timestamp.*$/);
});

browserTest("a field with more values than the server counts shows examples", async (page) => {
  writeFileSync(join(logs, "distinct.jsonl"), numbered(0, 100_001));
  await open(page, ["logs", "distinct.jsonl"]);
  await page.locator("summary", { hasText: ".n" }).click();
  await see(page, ".values", "Too many values to count");
});

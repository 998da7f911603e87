// Long and nested records: their rows, their columns, and their texts when they are open.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { browserTest, click, enter, open, see, selected } from "./browser.js";
import { markup } from "./fixtures.js";
import { jlq, logs } from "./harness.js";

/** @typedef {import("./browser.js").Page} Page */

const lines = (/** @type {unknown[]} */ records) => records.map((record) => `${JSON.stringify(record)}\n`).join("");
const write = (/** @type {string} */ name, /** @type {unknown[]} */ records) => writeFileSync(join(logs, name), lines(records));
const texts = (/** @type {Page} */ page, /** @type {string} */ selector) => page.locator(selector).allTextContents();

browserTest("the rows of a transcript show summaries, and those of a search show the match", async (page) => {
  const turn = (/** @type {string} */ say) => ({ id: "c".repeat(300), turn: { who: "bot", parts: [{ say }] } });
  const long = `Good morning. ${"The pump hums. ".repeat(2000)}A walrus came.`;
  write("chat.jsonl", [turn(`Look: ${markup}.`), turn(long), turn("Good night."), { level: "warn", msg: "slow" }]);
  await open(page, ["logs", "chat.jsonl"], { record: "0@0" });
  await see(page, ".context .row", "say: Good night.");
  await see(page, ".sheet .row", "slow");
  const rows = await texts(page, ".sheet .content");
  assert.ok(rows[0].startsWith(`who=bot say: Look: ${markup}. [… `), rows[0]);
  assert.match(rows[1], /^who=bot say: Good morning\. .*… \[… 30\.\d kB\]$/);
  assert.equal(rows[3], "slow");
  assert.equal(await page.locator("main img, .row b").count(), 0);
  await click(page, "Wrap");
  await see(page, ".sheet .key", "id=");

  await open(page, ["logs", "chat.jsonl"], { grep: "walrus" });
  await see(page, ".sheet mark", "walrus");
  await open(page, ["search"], { logs: "chat.jsonl", grep: "walrus" });
  await see(page, ".search .row", "A walrus came.");

  await page.setViewportSize({ width: 390, height: 844 });
  await open(page, ["logs", "chat.jsonl"]);
  assert.equal(await page.locator(".sheet .content").nth(2).innerText(), "bot Good night.");
});

browserTest("a search keeps the summaries of a log, and leaves none behind in flat data", async (page) => {
  const turn = (/** @type {string} */ say) => ({ id: 1, turn: { parts: [{ say }] } });
  const dump = turn(`${"x".repeat(2000)}Zeppelin${"x".repeat(2000)}`);
  write("dump.jsonl", [turn("Good morning."), dump, turn("Good night.")]);
  const match = /say: …x+Zeppelinx+… \[/;
  await open(page, ["logs", "dump.jsonl"], { grep: "Zeppelin" });
  await see(page, ".sheet .content", match);
  await enter(page, "Search text", "");
  await see(page, ".sheet .content", "say: Good night.");
  await enter(page, "Search text", "Zeppelin");
  await see(page, ".summary strong", /^1 record$/);
  await selected(page, 1);
  assert.match((await texts(page, ".sheet .content")).join(), match);

  write("one-turn.jsonl", [{ town: "Bath" }, turn("Good morning."), { town: "Wells" }]);
  await open(page, ["logs", "one-turn.jsonl"], { grep: "morning" });
  await see(page, ".sheet .content", "say: Good morning.");
  await enter(page, "Search text", "");
  await see(page, ".sheet .content", "town=Wells");
});

browserTest("a few nested records do not change the rows of flat data, and requests and orders keep theirs", async (page) => {
  const notes = [{ text: "Try again later." }];
  write("towns.jsonl", [{ town: "New Haven" }, { town: "Bath", notes }, { town: "Wells" }]);
  write("changes.jsonl", [{ action: "delete", user: "ana", notes }]);
  write("sales.jsonl", [{ sale: 1014, buyer: "ana", total: 175, notes }]);
  for (const name of ["towns.jsonl", "changes.jsonl", "sales.jsonl"]) {
    await open(page, ["logs", name]);
    await see(page, "h1", name);
    await see(page, ".sheet .content", 'notes=[{"text":"Try again later."}]');
  }
});

browserTest("a column shows a field that follows a long text, also in a filtered topic and in a live tail", async (page) => {
  const call = (/** @type {number} */ n) => ({ prompt: "x".repeat(20000), n, steps: [{ ms: n }, { ms: markup }] });
  jlq(["topic", "create", "calls", "--partitions", "2"]);
  jlq(["append", "--key", "n", "calls"], lines([1, 2, 3, 4, 5, 6].map(call)));
  await open(page, ["logs", "calls"], { columns: ".n", where: ".n != 3", sort: ".n:desc" });
  await page.waitForFunction(() => document.querySelectorAll(".sheet .cell .number").length === 5);
  assert.deepEqual(await texts(page, ".sheet .cell"), ["6", "5", "4", "2", "1"]);

  await open(page, ["logs", "calls"], { columns: ".steps[].ms,.absent", where: ".n == 7", live: "1" });
  await see(page, ".toolbar .badge", "live");
  jlq(["append", "calls"], lines([call(7)]));
  await see(page, ".sheet .cell", "7, ");
  assert.deepEqual(await texts(page, ".sheet .cell"), [`7, ${markup}`, ""]);

  await open(page, ["logs", "calls"], { columns: ".n[" });
  await see(page, ".notes", "The columns of long records are incomplete");
});

browserTest("a long text has the width of the panel and real line breaks, and is folded", async (page) => {
  const text = Array.from({ length: 100 }, (_, n) => `${n}\t${markup}`).join("\r\n");
  write("letter.jsonl", [{ conversation: { attachments: [{ description: `${text}\u202e` }] }, smiles: `a${"😀".repeat(500)}` }]);
  await open(page, ["logs", "letter.jsonl"], { record: "0@0" });
  const field = page.locator(".leaves > div").first();
  const value = field.locator(".value");
  const shown = text.replaceAll("\r", "");
  assert.equal(await value.textContent(), `${shown.split("\n", 12).join("\n")}\n`);
  assert.equal((await value.boundingBox())?.width, (await page.locator(".leaves").boundingBox())?.width);
  assert.match((await page.locator(".leaves .value").last().textContent()) ?? "", /^a😀+$/u);
  await field.getByRole("button", { name: "Show more" }).click();
  assert.equal(await value.textContent(), `${shown}\\u202e`);
  assert.equal(await page.locator(".detail :is(img, b)").count(), 0);
  await click(page, "Fold");
  await see(page, ".leaves .fold", /\d characters hidden/);
});

browserTest("an open record shows the text around a match, in a text of 5 MB and after thousands of values", async (page) => {
  const filler = "the pump hums along\n".repeat(125_000);
  const turns = Array.from({ length: 2000 }, (_, n) => ({ text: n === 1500 ? "a walrus" : "nothing" }));
  write("haystack.jsonl", [{ text: `${filler}the Zeppelin has landed\n${filler}` }, { turns }]);
  /** @param {string} word */
  const inSight = (word) =>
    page.waitForFunction((word) => {
      const mark = document.querySelector(".leaves mark");
      const { x = 0, y = 0 } = mark?.getBoundingClientRect() ?? {};
      return mark?.textContent === word && document.elementFromPoint(x + 2, y + 2) === mark;
    }, word);
  await open(page, ["logs", "haystack.jsonl"], { where: "zeppelin", record: "0@0" });
  await inSight("Zeppelin");
  await see(page, ".detail pre mark");
  assert.match(
    (await texts(page, ".leaves .value"))[0],
    /^(the pump hums along\n){2}the Zeppelin has landed(\nthe pump hums along){9}$/,
  );
  await page.locator(".leaves").getByRole("button", { name: "Show earlier" }).click();
  await inSight("Zeppelin");
  await see(page, ".leaves .fold", "2,449,960 characters hidden");

  await open(page, ["logs", "haystack.jsonl"], { grep: "wal+rus", regex: "1", record: "0@1" });
  await inSight("walrus");
  assert.equal((await texts(page, ".leaves dt")).at(-1), ".turns[1500].text");
  await see(page, ".detail .notice", "Only the first 500 values are shown, and 1 later value with a match.");
});

browserTest("a record without a time is counted beside the chart, and causes no warning", async (page) => {
  write("untimed.jsonl", [{ ts: "2026-03-02T08:00:00Z" }, { title: "notes" }, { ts: "2026-03-02T08:01:00Z" }]);
  await open(page, ["logs", "untimed.jsonl"]);
  await see(page, ".summary", "1 without a time");
  assert.equal(await page.locator(".notes").textContent(), "");
});

browserTest("on a phone, the records come first, and a control that is in use stays in sight", async (page) => {
  await page.setViewportSize({ width: 390, height: 844 });
  await open(page, ["logs", "shop"]);
  await selected(page, 2999);
  await see(page, ".summary", "3,000 records");
  const list = await page.locator(".list").boundingBox();
  assert.ok(list && list.y < 0.4 * 844 && list.y + list.height <= 844, JSON.stringify(list));

  const controls = ["Search text", "Level", "Since"].map((label) => page.getByLabel(label, { exact: true }));
  const parts = [...controls, page.locator(".chart"), page.getByText("Export", { exact: true })];
  const visible = () => Promise.all(parts.map((part) => part.isVisible()));
  assert.deepEqual(await visible(), [false, false, false, false, false]);
  await click(page, "Tools");
  assert.deepEqual(await visible(), [true, true, true, true, true]);
  await controls[0].fill("timeout");
  await controls[1].selectOption("warn");
  await click(page, "Tools");
  assert.deepEqual(await visible(), [true, true, false, false, false]);
});

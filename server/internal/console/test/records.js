// The tools of the records page: columns, wrap, highlights, completion, words, local time, export, patterns, sorting and relations.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { browserTest, click, enter, open, see, selected } from "./browser.js";
import { markup, numbered } from "./fixtures.js";
import { jlq, logs } from "./harness.js";

/** @typedef {import("./browser.js").Page} Page */

/** @param {string} name @param {unknown[]} records */
const write = (name, records) => writeFileSync(join(logs, name), records.map((record) => `${JSON.stringify(record)}\n`).join(""));
const texts = (/** @type {Page} */ page, /** @type {string} */ selector) => page.locator(selector).allTextContents();
const box = (/** @type {Page} */ page, /** @type {string} */ label) => page.getByLabel(label, { exact: true });
const total = (/** @type {Page} */ page, /** @type {number} */ n) => see(page, ".summary strong", new RegExp(`^${n} records?$`));

browserTest("a log of requests gets columns, which can be changed and are kept in the URL", async (page) => {
  const request = { cookie: "c".repeat(3000), method: "GET", uri: "/cart" };
  const fields = { request, result: { status: "OK", status_code: 200 }, user: { name: "ana" }, "a.b,c": [1, 2] };
  write("access.jsonl", [fields, { pad: "p".repeat(20000), ...fields }]);
  await open(page, ["logs", "access.jsonl"]);
  await selected(page, 1);
  await see(page, ".sheet .row:last-child .cell", "ana");
  assert.deepEqual(await texts(page, ".sheet .cell"), ["GET", "200", "/cart", "ana", "GET", "200", "/cart", "ana"]);
  assert.deepEqual(await texts(page, ".sheet .row:first-child .key"), ["result=", "user=", "a.b,c=", "request="]);
  await click(page, "Remove the column .request.method");
  const field = page.locator("details", { hasText: '."a.b,c"[]' });
  await field.evaluate((details) => details.setAttribute("open", ""));
  await field.getByRole("button", { name: "Add column" }).click();
  await page.locator(".sheet .row").first().click();
  await click(page, "Add the column .result.status");
  await page.reload();
  await see(page, ".sheet .cell");
  assert.deepEqual(await texts(page, ".sheet .row:first-child .cell"), ["200", "/cart", "ana", "1, 2", "OK"]);
  await page.evaluate(() => location.replace("#/logs/access.jsonl?columns=.user.name"));
  await page.locator(".detail").waitFor({ state: "hidden" });
  await click(page, "Remove the column .user.name");
  assert.deepEqual(await texts(page, ".cell"), []);
});

browserTest("automatic columns give way to the message, and chosen ones stay", async (page) => {
  const fields = { method: "POST", status: 503, path: `/v1/${"items/".repeat(20)}`, user: "ana" };
  const msg = "the database pool is exhausted, so the request was refused";
  write("served.jsonl", [{ time: "2026-03-02T08:00:00Z", level: "error", msg, ...fields }]);
  /** @param {number} columns @param {number} characters at least, for the message */
  const expect = async (columns, characters) => {
    await page.waitForFunction((n) => document.querySelector(".sheet .cells")?.children.length === n + 1, columns);
    const room = await page.locator(".sheet .content").evaluate((content) => {
      const message = content.querySelector(".message") ?? content;
      return (content.getBoundingClientRect().width / message.getBoundingClientRect().width) * message.textContent.length;
    });
    assert.ok(Math.round(room) >= characters, `${room} characters beside ${columns} columns`);
  };
  await open(page, ["logs", "served.jsonl"]);
  await expect(4, 40);
  await page.locator(".sheet .row").click();
  await expect(2, 40);
  await click(page, "Close the record");
  await expect(4, 40);
  await page.setViewportSize({ width: 390, height: 844 });
  await expect(0, 20);
  await see(page, ".sheet .key", "method=");
  await open(page, ["logs", "served.jsonl"], { columns: ".method,.status" });
  await expect(2, 1);

  jlq(["topic", "create", "payment-events", "--partitions", "2"]);
  jlq(["append", "payment-events"], JSON.stringify({ time: "2026-03-02T08:00:00Z", level: "error", msg: "pool exhausted" }));
  await open(page, ["logs", "payment-events"]);
  await expect(0, 20);

  write("unsaid.jsonl", [fields]); // Without a message, the columns are what a row says.
  await open(page, ["logs", "unsaid.jsonl"]);
  await see(page, ".sheet .cell", "ana");

  await page.setViewportSize({ width: 1280, height: 844 });
  await open(page, ["logs", "served.jsonl"]);
  await page.locator(".sheet .row").click();
  await page.locator(".detail .leaves > div", { hasText: ".level" }).hover();
  await click(page, "Add the column .level");
  await expect(5, 1); // The columns that gave way to the open record are kept.
});

browserTest("short messages leave room for the status beside an open record, until a long one is shown", async (page) => {
  const request = { time: "2026-03-02T08:00:00Z", level: "info", method: "GET", status: 418, uri: "/items/7" };
  const startup = { ...request, msg: "the server is listening, and its cache is warm" };
  write("handled.jsonl", [startup, ...Array(100).fill({ ...request, msg: "handled request" })]);
  await page.setViewportSize({ width: 1280, height: 844 });
  await open(page, ["logs", "handled.jsonl"]);
  await selected(page, 100);
  await page.locator(".sheet .row").last().click();
  await see(page, ".detail .leaves");
  await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))); // The list has its new size.
  assert.deepEqual(await texts(page, ".sheet .row:last-child .cell"), ["GET", "418", "/items/7"]);
  const overflow = (/** @type {Element} */ message) =>
    message.getBoundingClientRect().right - (message.parentElement?.getBoundingClientRect().right ?? 0);
  assert.ok((await page.locator(".sheet .message").last().evaluate(overflow)) <= 0);

  await page.locator(".scroller").evaluate((scroller) => scroller.scrollTo(0, 0));
  await see(page, ".sheet .message", "listening");
  assert.ok(!(await texts(page, ".sheet .cell")).includes("418"));
});

browserTest("going to a record that the filter hides says so, and offers to show it", async (page) => {
  jlq(["append", "sieve"], numbered(0, 100));
  await open(page, ["logs", "sieve"], { where: ".n == 10 || .n == 90" });
  await selected(page, 90);
  for (const [place, lands, note] of /** @type {const} */ ([
    ["5", 10, "The filter hides record 5."],
    ["95", 90, "The filter hides record 95."],
    ["10", 10, ""],
    ["500", 90, ""],
    ["0@5", 10, "The filter hides record 0@5."],
  ])) {
    await enter(page, "Go to", place);
    await selected(page, lands);
    assert.deepEqual(await texts(page, ".missed"), [note && `${note}Show it without filters`]);
  }
  await click(page, "Show it without filters");
  await selected(page, 5);
  assert.deepEqual(await texts(page, ".missed"), [""]);

  for (const query of [{ level: "fatal" }, { since: "2026-03-02T09:00:00Z" }]) {
    await open(page, []);
    await open(page, ["logs", "orders"], query);
    await enter(page, "Go to", "orders-1@3");
    await see(page, ".missed", "The filter hides record orders-1@3.");
  }
});

browserTest("the filter's placeholder is a valid filter", async (page) => {
  write("example.jsonl", [{ msg: "timeout", service: "payments", status: 503 }, { msg: "timeout" }]);
  await open(page, ["logs", "example.jsonl"]);
  await enter(page, "Filter", (await box(page, "Filter").getAttribute("placeholder")) ?? "");
  await total(page, 1);
});

browserTest("wrapped rows adjoin while the keyboard, scrolling, the slider and the live tail move them", async (page) => {
  const record = (/** @type {number} */ n) => `${JSON.stringify({ n, msg: "line\n".repeat(n % 5) })}\n`;
  jlq(["append", "tall"], Array.from({ length: 500 }, (_, n) => record(n)).join(""));
  /** @param {number} id must be selected and wholly in sight */
  const check = async (id) => {
    await selected(page, id);
    const { gaps, tallest, visible } = await page.locator(".scroller").evaluate((scroller) => {
      const rows = [...scroller.querySelectorAll(".row")].map((row) => row.getBoundingClientRect());
      const [all, one] = [scroller, scroller.querySelector('[aria-selected="true"]')].map((e) => e?.getBoundingClientRect());
      return {
        gaps: rows.slice(1).filter((row, i) => Math.abs(row.top - rows[i].bottom) > 1).length,
        tallest: Math.max(...rows.map((row) => row.height)),
        visible: all && one && one.top >= all.top - 1 && one.bottom <= all.bottom + 1,
      };
    });
    assert.deepEqual({ gaps, tall: tallest > 72, visible }, { gaps: 0, tall: true, visible: true }, `at ${id}`);
  };
  await open(page, ["logs", "tall"]);
  await total(page, 500);
  await see(page, ".scroller:focus [aria-selected]");
  await page.keyboard.press("w");
  await check(499);
  await page.keyboard.type("k".repeat(12));
  await check(487);
  await page.getByRole("slider").fill("0.5");
  await check(250);
  // Rows above get their heights, and an earlier page arrives, without moving what is in sight.
  const moves = await page.locator(".scroller").evaluate(async (scroller) => {
    const moves = new Set();
    for (let i = 0; i < 6; i++) {
      const row = scroller.querySelectorAll(".row")[10] ?? scroller;
      const { top } = row.getBoundingClientRect();
      scroller.scrollBy(0, -200);
      await new Promise(requestAnimationFrame);
      if (i === 0) while (scroller.scrollTop < 2000) await new Promise(requestAnimationFrame);
      else moves.add(Math.round(row.getBoundingClientRect().top - top));
    }
    return [...moves];
  });
  assert.deepEqual(moves, [200]);
  await click(page, "Live tail");
  await see(page, ".toolbar .badge", "live");
  jlq(["append", "tall"], record(504));
  await see(page, ".sheet .row", "n=504");
  await page.waitForFunction(() => {
    const [list, row] = [".scroller", ".sheet .row:last-child"].map((s) => document.querySelector(s)?.getBoundingClientRect());
    return list && row && Math.abs(list.bottom - row.bottom) <= 1;
  });
  await see(page, ".toolbar .badge", "live");
});

browserTest("matches are highlighted as text, and a pathological expression does not hang the page", async (page) => {
  write("marks.jsonl", [{ msg: `${markup} A.B axb` }, { msg: `${"a".repeat(60)}!` }]);
  await open(page, ["logs", "marks.jsonl"], { grep: "<B>bold</b> a.b", record: "0@0" });
  await see(page, ".detail pre mark");
  await see(page, ".sheet mark");
  assert.deepEqual(await texts(page, ".sheet mark"), ["<b>bold</b> A.B"]);
  assert.equal(await page.locator(".sheet b, .detail b").count(), 0);
  await page.getByRole("checkbox", { name: "Regular expression" }).check();
  await enter(page, "Search text", String.raw`\ a.b|z*`);
  await see(page, ".sheet mark", "axb");
  assert.deepEqual(await texts(page, ".sheet mark"), [" A.B", " axb"]);
  await enter(page, "Search text", "[[:alpha:]]");
  await see(page, ".notes", "cannot read this regular expression");
  await page.evaluate("{ const wait = setTimeout; window.setTimeout = (run, ms) => wait(run, ms > 10000 ? 100 : ms); }");
  await enter(page, "Search text", "(a+)+b|!");
  await see(page, ".notes", "takes the browser too long");
  await see(page, ".sheet .row", "aaa!");
});

browserTest("the filter completes fields", async (page) => {
  write("dotted.jsonl", [{ "log.level": "warn", logger: "db", msg: "connection refused" }, { msg: "user=bob" }]);
  await open(page, ["logs", "dotted.jsonl"]);
  await see(page, ".fields .path");
  const filter = page.getByRole("combobox", { name: "Filter" });
  await filter.pressSequentially("exists(.log");
  assert.deepEqual(await texts(page, "#completions > *"), ['."log.level"', ".logger"]);
  await filter.press("ArrowDown");
  await see(page, `#${await filter.getAttribute("aria-activedescendant")}[aria-selected="true"]`, "log.level");
  await filter.press("Enter");
  await filter.pressSequentially(') && .msg != " .l');
  assert.equal(await filter.getAttribute("aria-expanded"), "false");
  await filter.pressSequentially('" && .ger');
  await page.getByRole("option", { name: ".logger" }).click();
  assert.equal(await filter.inputValue(), 'exists(."log.level") && .msg != " .l" && .logger');
  await filter.press("Enter");
  await total(page, 1);
});

browserTest("the filter takes words and pairs, as browse does", async (page) => {
  write("short.jsonl", [
    { level: "error", msg: "Connection was refused", user: "bob", n: 1 },
    { level: "error", msg: "refused: no connection, or none free", user: "ann", n: 2 },
    { level: "info", msg: "user=bob left", user: "cy", n: 3 },
  ]);
  await open(page, ["logs", "short.jsonl"]);
  /** @type {[string, number][]} */
  const filters = [
    ["user=bob level=error", 1],
    ["true", 3],
    ['"no connection"', 1],
    ["connection REFUSED", 2],
  ];
  for (const [text, count] of filters) {
    await enter(page, "Filter", text);
    await total(page, count);
    assert.equal(await box(page, "Filter").inputValue(), text);
  }
  await see(page, ".sheet mark", /^Connection$/);
  await see(page, ".sheet mark", /^refused$/);

  // A click on a value adds a condition, and parentheses enclose only the expression.
  await enter(page, "Filter", "user=cy");
  await total(page, 1);
  await enter(page, "Filter", "refused && .n < 2 || .n > 1");
  await total(page, 2);
  await see(page, ".sheet mark", /^refused$/);
  await click(page, 'Exclude .user "bob"');
  await page.waitForURL(/user/);
  assert.equal(await box(page, "Filter").inputValue(), 'refused && (.n < 2 || .n > 1) && .user != "bob"');

  await enter(page, "Filter", "level=error n>=2");
  await see(page, ".query .notice.bad", "only = makes a pair");
  await see(page, ".pointer mark", "n");
  await enter(page, "Filter", "user=bob=");
  await see(page, ".pointer mark", "u");
  await see(page, ".query .notice.bad", "in double quotes");
  await enter(page, "Filter", '"user=bob"');
  await see(page, ".sheet mark", "user=bob");
  await enter(page, "Filter", ": no connection, or !");
  await click(page, "Search for this text");
  assert.equal(await box(page, "Search text").inputValue(), ": no connection, or !");
});

browserTest("local time applies to rows, buckets and entered times, and a URL keeps its meaning", async (page) => {
  const devtools = await page.context().newCDPSession(page);
  await devtools.send("Emulation.setTimezoneOverride", { timezoneId: "Europe/Berlin" });
  // The clocks change on 29 March. The last record is in the first hour of its day.
  write("spring.jsonl", [{ ts: "2026-02-01T12:00:00Z" }, { ts: "2026-04-10T21:30:00Z" }, { ts: "2026-04-10T22:30:00Z" }]);
  await open(page, ["logs", "spring.jsonl"]);
  await see(page, ".sheet time", "2026-04-11 00:30");
  await see(page, ".caption", "Europe/Berlin · 1d per bar");
  for (const key of ["ArrowLeft", "Enter"]) await page.getByRole("application").press(key);
  await total(page, 1);
  assert.equal(await box(page, "Since").inputValue(), "2026-04-11T00:00:00+02:00");
  await box(page, "Until").fill("");
  await enter(page, "Since", "2026-04-10 23:00");
  await total(page, 2);

  await click(page, "Local time"); // The same URL, as a reader in UTC sees it.
  await see(page, ".query .notice", "The times of this query are in Europe/Berlin");
  await see(page, ".sheet time", "2026-04-10 21:30");
  await total(page, 2);
  await click(page, "Use UTC");
  await total(page, 0);
});

browserTest("an open record has the time of its row in a URL from another zone", async (page) => {
  write("wall.jsonl", [{ ts: "2026-04-10 22:30:00" }]);
  await open(page, ["logs", "wall.jsonl"], { since: "2026-04-10 22:00", zone: "Europe/Berlin", record: "0" });
  await see(page, ".sheet time", "2026-04-10 22:30"); // The record is read in the server's zone.
  await see(page, ".detail", /2026-04-10 22:30\S* UTC/);
});

browserTest("a sorted list says what it leaves out, and its export has every record or is refused", async (page) => {
  jlq(["append", "ranks"], numbered(0, 1200));
  await open(page, ["logs", "ranks"], { columns: ".n", where: ".n >= 100" });
  await click(page, "Sort by .n");
  await see(page, ".sorting", "Only the first 1,000 records are listed");
  await selected(page, 1199);
  await page.locator(".scroller").press("End");
  await selected(page, 200);
  const downloads = [];
  page.on("download", (download) => downloads.push(download));
  const saved = page.waitForEvent("download");
  await click(page, "Export");
  await see(page, "dialog", "Exported 1,100 records");
  assert.equal(readFileSync(await (await saved).path(), "utf8"), jlq(["cat", "-r", "-o", "100:", "ranks"]));
  for (const [body, text] of [
    [`${numbered(0, 1099)}error: "disk"`, "The download was cut off"],
    [numbered(0, 7), "Only 7 of 1,100 records arrived"],
  ]) {
    await click(page, "Close");
    await page.route(/\/records\?/, (route) => route.fulfill({ body }), { times: 1 });
    await click(page, "Export");
    await see(page, "dialog", text);
  }
  assert.equal(downloads.length, 1);
  await click(page, "Close");
  await click(page, "Sort by .n, now descending");
  await selected(page, 100);
  await click(page, "Live tail");
  await selected(page, 1199);
  assert.equal(await page.locator(".sorting").textContent(), "");
});

browserTest("a pattern filters the list, and related records share a field with the matches", async (page) => {
  const messages = ["user 1 left", "user 22 left", 'bad "x"', "started", undefined];
  write(
    "traces.jsonl",
    messages.map((msg, i) => ({ msg, trace_id: `t${i % 3}` })),
  );
  await open(page, ["logs", "traces.jsonl"]);
  await click(page, "Patterns");
  await see(page, ".patterns");
  assert.deepEqual(await texts(page, ".patterns button"), ["2user <n> left", "1no message", "1bad <str>", "1started"]);
  await page.locator(".patterns button").first().click();
  await total(page, 2);
  assert.equal(await box(page, "Filter").inputValue(), 'pattern() == "user <n> left"');
  await see(page, ".fields p", "in the last 2 records");
  await page.locator("details", { hasText: ".trace_id" }).getByRole("button", { name: "Related records" }).click();
  await see(page, ".query .notice", "share .trace_id with a match");
  await total(page, 4);
  await page.getByRole("option", { name: "started" }).click();
  await click(page, "Show all records with this .trace_id");
  await selected(page, 3);
  await total(page, 2);
  assert.equal(await box(page, "Filter").inputValue(), '.trace_id == "t0"');
});

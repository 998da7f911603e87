import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { browserTest, click, enter, open, see, selected, token, tokenFlags } from "./browser.js";
import { exactRecord, hugeLog, markup, numbered, oddName } from "./fixtures.js";
import { jlq, logs, serve, serveAgain } from "./harness.js";

/** @typedef {import("./browser.js").Page} Page */

const ids = (/** @type {Page} */ page) => page.locator(".scroller .id").allTextContents();
const filter = (/** @type {Page} */ page) => page.getByLabel("Filter", { exact: true });

/** Waits for the count that the command line gives for the sample. @param {Page} page @param {string[]} flags */
const counts = (page, ...flags) =>
  see(page, ".summary strong", new RegExp(`^${Number(jlq(["count", "shop", ...flags])).toLocaleString("en-US")} records?$`));

/** Scrolls by screens until a record is in sight, and returns the IDs of all rows on the way. @param {Page} page @param {1 | -1} direction @param {string} last */
const scrollTo = (page, direction, last) =>
  page.locator(".scroller").evaluate(
    async (scroller, { direction, last }) => {
      const seen = new Set();
      for (;;) {
        const rows = [...scroller.querySelectorAll(".id")].map((cell) => cell.textContent);
        for (const id of direction > 0 ? rows : rows.reverse()) seen.add(id);
        if (seen.has(last)) return [...seen];
        scroller.scrollBy(0, direction * (scroller.clientHeight + 200)); // Rows reach 240 pixels beyond each edge.
        await new Promise(requestAnimationFrame);
      }
    },
    { direction, last },
  );

browserTest("the filter selects records, and back, forward and reload restore the view", async (page) => {
  await open(page, ["logs", "shop"]);
  await selected(page, 2999);
  await page.keyboard.press("/");
  await page.keyboard.type('.level == "fatal"\n');
  await counts(page, "--level", "fatal");
  await page.getByRole("option", { name: "no payment taken" }).click();
  await see(page, ".detail pre", "no payment taken");
  await page.reload();
  await see(page, ".detail pre", "no payment taken");
  await page.goBack();
  await page.locator(".detail").waitFor({ state: "hidden" });
  await page.goBack();
  await counts(page);
  assert.equal(await filter(page).inputValue(), "");
  await page.goForward();
  await counts(page, "--level", "fatal");
});

browserTest("errors point at their place in the query", async (page) => {
  await open(page, ["logs", "shop"]);
  await enter(page, "Filter", '.a == "🌻" && ? 1');
  await see(page, ".pointer mark", "?");
  assert.equal(await filter(page).evaluate((/** @type {HTMLInputElement} */ input) => input.selectionStart), 14);
  await filter(page).fill("");
  await enter(page, "Since", "soon");
  await see(page, '[aria-label="Since"][aria-invalid]');
  await enter(page, "Since", "2030-01-01");
  await see(page, ".state", "No records match");
  await see(page, ".state", "The log runs from 2026-03-02 08:00:00 to 2026-03-02 ");
  await click(page, "Clear the query");
  await counts(page);
  await enter(page, "Go to", "2030-01-01");
  await see(page, ".results > .notice", "No matching record is that late");
});

browserTest("text search, its options and the level combine", async (page) => {
  await open(page, ["logs", "shop"]);
  await enter(page, "Search text", "PAYMENT T");
  await counts(page, "--where", 'contains(.msg, "payment t")');
  await page.getByLabel("Level", { exact: true }).selectOption("error");
  await counts(page, "--level", "fatal");
  await page.getByRole("checkbox", { name: "Match case" }).check();
  await see(page, ".state", "No records match");
  await page.getByRole("checkbox", { name: "Regular expression" }).check();
  await enter(page, "Search text", "ref.sed");
  await counts(page, "--level", "error", "--where", 'contains(.msg, "refused")');
});

browserTest("a superseded query is aborted, and a busy server is asked again", async (page) => {
  await open(page, ["logs", "shop"]);
  await selected(page, 2999);
  await page.route(/page\?.*filter=\.held/, () => {});
  const held = page.waitForRequest(/page\?.*filter=\.held/);
  await enter(page, "Filter", ".held");
  const request = await held;
  await see(page, ".list .loading");
  const aborted = page.waitForEvent("requestfailed", (failed) => failed === request);
  await page.route(/count\?.*by=level/, (route) => route.fulfill({ status: 429, json: { error: "busy" } }), { times: 1 });
  await enter(page, "Filter", ".version");
  await aborted;
  await counts(page, "--where", ".version");
});

browserTest("the histogram zooms by mouse and by keyboard", async (page) => {
  const range = async () => Promise.all(["Since", "Until"].map((label) => page.getByLabel(label).inputValue()));
  await open(page, ["logs", "shop"]);
  await see(page, ".legend button", "error258");
  const over = page.locator(".u-over");
  await over.hover({ position: { x: 200, y: 40 } });
  await page.mouse.down();
  await over.hover({ position: { x: 500, y: 40 } });
  await page.mouse.up();
  await page.waitForURL(/since=.*until=/);
  const [since, until] = await range();
  assert.ok(since > "2026-03-02T08:10" && until < "2026-03-02T08:50", `${since} ${until}`);
  await counts(page, "--since", since, "--until", until);

  await page.goBack();
  await counts(page);
  for (const key of ["ArrowRight", "ArrowRight", "Shift+ArrowRight", "Enter"]) await page.getByRole("application").press(key);
  assert.deepEqual(await range(), ["2026-03-02T08:01:00Z", "2026-03-02T08:03:00Z"]);
  await counts(page, "--since", "2026-03-02T08:01:00Z", "--until", "2026-03-02T08:03:00Z");
  await page.keyboard.press("-");
  const [wideSince, wideUntil] = await range();
  assert.ok(wideSince < "2026-03-02T08:01" && wideUntil > "2026-03-02T08:03:01", `${wideSince} ${wideUntil}`);
});

browserTest("clicking a top value includes or excludes it", async (page) => {
  await open(page, ["logs", "shop"], { where: ".order || .http" });
  await click(page, 'Exclude .service "web"');
  assert.equal(await filter(page).inputValue(), '(.order || .http) && .service != "web"');
  await counts(page, "--where", '(.order || .http) && .service != "web"');
  await enter(page, "Filter", "");
  await counts(page);
  await page.locator("summary", { hasText: ".items[].name" }).click();
  await page.locator("details", { hasText: ".items[].name" }).locator(".share", { hasText: "lamp" }).click();
  await counts(page, "--where", '.items[].name == "lamp"');
});

browserTest("numbers, key order and duplicate keys stay exact", async (page) => {
  await open(page, ["logs", "exact"], { record: "0@0" });
  await see(page, ".scroller .row", "z=1 id=9007199254740993 price=42.50 z=2 10=1e400");
  await see(page, ".detail pre", exactRecord);
  assert.deepEqual(await page.locator(".leaves dt").allTextContents(), [".z", ".id", ".price", ".z", '."10"']);
  await page.locator(".detail").getByRole("button", { name: "Exclude .id 9007199254740993" }).click();
  await see(page, ".summary", "2 records");
  await page.goBack();
  await page.locator(".share", { hasText: "9007199254740993" }).click();
  assert.equal(await filter(page).inputValue(), ".id == 9007199254740993");
  await see(page, ".summary", "1 record");
  await open(page, ["logs", "exact", "groups", "mailer"]);
  await see(page, ".excerpt", exactRecord);
  await page.getByRole("link", { name: "0@0/0" }).click();
  await selected(page, 0);
  await see(page, ".detail pre", exactRecord);
});

browserTest("markup and control characters in names and records are shown as text", async (page) => {
  await open(page, []);
  await page.getByRole("link", { name: oddName }).click();
  await page.getByRole("option", { name: markup }).click();
  await see(page, ".leaves dd", markup);
  await page.reload();
  await see(page, ".leaves dt", "<b>bold</b>");
  await see(page, ".scroller .control");
  assert.equal(await page.locator("h1").textContent(), oddName);
  assert.deepEqual(await page.locator(".scroller .control").allTextContents(), ["\\u202e", "\\u001b", "\\n"]);
  assert.equal(await page.locator("main img, .row b, .leaves b").count(), 0);
});

browserTest("invalid, unusual and long records are shown, and skipped ones are reported", async (page) => {
  await open(page, ["logs", "mixed.jsonl"]);
  await see(page, ".summary", "no timestamps in the first or last 20 records");
  await selected(page, 4);
  const rows = await page.locator(".scroller .content").allTextContents();
  assert.deepEqual(rows.slice(0, 4), [" a=1", "not JSONpanic: not JSON", "[1,2]", "42"]);
  assert.match(rows[4], /^ a=2 long=x{200}…/);
  await see(page, ".scroller:focus");
  await page.keyboard.press("Enter");
  await see(page, ".leaves dt", ".last");
  const saved = page.waitForEvent("download");
  await click(page, "Download");
  assert.equal(readFileSync(await (await saved).path(), "utf8"), jlq(["get", "mixed.jsonl", "4"]));
  await enter(page, "Filter", ".a");
  await see(page, ".notes", "Skipped at least 1 ");
  await open(page, ["logs", "no-levels.jsonl"]);
  await see(page, ".legend", "no level2");
  assert.equal(await page.locator(".notes").textContent(), "");
  await open(page, ["logs", "empty.jsonl"]);
  await see(page, ".state", "This log is empty");
});

browserTest("a row leaves out only the fields that its columns show", async (page) => {
  await open(page, ["logs", "roles.jsonl"]);
  await selected(page, 1);
  const rows = await page.locator(".scroller .content").allTextContents();
  assert.deepEqual(rows, ["hot t=36.6 time=250 severity=minor copy=hot", " t=1"]);
});

browserTest("the record panel reports damage and invalid UTF-8", async (page) => {
  writeFileSync(join(logs, "latin1.jsonl"), '{"a":"é"}\n', "latin1");
  await open(page, ["logs", "latin1.jsonl"], { record: "0@0" });
  await see(page, ".detail .notice", "Invalid UTF-8");

  jlq(["append", "--segment-records", "3", "damaged"], numbered(0, 6));
  const segment = join(logs, "damaged", "00000000000000000000.jsonl");
  writeFileSync(segment, readFileSync(segment, "utf8").replace('{"n":1}', '{"n"\n1}'));
  await open(page, ["logs", "damaged"], { record: "0@1" });
  await see(page, ".detail .notice.bad", "00000000000000000000");
  await open(page, ["logs", "damaged"], { record: "0@0" });
  await see(page, ".detail pre", '{"n":0}');
});

browserTest("the keyboard moves through the list and opens records with their context", async (page) => {
  await open(page, ["logs", "shop"]);
  await selected(page, 2999);
  await counts(page); // The list has its final height once the histogram is drawn.
  await see(page, ".scroller:focus");
  for (const [key, id] of Object.entries({ k: 2998, ArrowUp: 2997, End: 2999, Home: 0, j: 1, ArrowDown: 2 })) {
    await page.keyboard.press(key);
    await selected(page, id);
  }
  await page.keyboard.press("PageDown");
  await selected(page, 2 + (await page.locator(".scroller").evaluate((scroller) => Math.floor(scroller.clientHeight / 24))));
  await page.keyboard.press("PageUp");
  await page.keyboard.press("Enter");
  await see(page, ".detail h2", "Record 0@2");
  await page.keyboard.press("j");
  await see(page, ".context [aria-current] .id", /^3$/);
  assert.deepEqual(await page.locator(".context .id").allTextContents(), [..."012345678"]);
  await page.keyboard.press("Escape");
  await page.locator(".detail").waitFor({ state: "hidden" });
  await page.keyboard.type("g2026-03-02 08:46\n");
  await selected(page, jlq(["seek", "shop", "2026-03-02 08:46"]).trim());
  await page.keyboard.type("g-10\n");
  await selected(page, 2990);
});

browserTest("scrolling through a filtered topic yields each record once, in both directions", async (page) => {
  const where = '.service != "web" && .service != "checkout"';
  const all = jlq(["filter", "--ids", "orders", where]).match(/^orders-\d@\d+/gm) ?? [""];
  assert.ok(all.length > 1400); // More than the list holds.
  await page.setViewportSize({ width: 1000, height: 2000 });
  await open(page, ["logs", "orders"], { where, at: "start" });
  await selected(page, all[0]);
  assert.deepEqual(await scrollTo(page, 1, all[all.length - 1]), all);
  assert.deepEqual(await scrollTo(page, -1, all[0]), all.toReversed());

  await enter(page, "Go to", all[700]);
  await selected(page, all[700]);
  const shown = await ids(page);
  assert.deepEqual(shown, all.slice(all.indexOf(shown[0])).slice(0, shown.length));
  await enter(page, "Go to", "7");
  await see(page, ".list .notice", "Use an ID, such as orders-0@42");
});

browserTest("any of 100 million records is within reach", async (page) => {
  hugeLog();
  await open(page, ["logs", "huge"]);
  await selected(page, 99_999_999);
  await see(page, ".summary", "100,000,000 records");
  await page.getByRole("slider").fill("0.25");
  await selected(page, 25_000_000);
  await enter(page, "Go to", "73999990");
  await selected(page, 73_999_990);
  await scrollTo(page, 1, "74000300");
  await see(page, ".row", /^74000300 n=300$/);
  assert.ok((await ids(page)).length < 60);
  assert.equal(await page.getByRole("slider").inputValue(), "0.74");
  await page.waitForURL(/at=0%4074000[23]/);
  await page.reload();
  await selected(page, "74000[23]..");
});

browserTest("the live tail stays bounded, pauses and resumes", async (page) => {
  jlq(["append", "busy"], numbered(0, 1));
  await open(page, ["logs", "busy"]);
  await click(page, "Live tail");
  await see(page, ".toolbar .badge", "live");
  jlq(["append", "busy"], numbered(1, 50_000));
  await see(page, ".row", "n=49999");
  assert.ok((await page.locator(".sheet").evaluate((sheet) => sheet.clientHeight)) <= 1000 * 24);

  await click(page, "Pause");
  await see(page, ".toolbar .badge", "paused");
  jlq(["append", "busy"], numbered(50_000, 50_010));
  await page.keyboard.press("l");
  await see(page, ".row", "n=50009");
  await page.locator(".scroller").hover();
  await page.mouse.wheel(0, -300);
  await see(page, ".toolbar .badge", "paused");
});

browserTest("the live tail reports a response that it cannot read", async (page) => {
  await page.route(/page\?.*limit=1000&.*cursor=/, (route) => route.fulfill({ body: "{," }));
  await open(page, ["logs", "exact"], { live: 1 });
  await see(page, ".list .notice.bad", "JSON");
});

browserTest("the live tail of a topic continues after a restart of the server without gaps or repeats", async (page, t) => {
  jlq(["topic", "create", "events", "--partitions", "2"]);
  let server = await serve(...tokenFlags);
  t.after(() => server.stop());
  await open(page, ["logs", "events"], { live: 1, where: ".n != 1" }, { base: server.link, token });
  await see(page, ".state", "Waiting for records");
  jlq(["append", "events"], numbered(0, 4));
  await see(page, ".scroller .row:nth-child(3)");
  await server.stop();
  await see(page, ".toolbar .badge", "reconnecting");
  jlq(["append", "events"], numbered(4, 8));
  server = await serveAgain(server.link, ...tokenFlags);
  for (const n of [6, 7]) await see(page, ".row", `n=${n}`);
  await server.shutDown();
  await see(page, ".toolbar .badge", "reconnecting");
  jlq(["append", "events"], numbered(8, 9));
  server = await serveAgain(server.link, ...tokenFlags);
  await see(page, ".row", "n=8");
  const rows = await page.locator(".scroller .value").allTextContents();
  assert.deepEqual(rows.sort(), [..."02345678"]);
});

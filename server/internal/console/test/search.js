import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { browserTest, click, enter, open, see, selected } from "./browser.js";
import { markup } from "./fixtures.js";
import { logs } from "./harness.js";

const line = (/** @type {number} */ minute, /** @type {string} */ msg) =>
  `${JSON.stringify({ ts: `2026-03-02T08:0${minute}:00Z`, level: "error", msg })}\n`;
writeFileSync(join(logs, "find-a.jsonl"), line(5, "needle late") + line(0, "hay") + line(1, "needle early"));
writeFileSync(join(logs, "find-b #1.jsonl"), line(3, `needle ${markup}`));
writeFileSync(join(logs, "find-c.jsonl"), '{"msg":"needle without a time"}\n');

browserTest("the search lists logs and their newest matches, and opens them with the same query", async (page) => {
  await open(page, []);
  await page.getByRole("link", { name: "Search", exact: true }).click();
  await see(page, ".state", "Search all logs");
  await page.getByLabel("Logs", { exact: true }).fill("find-*");
  await enter(page, "Search text", "needle");
  await page.reload();
  await see(page, "h2", "4 matching records in 3 of 3 logs");
  await see(page, "tr", /find-c\.jsonl1 without a time1/);
  const messages = ["needle late", `needle ${markup}`, "needle early", "needle without a time"];
  assert.deepEqual(await page.locator(".row .message").allTextContents(), messages);

  await page.locator(".row", { hasText: "needle early" }).click();
  await see(page, ".detail pre", "needle early");
  await selected(page, 2);
  await page.goBack();
  await page.locator("td a", { hasText: "find-b #1.jsonl" }).click();
  await see(page, "h1", "find-b #1.jsonl");
  assert.equal(await page.getByLabel("Search text", { exact: true }).inputValue(), "needle");
});

browserTest("the search reports a log that it cannot search, and a wrong query", async (page) => {
  await open(page, ["search"], { logs: "find-*", since: "2026-03-02T08:02:00Z" });
  await see(page, "h2", "2 matching records in 2 of 2 logs");
  await page.getByText("1 log not searched").click();
  await see(page, "details tr", /find-c\.jsonl.*no record has a timestamp/);
  await page.keyboard.press("/");
  await see(page, '[aria-label="Filter"]:focus');
  await enter(page, "Filter", ".a ==");
  await see(page, "#query-problem .notice");
  await page.goBack();
  await see(page, "h2", "2 matching records");
  await enter(page, "Logs", "nothing*");
  await see(page, ".notice.bad", "no log has a name that matches");
});

browserTest("each result shows its match on a phone, and Back returns to the same result", async (page) => {
  const filler = "the pump hums along ".repeat(60);
  const turn = { id: "c".repeat(300), turn: { parts: [{ say: `${filler}a walrus came ${filler}` }] } };
  const file = join(logs, "zoo-flat.jsonl");
  writeFileSync(join(logs, "zoo-chat.jsonl"), `${JSON.stringify(turn)}\n`.repeat(30));
  writeFileSync(file, `${line(1, "a Walrus")}${line(2, `${filler}walrus`)}${filler}walrus\n`);
  await page.setViewportSize({ width: 375, height: 800 });
  await open(page, ["search"], { logs: "zoo-*", where: "walrus" });
  await page.waitForFunction(() => {
    const showing = [...document.querySelectorAll(".hits .content")].filter((content) => {
      const [box, mark] = [content, content.querySelector("mark")].map((element) => element?.getBoundingClientRect());
      return box && mark && mark.right <= box.right && mark.bottom <= box.bottom;
    });
    return showing.length === 33;
  });

  const row = page.locator(".hits .row").nth(20);
  await row.scrollIntoViewIfNeeded();
  const [link, box] = [await row.getAttribute("href"), await row.boundingBox()];
  await row.click();
  await see(page, ".detail pre");
  appendFileSync(file, line(3, "a newer walrus"));
  await page.goBack();
  await see(page, ".hits .row[aria-current]:focus");
  await see(page, "h2", "33 matching records");
  assert.equal(await page.locator(".hits :focus").getAttribute("href"), link);
  await page.waitForFunction((y) => Math.abs((document.activeElement?.getBoundingClientRect().y ?? 0) - y) < 1, box?.y ?? 0);
  await click(page, "Run");
  await see(page, "h2", "34 matching records");
});

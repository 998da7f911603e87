// Pages on a narrow screen, and without the features that need HTTPS.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { base, browserTest, click, open, readToken, see } from "./browser.js";
import { fail, numbered } from "./fixtures.js";
import { jlq, logs } from "./harness.js";

/** Returns the classes of the elements that scroll sideways, and the texts of the controls and cells that are off the screen. */
function overflowing() {
  const scrolls = (/** @type {Element} */ element) =>
    /auto|scroll/.test(getComputedStyle(element).overflowX) && element.scrollWidth > element.clientWidth;
  const outside = (/** @type {Element} */ element) => element.getBoundingClientRect().right > innerWidth;
  return [
    ...[...document.querySelectorAll("*")].filter(scrolls).map((element) => `.${element.className}`),
    ...[...document.querySelectorAll("body, td, button, h1, h2")].filter(outside).map((element) => element.textContent),
  ];
}

/** Returns the texts of the controls that something else covers. @param {Element[]} controls */
const covered = (controls) =>
  controls.flatMap((control) => {
    const { left, right, top, height } = control.getBoundingClientRect();
    const inSight = [left + 2, right - 2].every((x) => control.contains(document.elementFromPoint(x, top + height / 2)));
    return inSight ? [] : [control.textContent];
  });

browserTest("on a phone, long names hide nothing, and no page scrolls sideways", async (page) => {
  const name = `${"long_".repeat(12)}end`;
  const group = `${"slow_".repeat(11)}group`;
  jlq(["topic", "create", name, "--partitions", "2"]);
  jlq(["append", name], numbered(0, 4));
  fail(name, group, 1);
  await page.setViewportSize({ width: 375, height: 800 });
  /** @type {[string[], string][]} */
  const pages = [
    [[], "td .badge"],
    [["logs", name], ".sheet .row"],
    [["logs", name, "groups"], "td a"],
    [["logs", name, "groups", group], ".excerpt"],
    [["logs", name, "partitions"], "td button"],
    [["logs", name, "segments"], "td .badge"],
    [["alerts"], '[aria-label="Recent changes"] td'],
    [["logs", "ledger", "audit"], "td"],
    [["search"], ".hits .row"],
  ];
  const reader = { base, token: readToken }; // Its badge makes the top bar widest.
  for (const [path, content] of pages) {
    await open(page, path, path[0] === "search" ? { logs: "long_*" } : {}, reader);
    await see(page, ".top .badge", "firing");
    await see(page, content);
    assert.deepEqual(await page.locator(".top :is(a, button), .tabs a").evaluateAll(covered), [], path.join("/"));
    assert.deepEqual(await page.evaluate(overflowing), [], path.join("/"));
  }
  const result = await page.locator(".hits .row .content").first().boundingBox();
  assert.ok(result && result.width > 285, `a result has ${result?.width} pixels`);

  await open(page, []);
  const cut = await page.getByRole("link", { name, exact: true }).evaluate((link) => {
    const text = new Range();
    text.selectNodeContents(link.firstChild ?? link);
    const [box, { left, right }] = [link, text].map((part) => part.getBoundingClientRect());
    return { start: left < box.left, end: right > box.right + 1 };
  });
  assert.deepEqual(cut, { start: true, end: false });
});

browserTest("Copy works without the clipboard of a secure page", async (page) => {
  const record = '{"a":\r1}';
  writeFileSync(join(logs, "copied.jsonl"), `${record}\n`);
  await page.addInitScript(() => {
    Object.defineProperty(navigator, "clipboard", { value: undefined });
    addEventListener("copy", (event) => Object.assign(window, { copied: event.clipboardData?.getData("text/plain") }));
  });
  await open(page, ["logs", "copied.jsonl"], { record: "0@0" });
  await click(page, "Copy");
  await see(page, ".toast", "Copied the record.");
  assert.equal(await page.evaluate("copied"), record);
  await see(page, "button:focus", "Copy");
});

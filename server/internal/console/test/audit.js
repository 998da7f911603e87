// Compares the console's Verify with jlq verify, for each kind of tampering.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { appendFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { browserTest, click, open, see } from "./browser.js";
import { key, numbered } from "./fixtures.js";
import { binary, jlq, logs } from "./harness.js";

const signing = ["--signing-key", key];
const segment = (/** @type {string} */ log) => join(logs, log, "00000000000000000000.jsonl");
/** @param {string} path @param {string | RegExp} old @param {string} text */
const edit = (path, old, text) => writeFileSync(path, readFileSync(path, "utf8").replace(old, text));
/** @param {string} log */
const forge = (log) => appendFileSync(segment(log), '{"refund":9000}\n');

/** Creates an audit log with four records. It is a topic if its name starts with "topic". @param {string} log */
function create(log) {
  if (log.startsWith("topic")) {
    jlq(["topic", "create", log, "--partitions", "2"]);
    jlq(["audit", "init", log, ...signing]);
  }
  jlq(["append", log, ...signing], numbered(0, 4));
}

/**
 * Each case names a kind of finding that it must cause, if any.
 * @type {[string, string, (log: string) => unknown][]}
 */
const cases = [
  ["untouched", "", () => {}],
  ["erased", "note: erased", (log) => jlq(["erase", log, "--where", ".n == 1", "--reason", "asked", "--execute", ...signing])],
  ["edited", "changed", (log) => edit(segment(log), '"n":1', '"n":7')],
  ["inserted", "changed", (log) => edit(segment(log), '{"n":1}', '{"n":7}\n{"n":1}')],
  ["reordered", "changed", (log) => edit(segment(log), numbered(0, 2), numbered(1, 2) + numbered(0, 1))],
  ["truncated", "missing", (log) => edit(segment(log), numbered(2, 4), "")],
  ["recounted", "signature", (log) => edit(join(logs, log, "audit.checkpoint"), /^4$/m, "3")],
  ["trimmed", "trimmed", (log) => jlq(["trim", log, "--keep-records", "0", "--fail-on-warning=false", "--execute"])],
  [
    "adopted",
    "after-close",
    (log) => {
      forge(log);
      jlq(["append", log, ...signing], numbered(5, 6));
    },
  ],
  ["topic-added", "after-close", (log) => forge(`${log}/1`)],
  ["topic-hidden", "hidden", (log) => jlq(["topic", "hide", log, "1"])],
  ["topic-deleted", "deleted", (log) => jlq(["topic", "delete", log, "1", "--force", "--execute"])],
  [
    "topic-shrunk",
    "member",
    (log) => {
      edit(join(logs, log, "topic.json"), /"partitions": ?2/, '"partitions":1');
      rmSync(join(logs, log, "1"), { recursive: true });
    },
  ],
];

browserTest("Verify shows the findings of jlq verify, and is green only if that passes", async (page) => {
  for (const [name, kind, tamper] of cases) {
    const log = `${name}-audit`;
    create(log);
    tamper(log);
    await open(page, ["logs", log, "audit"]);
    await see(page, "h1", log);
    await click(page, "Verify");

    const args = ["verify", "--json", "--public-key", `${key}.pub`, join(logs, log)];
    const { status, stdout } = spawnSync(binary, args, { encoding: "utf8" });
    /** @type {API.Audit["findings"]} */
    const printed = JSON.parse(`[${stdout.trim().replaceAll("\n", ",")}]`);
    // The command adds a summary of each partition, and a note that repeats each deletion of one.
    const findings = printed.filter((p) => !(p.note && ["audit", "member"].includes(p.kind)));
    const want = findings.map((p) => `${p.note ? "note: " : ""}${p.kind} ${p.path}: ${p.reason}`);
    assert.ok(kind ? want.some((line) => line.startsWith(`${kind} `)) : !want.length, `${name}: ${want}`);

    const card = page.getByRole("region", { name: "Verification" });
    await card.locator("th", { hasText: "Origin" }).waitFor();
    const shown = await card
      .locator("tr:has(.badge)")
      .evaluateAll((rows) => rows.map((row) => `${row.firstChild?.textContent} ${row.lastChild?.textContent}`));
    assert.deepEqual(shown.sort(), want.sort(), name);
    assert.equal(await card.locator(".notice").getAttribute("class"), status === 0 ? "notice good" : "notice bad", name);
    assert.equal(await page.locator(".log-header .badge").last().textContent(), status === 0 ? "audit" : "audit failed", name);
  }
});

browserTest("an audit log without a usable checkpoint keeps its tab, and nothing on it is green", async (page) => {
  /** @type {Record<string, (file: string) => void>} */
  const damages = { unsigned: rmSync, garbled: (file) => writeFileSync(file, "x"), "topic-unsigned": rmSync };
  for (const [log, damage] of Object.entries(damages)) {
    create(log);
    damage(join(logs, log, log.startsWith("topic") ? "1" : "", "audit.checkpoint"));
    await open(page, ["logs", log, "segments"]);
    await see(page, "h1", log);
    await page.getByRole("link", { name: "Audit" }).click();
    await see(page, "main :is(.problem, .notice.bad)", "audit.checkpoint");
    await click(page, "Verify");
    await see(page, ".notice.bad", /failed verification at \d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC/);
    assert.equal(await page.locator("main .good").count(), 0);
  }
});

browserTest("the badge shows a failed verification on other pages too, until the log passes", async (page) => {
  create("restored");
  edit(segment("restored"), '"n":1', '"n":7');
  await open(page, ["logs", "restored", "audit"]);
  await click(page, "Verify");
  await see(page, ".log-header .badge.bad", "audit failed");
  await open(page, []);
  await see(page, "tr", /^restoredpartitionaudit failed/);
  edit(segment("restored"), '"n":7', '"n":1');
  await page.goBack();
  await click(page, "Verify");
  await see(page, ".log-header .badge", /^audit$/);
});

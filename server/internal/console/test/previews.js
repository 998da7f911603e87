// A dialog says what will happen, and nothing else happens.
import assert from "node:assert/strict";
import { appendFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { base, browserTest, click, open, see, token } from "./browser.js";
import { fail, key, numbered } from "./fixtures.js";
import { jlq, logs } from "./harness.js";

/** @typedef {import("./browser.js").Page} Page */

/** Returns the notices of a dialog, once they are those for its current values. @param {Page} page */
async function notices(page) {
  await see(page, "dialog:not(:has([aria-busy]))");
  return (await page.locator("dialog .notice").allTextContents()).join("\n");
}

/** @param {string} log @param {string} route below the group g @param {object} [body] */
async function post(log, route, body) {
  const request = { method: "POST", headers: { Authorization: `Bearer ${token}` }, body: JSON.stringify(body) };
  const response = await fetch(`${base}v1/logs/${log}/groups/g/${route}`, request);
  assert.ok(response.ok, route);
  return response.json();
}

browserTest("a reset is refused after a rotation, and then names the unread records that it skips", async (page) => {
  const file = join(logs, "turned.jsonl");
  writeFileSync(file, numbered(0, 50));
  jlq(["consume", file, "-g", "g", "-n", "10"]);
  await open(page, ["logs", "turned.jsonl", "groups", "g"]);
  await click(page, "Reset the offsets of g");
  await see(page, "dialog td", /^repeats 10 records$/);
  renameSync(file, `${file}.1`);
  writeFileSync(file, numbered(50, 70));
  await click(page, "Reset");
  await see(page, "dialog td", /^skips 40 unread records of earlier files$/);
  assert.match(await notices(page), /nothing was reset.*\n.*skips any unread records of the earlier files/);
  appendFileSync(file, numbered(70, 71));
  await click(page, "Reset");
  await see(page, ".toast", "Reset 1 partition.");
  assert.equal(jlq(["consume", file, "-g", "g"]), numbered(50, 71));
});

browserTest("a reset applies the offsets that it showed, and names the hidden partitions that it leaves", async (page) => {
  jlq(["topic", "create", "pinned", "--partitions", "2"]);
  jlq(["append", "pinned"], numbered(0, 10));
  jlq(["group", "reset", "pinned", "g", "start", "--create"]);
  jlq(["topic", "hide", "pinned", "1"]);
  await open(page, ["logs", "pinned", "groups", "g"]);
  await see(page, "td .badge", "hidden");
  await see(page, ".tiles div", /^Lag10$/);
  await click(page, "Reset the offsets of g");
  await page.getByLabel("New position").fill("end");
  await see(page, "dialog td", "skips");
  assert.match(await notices(page), /Hidden partitions keep their offsets: 1\./);
  jlq(["append", "pinned"], numbered(10, 13));
  await click(page, "Reset");
  await see(page, ".toast", "Reset 1 partition.");
  assert.equal(jlq(["consume", "pinned", "-g", "g"]), numbered(10, 13));
});

browserTest("a reset to the same offset says that it repeats acknowledged records", async (page) => {
  jlq(["append", "gapped"], numbered(0, 3));
  /** @type {{messages: {receipt: string}[]}} */
  const { messages } = await post("gapped", "fetch?lease=12h");
  await post("gapped", "ack", { receipts: messages.slice(1).map(({ receipt }) => receipt) });
  await open(page, ["logs", "gapped", "groups", "g"]);
  await click(page, "Reset the offsets of g");
  await see(page, "dialog td", /^repeats 2 records$/);
});

browserTest("the reset field takes printed and relative times, and spaces around a value", async (page) => {
  jlq(["append", "hourly"], Array.from({ length: 9 }, (_, hour) => `{"time":"2026-03-02T0${hour}:00:00Z"}\n`).join(""));
  jlq(["consume", "hourly", "-g", "g"]);
  await open(page, ["logs", "hourly", "groups", "g"]);
  await click(page, "Reset the offsets of g");
  const repeated = {
    "2026-03-02 07:00:00": 2,
    " 2026-03-02 06:00:00.000 ": 3,
    "2026-03-02 05:00:00 UTC": 4,
    "@ 2026-03-02T05:00:00+01:00": 5,
    " -6": 6,
    "2 ": 7,
    "2026-03-02": 9,
    "0@1": 8,
    "-30000d": 9,
  };
  for (const [text, count] of Object.entries(repeated)) {
    await page.getByLabel("New position").fill(text);
    await see(page, "dialog td", `repeats ${count} records`);
  }
});

browserTest("a forced deletion is refused after an append, and shows the new plan", async (page) => {
  jlq(["topic", "create", "raced", "--partitions", "1"]);
  await open(page, ["logs", "raced", "partitions"]);
  await click(page, "Delete partition 0");
  await page.getByLabel("Delete even if").check();
  assert.match(await notices(page), /This deletes 0 records.*\n.*appends will fail/);
  jlq(["append", "raced"], numbered(0, 50));
  await click(page, "Delete");
  await see(page, "dialog .notice", "This deletes 50 records");
  await see(page, "dialog .notice.bad", "nothing was deleted");
  assert.equal(jlq(["count", "raced"]), "50\n");
  await click(page, "Delete");
  await see(page, ".state", "No partitions");
});

browserTest("hiding and deleting name the backlog, dead letters, the last partition and audit accept", async (page) => {
  jlq(["topic", "create", "signed", "--partitions", "1"]);
  jlq(["audit", "init", "signed", "--signing-key", key]);
  jlq(["append", "signed", "--signing-key", key], numbered(0, 9));
  fail("signed", "g", 2);
  writeFileSync(join(logs, "signed", "0", "notes.txt"), "");
  await open(page, ["logs", "signed", "partitions"]);
  await click(page, "Hide partition 0");
  assert.match(await notices(page), /appends will fail.*\nGroup g has not consumed 7 records.*\n.*no records.*\n.*audit accept/);
  await page.getByLabel("Hide from").selectOption("producers");
  assert.match(await notices(page), /^.*appends will fail.*$/);
  await page.getByLabel("Hide from").selectOption("consumers");
  assert.match(await notices(page), /^Group g/);
  await click(page, "Cancel");

  await click(page, "Delete partition 0");
  const shown = await notices(page);
  for (const part of ["9 records", "appends will fail", "audit accept", "group g", "2 dead letters", "notes.txt"])
    assert.ok(shown.includes(part), `${part}: ${shown}`);
  await see(page, "dialog .primary:disabled");
  await click(page, "Cancel");

  jlq(["topic", "add-partition", "signed", "--signing-key", key]);
  await click(page, "Hide partition 1");
  assert.match(await notices(page), /^.*audit accept\.$/);
});

browserTest("Skip all and Redrive all leave a dead letter that came later", async (page) => {
  jlq(["topic", "create", "late", "--partitions", "1"]);
  jlq(["append", "late"], numbered(0, 4));
  fail("late", "g", 2);
  await open(page, ["logs", "late", "groups", "g"]);
  await click(page, "Skip all dead letters");
  assert.match(await notices(page), /This skips 2 dead letters/);
  fail("late", "g", 1);
  await click(page, "Skip all");
  await see(page, ".toast", "Skipped 2 dead letters.");

  await click(page, "Redrive all dead letters");
  assert.match(await notices(page), /This redrives 1 dead letter,/);
  fail("late", "g", 1);
  await click(page, "Redrive all");
  await see(page, ".toast", "Queued 1 dead letter.");
  assert.equal(jlq(["consume", "late", "-g", "g"]), numbered(2, 3));

  jlq(["topic", "hide", "late", "0"]);
  await click(page, "Redrive dead letter late-0@3/3");
  assert.match(await notices(page), /Partition 0 is hidden/);
});

browserTest("the reason of a dead letter keeps its line breaks", async (page) => {
  const error = "Traceback:\n  line 1\nValueError";
  jlq(["append", "traced"], numbered(0, 1));
  const { messages } = await post("traced", "fetch?lease=12h");
  await post("traced", "nack", { receipts: [messages[0].receipt], dead: true, error });
  await open(page, ["logs", "traced", "groups", "g"]);
  assert.equal(await page.locator('[aria-label="Dead letters"] .problem').innerText(), error);
});

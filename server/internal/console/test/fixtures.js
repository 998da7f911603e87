// The logs that the tests read, made with the command line.
import assert from "node:assert/strict";
import { linkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { jlq, logs, sample, scratch } from "./harness.js";

export const markup = `<img src=x onerror="alert(1)"><b>bold</b>`;
export const oddName = `a #1 100% 'x' "y" <img src=x>?.jsonl`;
export const exactRecord = `{"z":1,"id":9007199254740993,"price":42.50,"z":2,"10":1e400}`;
export const key = join(scratch, "key");

/** Writes a file outside the served directory, and returns its path. @param {string} name @param {string} content */
export function privateFile(name, content) {
  writeFileSync(join(scratch, name), content, { mode: 0o600 });
  return join(scratch, name);
}

/** Returns the records {"n":from} up to but not including {"n":to}. @param {number} from @param {number} to */
export const numbered = (from, to) => Array.from({ length: to - from }, (_, i) => `{"n":${from + i}}\n`).join("");

/** @param {string} name */
export function topic(name) {
  jlq(["topic", "create", name, "--partitions", "3"]);
  jlq(["append", "--key", "service", name, sample]);
}

/** Turns the first records of a log into dead letters. @param {string} log @param {string} group @param {number} count */
export const fail = (log, group, count) =>
  assert.throws(() => jlq(["consume", log, "-g", group, "-n", `${count}`, "--max-attempts", "1", "--exec", "exit 1"]), {
    status: 4,
  });

/** Makes a log of 100 million records in 20 MB: its 100 segments are hard links to one, so record N is {"n":N % 1e6}. */
export function hugeLog() {
  jlq(["append", "--sync", "os", "huge"], numbered(0, 1e6));
  const file = (/** @type {number} */ base, /** @type {string} */ type) => join(logs, "huge", `${base}`.padStart(20, "0") + type);
  for (let base = 1e6; base < 1e8; base += 1e6)
    for (const type of [".jsonl", ".index"]) linkSync(file(0, type), file(base, type));
}

jlq(["append", "--segment-records", "1000", "shop", sample]);
jlq(["audit", "keygen", "example.com/shop", key]);
jlq(["append", "--signing-key", key, "ledger", sample]);
topic("orders");
jlq(["consume", "orders", "-g", "billing", "-n", "500"]);
jlq(["append", "exact"], `${exactRecord}\n{"id":9007199254740992}\n{"id":9007199254740992}\n`);
fail("exact", "mailer", 1);

const files = {
  [oddName]: [JSON.stringify({ msg: markup, [markup]: markup }), JSON.stringify({ msg: "a\u202eb\u001b[31m\n" })],
  "mixed.jsonl": [
    `{"a":1}`,
    "panic: not JSON",
    "[1,2]",
    "42",
    JSON.stringify({ a: 2, long: `${"x".repeat(3e5)}end`, last: true }),
  ],
  "no-levels.jsonl": [`{"ts":1772438460}`, `{"ts":1772438400}`],
  "roles.jsonl": [
    `{"t":36.6,"time":250,"ts":1772438460.5,"severity":"minor","level":"WARNING","copy":"hot","msg":"hot"}`,
    `{"time":"2026-03-02T09:02:00.123456+01:00","level":30,"t":1}`,
  ],
  "empty.jsonl": [],
};
for (const [name, lines] of Object.entries(files)) writeFileSync(join(logs, name), lines.map((line) => `${line}\n`).join(""));

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { test } from "node:test";
import { leaves, parse } from "../static/json.js";

test("the vendored files are those of the npm package", () => {
  const read = (/** @type {string} */ path) => readFileSync(new URL(`../${path}`, import.meta.url));
  for (const file of ["LICENSE", "dist/uPlot.esm.js", "dist/uPlot.min.css"]) {
    assert.ok(read(`static/vendor/${basename(file)}`).equals(read(`node_modules/uplot/${file}`)), file);
  }
});

test("parse keeps the text of values, and reads a truncated record as far as it goes", () => {
  /** @param {string} text @param {boolean} [truncated] */
  const flat = (text, truncated) => {
    const value = parse(text, truncated);
    return value && [...leaves(value)].map(([path, leaf]) => `${path}=${leaf.text}`).join(" ");
  };
  const record = String.raw`{ "a b" : [-0.0, {"":"\"]},:\\"}, []], "__proto__":null }`;
  assert.equal(flat(record), String.raw`."a b"[0]=-0.0 ."a b"[1].""="\"]},:\\" ."a b"[2]=[] .__proto__=null`);
  assert.equal(flat("[1E5]"), ".[0]=1E5");
  assert.equal(flat('{"a":1,"b":["x', true), '.a=1 .b[0]="x');
  for (let end = 3; end < record.length; end++) assert.ok(flat(record.slice(0, end), true));
  for (const invalid of ["", "[1 2]", '{"a":NaN}', "[".repeat(1e5) + "]".repeat(1e5)]) assert.equal(flat(invalid), undefined);
});

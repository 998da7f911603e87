// Uses the server through a client that @hey-api/openapi-ts generates from openapi.yaml.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import ts from "typescript";
import { jlq, root, scratch, serve, timeout } from "./harness.js";

/** Generates the client, compiles it to JavaScript, and returns a function that imports one of its modules. */
async function generate() {
  const dir = join(scratch, "client");
  const generator = join(root, "server/internal/console/node_modules/.bin/openapi-ts");
  await promisify(execFile)(generator, ["-i", join(root, "server/openapi.yaml"), "-o", dir, "--no-log-file"], { cwd: scratch });
  // The generated imports have no extensions, which Node accepts only in CommonJS.
  const compilerOptions = { module: ts.ModuleKind.CommonJS, target: ts.ScriptTarget.ES2022 };
  writeFileSync(join(dir, "package.json"), `{"type":"commonjs"}`);
  for (const name of readdirSync(dir, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".ts"))) {
    const { outputText } = ts.transpileModule(readFileSync(join(dir, name), "utf8"), { compilerOptions });
    writeFileSync(join(dir, name.replace(/ts$/, "js")), outputText);
  }
  return (/** @type {string} */ name) => import(pathToFileURL(join(dir, name)).href);
}

test("a generated client appends, reads and consumes records", { timeout }, async (t) => {
  const load = await generate();
  const [api, { client }] = [await load("sdk.gen.js"), await load("client.gen.js")];
  const server = await serve("--write");
  t.after(server.stop);
  const [baseUrl, auth] = server.link.split("/#token=");
  client.setConfig({ baseUrl, auth, throwOnError: true });

  const path = { log: "generated", group: "mailer" };
  const records = [{ city: "Århus" }, { city: "Oslo" }];
  const body = records.map((record) => `${JSON.stringify(record)}\n`).join("");
  assert.equal((await api.appendRecords({ path, body })).data.count, 2);
  assert.equal((await api.appendRecords({ path, query: { input: "array" }, body: JSON.stringify(records) })).data.count, 2);
  assert.equal(jlq(["cat", path.log]), body + body);
  assert.equal((await api.count({ path, query: { where: ["city=Oslo"] } })).data.count, 2);

  /** @type {{record: unknown, receipt: string}[]} */
  const [message] = (await api.fetch_({ path, query: { limit: 1 } })).data.messages;
  assert.deepEqual(message.record, records[0]);
  assert.equal((await api.ack({ path, body: { receipts: [message.receipt] } })).data.count, 1);
});

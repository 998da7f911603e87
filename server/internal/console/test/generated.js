// Uses the server through a client that @hey-api/openapi-ts generates from openapi.yaml.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
// The generator imports the compiler API of TypeScript 6, which version 7 lacks. So package.json installs
// version 6 as "typescript", and version 7, which provides tsc, as "@typescript/native".
import { createClient } from "@hey-api/openapi-ts";
import { jlq, root, scratch, serve, timeout } from "./harness.js";

test("a generated client appends, reads and consumes records", { timeout }, async (t) => {
  // Node runs the generated TypeScript itself, if the imports have extensions.
  const output = { path: join(scratch, "client"), module: { extension: ".ts" } };
  await createClient({ input: join(root, "server/openapi.yaml"), output, logs: { file: false, level: "silent" } });
  const load = (/** @type {string} */ name) => import(pathToFileURL(join(output.path, name)).href);
  const [api, { client }] = [await load("sdk.gen.ts"), await load("client.gen.ts")];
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

// Runs the EventSource code of docs/12-server.md behind a reverse proxy, through restarts of the server.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { browserTest, readToken, tokenFlags } from "./browser.js";
import { numbered } from "./fixtures.js";
import { jlq, root, serve } from "./harness.js";

const [, code] = /^```js\n(.*?)^```/ms.exec(readFileSync(join(root, "docs/12-server.md"), "utf8")) ?? [];

browserTest("the guide's EventSource gets each record once, although a proxy answers 502", async (page, t) => {
  jlq(["topic", "create", "feed-topic", "--partitions", "3"]);
  const feeds = ["feed", "feed-topic"];
  /** @param {number} from @param {number} to */
  const append = (from, to) => feeds.map((log) => jlq(["append", log], numbered(from, to)));
  append(-3, 0); // A tail starts after these.

  let server = await serve(...tokenFlags);
  t.after(() => server.stop());
  let running = true;
  const proxy = createServer((req, res) => {
    if (req.url === "/") return res.setHeader("Content-Type", "text/html").end("<!doctype html><title>Feed</title>");
    if (!running) return res.writeHead(502).end();
    const headers = { ...req.headers, authorization: `Bearer ${readToken}` };
    const upstream = request(
      new URL(req.url ?? "", server.link),
      { headers, agent: false },
      (reply) => pipeline(reply, res.writeHead(reply.statusCode ?? 502, reply.headers), () => {}), // It also breaks the other connection.
    );
    upstream.on("error", () => res.destroy()).end();
  });
  t.after(() => proxy.close().closeAllConnections());
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  await page.goto(`http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (proxy.address()).port}/`);

  await page.evaluate(`
    var ready = 0, received = {};
    window.EventSource = class extends EventSource {
      constructor(url) {
        super(url);
        this.addEventListener("ready", () => ready++);
      }
    };
    const wait = setTimeout;
    window.setTimeout = (run, ms, ...args) => wait(run, ms / 10, ...args);
    ${code}
    for (const log of ${JSON.stringify(feeds)}) {
      received[log] = [];
      follow(log, (record) => received[log].push(record.n));
    }`);
  await page.waitForFunction("ready === 2");

  /** @param {number} count */
  const expect = async (count) => {
    await page.waitForFunction(`Object.values(received).every((all) => all.length >= ${count})`);
    for (const log of feeds)
      assert.deepEqual(await page.evaluate(`received["${log}"].toSorted((a, b) => a - b)`), [...Array(count).keys()], log);
  };
  // The first restart comes before any record, and the second is a crash.
  for (const [i, end] of /** @type {const} */ (["shutDown", "stop"]).entries()) {
    const refusals = feeds.map((log) => page.waitForResponse((r) => r.status() === 502 && r.url().includes(`/${log}/`)));
    running = false;
    await server[end]();
    await Promise.all(refusals);
    append(20 * i, 20 * i + 10);
    server = await serve(...tokenFlags);
    running = true;
    await expect(20 * i + 10);
    append(20 * i + 10, 20 * i + 20);
    await expect(20 * i + 20);
  }
});

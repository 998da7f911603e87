// Runs the EventSource code of docs/12-server.md behind a reverse proxy, through restarts of the server and rotations.
import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { browserTest, readToken, tokenFlags } from "./browser.js";
import { numbered } from "./fixtures.js";
import { jlq, logs, root, scratch, serve } from "./harness.js";

const [, code] = /^```js\n(.*?)^```/ms.exec(readFileSync(join(root, "docs/12-server.md"), "utf8")) ?? [];

/**
 * Starts a server and its proxy, and follows some logs in the page. There, `received` has the numbers of each log's
 * records, `problems` has what the code reported, and `ready` counts the connections.
 * @param {import("./browser.js").Page} page @param {import("node:test").TestContext} t @param {string[]} feeds
 */
async function followInPage(page, t, feeds) {
  let server = await serve(...tokenFlags);
  t.after(() => server.stop());
  /** @type {"running" | "refusing" | "dropping"} */
  let state = "running";
  const proxy = createServer((req, res) => {
    if (req.url === "/") return res.setHeader("Content-Type", "text/html").end("<!doctype html><title>Feed</title>");
    if (state === "refusing") return res.writeHead(502).end();
    if (state === "dropping") return res.destroy();
    const headers = { ...req.headers, authorization: `Bearer ${readToken}` };
    const upstream = request(new URL(req.url ?? "", server.link), { method: req.method, headers, agent: false }, (reply) => {
      res.writeHead(reply.statusCode ?? 502, reply.headers);
      if (reply.statusCode === 200) res.write("retry: 100\n\n"); // By default, the browser reconnects after seconds.
      pipeline(reply, res, () => {}); // It also breaks the other connection.
    });
    upstream.on("error", () => res.destroy()).end();
  });
  t.after(() => proxy.close().closeAllConnections());
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  await page.goto(`http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (proxy.address()).port}/`);

  await page.evaluate(`
    var ready = 0, received = {}, problems = [];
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
      follow(log, (record) => received[log].push(record.n), (text) => problems.push(text));
    }`);
  await page.waitForFunction(`ready === ${feeds.length}`);

  return {
    /** Restarts the server, and runs meanwhile once the proxy has answered each feed with 502. @param {"shutDown" | "stop"} end @param {() => void} meanwhile */
    async restart(end, meanwhile) {
      const refusals = feeds.map((log) => page.waitForResponse((r) => r.status() === 502 && r.url().includes(`/${log}/`)));
      state = "refusing";
      await server[end]();
      await Promise.all(refusals);
      meanwhile();
      server = await serve(...tokenFlags);
      state = "running";
    },
    /** Breaks the connections without a status, as a network does. @param {() => void} meanwhile */
    async drop(meanwhile) {
      const failure = page.waitForEvent("requestfailed");
      state = "dropping";
      proxy.closeAllConnections();
      await failure;
      meanwhile();
      state = "running";
    },
  };
}

browserTest("the guide's EventSource gets each record once, although a proxy answers 502", async (page, t) => {
  jlq(["topic", "create", "feed-topic", "--partitions", "3"]);
  const feeds = ["feed", "feed-topic"];
  /** @param {number} from @param {number} to */
  const append = (from, to) => feeds.map((log) => jlq(["append", log], numbered(from, to)));
  append(-3, 0); // A tail starts after these.
  const network = await followInPage(page, t, feeds);

  /** @param {number} count */
  const expect = async (count) => {
    await page.waitForFunction(`Object.values(received).every((all) => all.length >= ${count})`);
    for (const log of feeds)
      assert.deepEqual(await page.evaluate(`received["${log}"].toSorted((a, b) => a - b)`), [...Array(count).keys()], log);
  };
  // The first restart comes before any record, and the second is a crash.
  for (const [i, end] of /** @type {const} */ (["shutDown", "stop"]).entries()) {
    await network.restart(end, () => append(20 * i, 20 * i + 10));
    await expect(20 * i + 10);
    append(20 * i + 10, 20 * i + 20);
    await expect(20 * i + 20);
  }
  assert.deepEqual(await page.evaluate("problems"), []);
});

browserTest("the guide's EventSource goes on after a rotation that it did not see, and reports it", async (page, t) => {
  const file = join(logs, "feed.jsonl");
  const rotate = (/** @type {number} */ n) => {
    renameSync(file, join(scratch, "feed.jsonl.1"));
    writeFileSync(file, numbered(n, n + 1));
  };
  const receive = (/** @type {number} */ n) => page.waitForFunction(`received["feed.jsonl"].includes(${n})`);
  writeFileSync(file, numbered(0, 1));
  const network = await followInPage(page, t, ["feed.jsonl"]);
  appendFileSync(file, numbered(1, 2));
  await receive(1);

  // The browser reconnects with its last ID, and the server sends the new file from its beginning.
  await network.drop(() => rotate(2));
  await receive(2);
  assert.match(await page.evaluate("problems.splice(0).join()"), /rotated or rewritten/);

  // The code reopens the source with a position that the server refuses.
  await network.restart("stop", () => rotate(3));
  await page.waitForFunction("ready === 3");
  appendFileSync(file, numbered(4, 5));
  await receive(4);
  assert.deepEqual(await page.evaluate(`received["feed.jsonl"]`), [1, 2, 4]);
  assert.deepEqual(await page.evaluate("problems"), ["feed.jsonl was rotated or replaced; skipping to its end"]);
});

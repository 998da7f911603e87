// The console behind nginx with TLS, and for logs on a cluster and in a bucket. These tests need those servers, so they run apart.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { href } from "../static/route.js";
import { base, browserTest, click, enter, open, runBrowserTests, see, token, tokenFlags } from "./browser.js";
import { fail, key, numbered } from "./fixtures.js";
import { jlq, logs, serveLocation } from "./harness.js";
import { bucket, cluster, nginx } from "./services.js";

/** @typedef {import("./browser.js").Page} Page */

/** Signs in through a new proxy, and returns its URL. @param {Page} page @param {import("node:test").TestContext} t */
async function behindProxy(page, t) {
  const proxy = await nginx(t, base);
  const devtools = await page.context().newCDPSession(page);
  await devtools.send("Security.setIgnoreCertificateErrors", { ignore: true }); // The certificate is self-signed.
  await page.goto(`${proxy}#token=${token}`);
  await see(page, "td", "shop");
  return proxy;
}

/**
 * Creates a topic and manages it, while records and dead letters arrive after each preview. It ends on the page of the partitions.
 * @param {Page} page @param {string} url of the console @param {string} location of its logs @param {string} name
 */
async function manageTopic(page, url, location, name) {
  const topic = `${location}/${name}`;
  await click(page, "Create topic");
  await enter(page, "Name", name);
  await see(page, "tr", /^0visible/);
  await page.goto(url + href(["logs", name], { live: 1 }));
  await see(page, ".toolbar .badge", "live");
  jlq(["append", topic], numbered(0, 10));
  await see(page, ".row", "n=9");

  fail(topic, "g", 2);
  await page.goto(url + href(["logs", name, "groups", "g"]));
  await click(page, "Skip all dead letters");
  await see(page, "dialog .notice", "This skips 2 dead letters");
  fail(topic, "g", 1);
  await click(page, "Skip all");
  await see(page, ".toast", "Skipped 2 dead letters.");
  await click(page, `Redrive dead letter ${name}-0@2/2`);
  await click(page, "Redrive");
  await see(page, "td .badge", "redriving");

  await click(page, "Reset the offsets of g");
  await page.getByLabel("New position").fill("end");
  await see(page, "dialog td", "skips 7 records");
  jlq(["append", topic], numbered(10, 12));
  await click(page, "Reset");
  await see(page, ".toast", "Reset 1 partition.");
  const consumed = jlq(["consume", topic, "-g", "g"]).trim().split("\n");
  assert.deepEqual(consumed.sort(), ['{"n":10}', '{"n":11}', '{"n":2}']);

  jlq(["append", topic], numbered(12, 15));
  await page.goto(url + href(["logs", name, "partitions"]));
  await click(page, "Hide partition 0");
  await see(page, "dialog .notice", "Group g has not consumed 3 records");
  await see(page, "dialog .notice", "appends will fail");
  await click(page, "Hide");
  await see(page, "td", "hidden from all");
  await click(page, "Unhide partition 0");
  await click(page, "Unhide");
  await see(page, "tr", /^0visible/);
}

/** Verifies an audit log whose tab is open, and checks a proof. @param {Page} page @param {string} location of the log */
async function verifyAndProve(page, location) {
  await click(page, "Verify");
  await see(page, ".notice.good", "The records matched");
  const saved = page.waitForEvent("download");
  await enter(page, "Record to prove", "42");
  jlq(["audit", "check", "--public-key", `${key}.pub`, await (await saved).path()], jlq(["get", location, "42"]));
}

browserTest("behind nginx, a topic is created, followed, consumed and deleted", async (page, t) => {
  await manageTopic(page, await behindProxy(page, t), logs, "proxied");
  await click(page, "Delete partition 0");
  await page.getByLabel("Delete even if").check();
  await see(page, "dialog .primary:enabled");
  jlq(["append", "proxied"], numbered(15, 16));
  await click(page, "Delete");
  await see(page, "dialog .notice.bad", "nothing was deleted");
  await see(page, "dialog .notice", "This deletes 16 records");
  await click(page, "Delete");
  await see(page, ".state", "No partitions");
});

browserTest("behind nginx, alerts, segments and audit logs are shown, and the user signs out", async (page, t) => {
  const proxy = await behindProxy(page, t);
  await page.getByRole("link", { name: "1 firing" }).click();
  await see(page, '[aria-label="Recent changes"] td', /^behind$/);
  await page.goto(proxy + href(["logs", "shop", "segments"]));
  await see(page, "td .badge", "sealed");
  await page.goto(proxy + href(["logs", "ledger", "audit"]));
  await verifyAndProve(page, "ledger");
  rmSync(join(logs, "ledger", "audit.checkpoint"));
  await page.reload();
  await click(page, "Verify");
  await see(page, ".notice.bad", "failed verification");

  await click(page, "Sign out");
  await enter(page, "Token", "wrong");
  await see(page, ".notice", "did not accept the token");
});

browserTest("on a cluster, a topic is created, followed and consumed", async (page, t) => {
  const location = await cluster(t);
  const server = await serveLocation(location, "--write", ...tokenFlags);
  t.after(server.stop);
  await open(page, [], {}, { base: server.link, token });
  await manageTopic(page, server.link, location, "shared");
  await page.getByRole("link", { name: "Streams" }).click();
  await see(page, "td .badge", "1 of 1 current");
  await page.getByRole("link", { name: "Groups" }).click();
  await click(page, "Delete group g");
  await see(page, "dialog .notice", "not consumed 3 records");
  await click(page, "Delete");
  await see(page, ".state", "No consumer groups");
});

browserTest("in a bucket, logs are read and verified, and no change is offered", async (page, t) => {
  const location = `${await bucket(t)}/copies`;
  jlq(["append", "--signing-key", key, "archived"], numbered(0, 50));
  for (const log of ["archived", "orders"]) jlq(["mirror", log, `${location}/${log}`]);
  const server = await serveLocation(location, ...tokenFlags);
  t.after(server.stop);
  await open(page, [], {}, { base: server.link, token });
  await see(page, "tr", /^orderstopicobject storage33,000/);
  await see(page, ".notice", "Changes are disabled");
  assert.equal(await page.locator("main button:enabled").count(), 0);

  await page.getByRole("link", { name: "archived" }).click();
  await see(page, ".row", "n=49");
  assert.deepEqual(await page.locator(".log-header .tabs a").allTextContents(), ["Records", "Audit"]);
  await page.getByRole("link", { name: "Audit" }).click();
  await see(page, "td", "0 to 49");
  await verifyAndProve(page, `${location}/archived`);
});

runBrowserTests();

import assert from "node:assert/strict";
import { base, browserTest, click, enter, open, pollSooner, readToken, see, token } from "./browser.js";
import { fail, key, numbered, topic } from "./fixtures.js";
import { jlq, serve } from "./harness.js";

browserTest("the link signs in and leaves no token in the history", async (page, t) => {
  const server = await serve();
  t.after(server.stop);
  await pollSooner(page);
  await page.goto(server.link);
  await see(page, "td", "shop");
  await page.reload();
  await see(page, ".top", "Read-only");
  const { entries } = await (await page.context().newCDPSession(page)).send("Page.getNavigationHistory");
  assert.doesNotMatch(entries.map((entry) => entry.url).join(), /token/);

  await see(page, "td", "shop"); // The header appears before the list, which must have arrived to stay.
  await server.stop();
  await see(page, ".notice.bad", "The server cannot be reached.");
  await see(page, "td", "shop");
});

browserTest("the sign-in form refuses a wrong token, keeps the view and returns after signing out", async (page) => {
  await page.goto(`${base}#/logs/shop/segments`);
  await enter(page, "Token", "wrong");
  await see(page, ".notice", "did not accept the token");
  await enter(page, "Token", token);
  await see(page, "tr", /00000000000000001000\.jsonl.*sealed.*1,000/);
  await click(page, "Sign out");
  await page.reload();
  await see(page, "h1", "Sign in");
  await page.goto(`${base}#token=${token}`);
  await see(page, "td", "orders");
});

browserTest("the console works under a path prefix", async (page) => {
  await page.route("**/*", (route) => {
    const url = route.request().url();
    return url.startsWith(`${base}tools/jlq/`) ? route.continue({ url: url.replace("tools/jlq/", "") }) : route.abort();
  });
  await page.goto(`${base}tools/jlq/#token=${token}`);
  await page.getByRole("link", { name: "shop" }).click();
  await see(page, ".summary", "3,000 records");
});

browserTest("the overview shows size and lag, and refreshes without losing the focus", async (page) => {
  jlq(["append", "growing"], numbered(0, 1));
  await pollSooner(page);
  await open(page, []);
  await see(page, "tr", /^orderstopic33,000694\.8 kB.*2,500/);
  await page.getByRole("link", { name: "growing" }).focus();
  jlq(["append", "growing"], numbered(1, 1234));
  await see(page, "tr", /^growing.*1,234/);
  assert.equal(await page.locator(":focus").textContent(), "growing");
  await open(page, ["logs", "missing"]);
  await see(page, ".notice.bad", "missing");
});

browserTest("the overview filters by name, limits its rows and shows an unknown count", async (page) => {
  const log = { kind: "file", records: null, bytes: 1, records_per_second: 0, partitions: [], groups: [] };
  const many = Array.from({ length: 5000 }, (_, n) => ({ ...log, name: `d/${n}.log` }));
  await page.route("**/v1/logs", (route) => route.fulfill({ json: { logs: many } }));
  await open(page, []);
  await see(page, ".card", "The first 200 of 5,000");
  await page.getByLabel("Filter by name").fill("4999");
  await see(page, "tr", /^d\/4999\.log.*unknown/);
  assert.equal(await page.locator("tbody tr").count(), 1);
});

browserTest("a read-only token disables every action and says why", async (page) => {
  const response = await fetch(`${base}v1/access`, { headers: { Authorization: `Bearer ${readToken}` } });
  const { reason } = await response.json();
  const pages = {
    "": "Create topic",
    "logs/orders/partitions": "Hide",
    "logs/exact/groups": "Delete",
    "logs/exact/groups/mailer": "Skip",
  };
  for (const [path, label] of Object.entries(pages)) {
    await open(page, path.split("/"), {}, { base, token: readToken });
    await see(page, "main button", label);
    await see(page, ".notice", reason);
    assert.equal(await page.locator("main button:enabled").count(), 0);
  }
});

browserTest("a group shows its lag and members, and a reset asks first with a dry run", async (page) => {
  const lag = () => JSON.parse(jlq(["group", "show", "--json", "jobs", "worker"])).lag;
  jlq(["append", "jobs"], numbered(0, 100));
  const headers = { Authorization: `Bearer ${token}` };
  // The server leaves a group after ten idle seconds without leases.
  await fetch(`${base}v1/logs/jobs/groups/worker/fetch?limit=1&lease=12h`, { method: "POST", headers });
  await open(page, ["logs", "jobs", "groups"]);
  await page.getByRole("link", { name: "worker" }).click();
  assert.throws(() => jlq(["group", "reset", "jobs", "worker", "end"]), {
    status: 6,
    message: /POST \/v1\/logs\/NAME\/groups\/worker\/seek.* #\/logs\/NAME\/groups\/worker;.* to=NAME-3@OFFSET only/,
  });
  await see(page, '[aria-label="Lag"] canvas');
  await see(page, '[aria-label="Members"] td');

  await click(page, "Reset the offsets of worker");
  await page.getByLabel("New position").fill("nowhere");
  await see(page, "dialog .notice.bad");
  await see(page, "dialog .primary:disabled");
  await page.keyboard.press("Escape");
  await click(page, "Reset the offsets of worker");
  await page.getByLabel("New position").fill("-10");
  await see(page, "dialog td", "skips 90 records");
  assert.equal(lag(), 100);
  await click(page, "Reset");
  await see(page, ".tiles div", /^Lag10$/);
  assert.equal(lag(), 10);
});

browserTest("dead letters are paged, skipped and redriven after confirmation", async (page) => {
  jlq(["append", "mail"], numbered(0, 27));
  fail("mail", "sender", 27);
  await pollSooner(page);
  await open(page, ["logs", "mail", "groups", "sender"]);
  await click(page, "Next");
  await see(page, "footer", "26–27 of 27");
  const skip = page.getByRole("button", { name: /^Skip dead letter .*@26\/26$/ });
  await skip.click();
  await click(page, "Cancel");
  await skip.click();
  await click(page, "Skip");
  await see(page, "footer", "26–26 of 26");
  await click(page, "Redrive all dead letters");
  await click(page, "Redrive all");
  await see(page, "td .badge", "redriving");
  assert.equal(jlq(["consume", "mail", "-g", "sender"]), numbered(0, 26));
  await see(page, ".state", "No dead letters");
});

browserTest("a dead letter that is not JSON is decoded as UTF-8", async (page) => {
  const letter = {
    name: "0@0/0",
    partition: "0",
    offset: 0,
    attempts: 1,
    error: "failed",
    record_b64: Buffer.from("Größe 🌻").toString("base64"),
  };
  await page.route(/\/dead\?/, (route) => route.fulfill({ json: { count: 1, dead: [letter] } }));
  await open(page, ["logs", "exact", "groups", "mailer"]);
  await see(page, ".excerpt", "Größe 🌻");
});

browserTest("partitions are added, hidden and deleted after confirmation", async (page) => {
  topic("resized");
  await open(page, ["logs", "resized", "partitions"]);
  await click(page, "Add partitions");
  await enter(page, "Number to add", "2");
  await click(page, "Hide partition 4");
  await page.getByLabel("Hide from").selectOption("producers");
  await click(page, "Hide");
  await see(page, "td", "hidden from producers");
  await click(page, "Unhide partition 4");
  await click(page, "Unhide");
  await see(page, "tr", /^4visible/);

  await click(page, "Delete partition 0");
  await see(page, "dialog .notice.bad", "not hidden");
  await see(page, "dialog .primary:disabled");
  await page.getByLabel("Delete even if").check();
  await see(page, "dialog .notice", "This deletes 493 records");
  assert.equal(jlq(["count", "resized"]), "3000\n");
  await click(page, "Delete");
  await see(page, "main tbody tr:first-child", /^1visible/);
  assert.equal(jlq(["count", "resized"]), "2507\n");
});

browserTest("a topic is created, and a refusal keeps the dialog open", async (page) => {
  await open(page, []);
  await click(page, "Create topic");
  await enter(page, "Name", "My topic");
  await see(page, "dialog .notice.bad", "lowercase letters");
  await enter(page, "Name", "shop");
  await see(page, "dialog .notice.bad", "a partition has that name");
  await page.getByLabel("Name", { exact: true }).fill("created");
  await enter(page, "Partitions", "2");
  await see(page, "main tbody tr:nth-child(2)", /^1visible/);
  assert.equal(jlq(["count", "created"]), "0\n");
});

browserTest("deleting a group asks first, and tells of its lag and dead letters", async (page) => {
  jlq(["append", "chores"], numbered(0, 5));
  fail("chores", "old", 2);
  await open(page, ["logs", "chores", "groups", "old"]);
  await click(page, "Delete group old");
  await see(page, "dialog .notice", "not consumed 3 records");
  await see(page, "dialog .notice", "2 dead letters");
  assert.match(jlq(["group", "list", "chores"]), /old/);
  await click(page, "Delete");
  await see(page, ".state", "No consumer groups");
});

browserTest("an audit log is verified and gives proofs", async (page) => {
  await open(page, ["logs", "ledger", "audit"]);
  await see(page, "td", "0 to 2999");
  await click(page, "Verify");
  await see(page, ".notice.good", /^The records matched .* at \d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC/);
  const saved = page.waitForEvent("download");
  await enter(page, "Record to prove", "42");
  assert.equal((await saved).suggestedFilename(), "ledger-42.tlog-proof");
  jlq(["audit", "check", "--public-key", `${key}.pub`, await (await saved).path()], jlq(["get", "ledger", "42"]));
});

browserTest("a firing alert appears in the navigation and links to its group", async (page) => {
  await pollSooner(page);
  await open(page, []);
  await page.getByRole("link", { name: "1 firing" }).click();
  await see(page, '[aria-label="Rules"] td', "lag > 100");
  await see(page, '[aria-label="Rules"] td', "matches > 0 in 5m");
  await see(page, '[aria-label="Recent changes"] tr', "firingbehindorders / billing");
  await page.getByRole("link", { name: "orders / billing" }).first().click();
  await see(page, ".tiles div", "Lag2,500");

  await page.route("**/v1/alerts", (route) => route.abort());
  // The second request shows that the first failure has been handled.
  for (let i = 0; i < 2; i++) await page.waitForEvent("requestfailed", (request) => request.url().endsWith("/v1/alerts"));
  await see(page, ".top .badge", "1 firing");
});

browserTest("the theme follows the system until it is switched, and a narrow window fits", async (page) => {
  await page.setViewportSize({ width: 400, height: 800 });
  await open(page, ["logs", "orders"]);
  await see(page, '[data-theme="light"] .row');
  assert.ok(await page.locator(".view").evaluate((view) => view.scrollWidth <= innerWidth));
  await page.emulateMedia({ colorScheme: "dark" });
  await see(page, '[data-theme="dark"]');
  await click(page, "Switch theme");
  await page.reload();
  await see(page, '[data-theme="light"] .row');
  await click(page, "Fields");
  await see(page, "summary", ".service");
  await page.keyboard.press("?");
  await see(page, "dialog", "Keyboard shortcuts");
});

// A server and a browser in different zones, and records whose times have none.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { browserTest, click, enter, open, see, token, tokenFlags } from "./browser.js";
import { jlq, scratch, serveInZone } from "./harness.js";

const hour = 3600e3;

browserTest(
  "a record's time without a zone is in the server's zone, and is shown and typed in the browser's",
  async (page, t) => {
    const dir = join(scratch, "honolulu"); // Its clock is always 10 hours behind UTC, and 19 behind Tokyo.
    const justNow = new Date(Date.now() - 10 * hour).toJSON().slice(0, 19).replace("T", " ");
    const times = ["2026-03-02 08:00:00", "2026-03-02 08:01:00", justNow];
    mkdirSync(dir);
    writeFileSync(join(dir, "app.jsonl"), times.map((ts, n) => `${JSON.stringify({ ts, msg: `event ${n}` })}\n`).join(""));
    jlq(["consume", join(dir, "app.jsonl"), "-g", "g"]);
    const server = await serveInZone("Pacific/Honolulu", dir, "--write", ...tokenFlags);
    t.after(server.stop);
    const devtools = await page.context().newCDPSession(page);
    await devtools.send("Emulation.setTimezoneOverride", { timezoneId: "Asia/Tokyo" });
    const there = { base: server.link, token };

    await open(page, ["logs", "app.jsonl"], { since: "-1h" }, there);
    await see(page, ".summary strong");
    assert.equal(await page.locator(".summary strong").textContent(), "1 record");
    await see(page, ".sheet .row", "event 2");
    await open(page, ["search"], { where: ".ts > @-1h" }, there);
    await see(page, "h2", "1 matching record");

    await open(page, ["logs", "app.jsonl"], { until: "2026-04-01T00:00:00Z", record: "0@0" }, there);
    await see(page, ".sheet time", "2026-03-03 03:00:00");
    await see(page, ".facts", "2026-03-03 03:00:00.000 Asia/Tokyo");
    await see(page, ".summary strong", /^2 records$/);
    await page.getByRole("application").press("ArrowRight");
    await see(page, ".caption", "2026-03-03 03:00:00 Asia/Tokyo");
    await enter(page, "Since", "2026-03-03 03:01:00");
    await see(page, ".summary strong", /^1 record$/);
    await click(page, "Local time");
    await see(page, ".sheet time", "2026-03-02 18:01:00");

    await open(page, ["logs", "app.jsonl", "groups", "g"], {}, there);
    await click(page, "Reset the offsets of g");
    await page.getByLabel("New position").fill("2026-03-02 18:01:00");
    await see(page, "dialog td", "repeats 2 records");
  },
);

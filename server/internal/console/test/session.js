// Signing in with tokens that do not work.
import assert from "node:assert/strict";
import { base, browserTest, click, enter, see, token, tokenFlags } from "./browser.js";
import { privateFile } from "./fixtures.js";
import { serve } from "./harness.js";

browserTest("a token that can only append returns to the sign-in form", async (page, t) => {
  const appendToken = "append-token-0123456789";
  const server = await serve("--write", ...tokenFlags, "--append-token-file", privateFile("append-only", appendToken));
  t.after(server.stop);
  await page.goto(server.link);
  await enter(page, "Token", appendToken);
  await see(page, ".sign-in .notice", "can only append");
  assert.equal(await page.evaluate(() => localStorage.getItem("jlq.token:/")), null);
  await enter(page, "Token", token);
  await see(page, "td", "shop");
});

browserTest("an old link does not replace a token that works", async (page) => {
  await page.goto(`${base}#token=${token}`);
  await see(page, "td", "shop");
  await page.goto(`${base}#token=old-token-0123456789`);
  await see(page, ".toast", "still signed in");
  await page.reload();
  await see(page, "td", "shop");
});

browserTest("a server that fails leaves a way to retry and to sign out", async (page) => {
  await page.route("**/v1/access", (route) => route.fulfill({ status: 502, body: "" }), { times: 2 });
  await page.goto(`${base}#token=${token}`);
  await see(page, ".notice.bad", "status 502");
  await click(page, "Sign out");
  await enter(page, "Token", token);
  await click(page, "Retry");
  await see(page, "td", "shop");
});

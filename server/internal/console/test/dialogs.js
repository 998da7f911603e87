// A dialog while its request is under way, and after that has failed.
import assert from "node:assert/strict";
import { browserTest, click, enter, open, see } from "./browser.js";

/** Sends a change, and returns its request unanswered. @param {import("./browser.js").Page} page @param {string} name of a new topic */
async function createTopic(page, name) {
  /** @type {Promise<import("playwright-core").Route>} */
  const held = new Promise((resolve) => page.route("**/topic?*", resolve));
  await open(page, []);
  await click(page, "Create topic");
  await enter(page, "Name", name);
  return held;
}

browserTest("a change that was sent cannot be canceled or edited, and shows progress", async (page) => {
  const request = await createTopic(page, " spaced ");
  await see(page, "dialog progress");
  assert.equal(await page.locator("dialog :is(button, input):enabled").count(), 0);
  for (let i = 0; i < 3; i++) await page.keyboard.press("Escape");
  assert.equal(await page.locator("dialog[open]").count(), 1);
  await request.continue();
  await see(page, ".toast", "Created topic spaced.");
});

browserTest("the error of a change is shown even after the user has gone to another page", async (page) => {
  const request = await createTopic(page, "shop");
  await open(page, ["alerts"]);
  await page.locator("dialog").waitFor({ state: "detached" });
  await request.continue();
  await see(page, "dialog", /Create topic: failed.*a partition has that name/);
});

browserTest("a change without an answer says that its outcome is unknown", async (page) => {
  await (await createTopic(page, "unanswered")).fulfill({ status: 504, body: "<html>" });
  await see(page, "dialog .notice.bad", "status 504");
  await see(page, "dialog .notice.warn", "may have been made");
  await page.keyboard.press("Escape");
  await page.locator("dialog").waitFor({ state: "detached" });
});

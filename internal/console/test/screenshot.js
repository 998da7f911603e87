// Regenerates docs/console.png.
import { join } from "node:path";
import { jlq, launch, root, sample, serve } from "./harness.js";

jlq(["append", "shop", sample]);
const [server, browser] = await Promise.all([serve("--write"), launch()]);
const page = await browser.newPage({ viewport: { width: 1400, height: 850 }, colorScheme: "light" });
await page.goto(server.link);
await page.getByRole("link", { name: "shop" }).click();
await page.getByLabel("Go to").fill("2026-03-02 08:41:50");
await page.keyboard.press("Enter");
await page.locator('.row[aria-selected="true"]').waitFor();
await page.locator('.row[data-level="error"]').first().click();
await page.getByRole("heading", { name: "Context" }).waitFor();
await page.waitForFunction(() => !document.querySelector(".loading, progress, [aria-busy]"));
await page.screenshot({ path: join(root, "docs/console.png") });
await Promise.all([browser.close(), server.stop()]);

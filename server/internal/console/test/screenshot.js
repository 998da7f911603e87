// Regenerates docs/images/console.png.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { crc32, deflateSync } from "node:zlib";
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
const png = await page.screenshot();

// Encode the PNG again. Text compresses much better without Chromium's row filters, and with slightly fewer shades.
const rows = await page.evaluate(async (base64) => {
  const image = await createImageBitmap(new Blob([Uint8Array.from(atob(base64), (c) => c.charCodeAt(0))]));
  const canvas = /** @type {OffscreenCanvasRenderingContext2D} */ (
    new OffscreenCanvas(image.width, image.height).getContext("2d")
  );
  canvas.drawImage(image, 0, 0);
  const rgb = (/** @type {number} */ y) => canvas.getImageData(0, y, image.width, 1).data.filter((_, i) => i % 4 < 3);
  return Array.from({ length: image.height }, (_, y) =>
    btoa(String.fromCharCode(0, ...rgb(y).map((value) => Math.round(value / 5) * 5))),
  );
}, png.toString("base64"));
const data = deflateSync(Buffer.concat(rows.map((row) => Buffer.from(row, "base64"))), { level: 9 });
const chunk = Buffer.concat([Buffer.from("sizeIDAT"), data, Buffer.alloc(4)]);
chunk.writeUInt32BE(data.length);
chunk.writeUInt32BE(crc32(chunk.subarray(4, -4)), chunk.length - 4);
const [header, trailer] = [png.subarray(0, 33), png.subarray(-12)];
writeFileSync(join(root, "docs/images/console.png"), Buffer.concat([header, chunk, trailer]));
await Promise.all([browser.close(), server.stop()]);

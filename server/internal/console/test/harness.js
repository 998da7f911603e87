// Runs the real jlq and a real browser, for the tests and the screenshot.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { chromium } from "playwright-core";

process.env.TZ = "UTC"; // Commands and the browser inherit it.

export const root = join(import.meta.dirname, "../../../..");
export const sample = join(root, "testdata/sample/shop.jsonl");

/** The limit of any wait, in milliseconds. It only ends hangs: a command run by one test also stalls the others. */
export const timeout = 300_000;

export const scratch = mkdtempSync(join(tmpdir(), "jlq-console-"));
/** The directory that is served. */
export const logs = join(scratch, "logs");
mkdirSync(logs);

/** The processes to kill at the end. @type {import("node:child_process").ChildProcess[]} */
export const servers = [];
process.on("exit", () => {
  for (const server of servers) server.kill("SIGKILL");
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 });
});

export const binary = process.env.JLQ ? resolve(process.env.JLQ) : join(scratch, "jlq");
if (!process.env.JLQ) execFileSync("go", ["build", "-o", binary, "./cmd/jlq"], { cwd: root, stdio: "inherit" });

/** Runs a command in the directory of the logs, and returns its output. @param {string[]} args @param {string | Buffer} [input] */
export const jlq = (args, input) => execFileSync(binary, args, { cwd: logs, input, encoding: "utf8", stdio: "pipe" });

/** Starts a server for the directory of the logs. @param {string[]} flags */
export const serve = (...flags) => serveLocation(logs, ...flags);

/** Starts a server, and returns the link that it prints. @param {string} location a directory or a URL @param {string[]} flags */
export const serveLocation = (location, ...flags) => serveInZone("UTC", location, ...flags);

/** @param {string} TZ the zone of the server's machine @param {string} location @param {string[]} flags */
export async function serveInZone(TZ, location, ...flags) {
  const listen = flags.includes("--listen") ? [] : ["--listen", "127.0.0.1:0"];
  const server = spawn(binary, ["serve", ...listen, "--measure-every", "200ms", ...flags, location], {
    env: { ...process.env, TZ },
  });
  servers.push(server);
  let errors = "";
  server.stderr.on("data", (text) => {
    errors += text;
  });
  const closed = once(server, "close");
  const stop = async () => {
    server.kill("SIGKILL");
    await closed;
  };
  const shutDown = async () => {
    server.kill("SIGTERM");
    await closed;
  };
  for await (const link of createInterface(server.stdout)) return { link, stop, shutDown };
  await closed;
  throw new Error(`jlq serve did not start: ${errors}`);
}

/** Starts a server at the address of a stopped one, which another socket may hold for a while. @param {string} link @param {string[]} flags */
export async function serveAgain(link, ...flags) {
  for (const deadline = Date.now() + timeout; ; await setTimeout(100)) {
    try {
      return await serve(...flags, "--listen", new URL(link).host);
    } catch (error) {
      if (!String(error).includes("address already in use") || Date.now() > deadline) throw error;
    }
  }
}

export function launch() {
  const executablePath = process.env.PATH?.split(delimiter)
    .map((dir) => join(dir, "chromium"))
    .find(existsSync);
  if (!executablePath) throw new Error("chromium is not on the PATH");
  const args = ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--no-first-run"];
  args.push("--disable-gpu"); // An emulated GPU is slower than none.
  return chromium.launch({ executablePath, args, timeout, chromiumSandbox: process.getuid?.() !== 0 });
}

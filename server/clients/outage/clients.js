// Starts each client with the text of its configuration in docs/13-ingest.md.
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { root } from "../../internal/console/test/harness.js";

const guide = readFileSync(join(root, "docs/13-ingest.md"), "utf8");
const cell = (row) => guide.split(`\n| ${row} | \``)[1].split("`")[0];
const block = (title) => guide.split(`\n# ${title}\n`)[1].split("```")[0];
const fill = (text, to) => text.replace(/7557|URL|HOST|NAME|TOKEN|FILE/g, (name) => to[name] ?? to.port);
const toInput = (child) => (message) => child.stdin.write(`${message}\n`);
const toFile = (to) => (msg) => appendFileSync(to.FILE, `${JSON.stringify({ level: 30, time: Date.now(), msg })}\n`);

const library = (name) => (to) => {
  const configuration = cell(name).replace("7557", to.port).replace("/NAME", `/${to.NAME}`).replace(":TOKEN", `:${to.TOKEN}`);
  return toInput(to.run("node", ["send.js", name, configuration, JSON.stringify(to)]));
};

const sdk = (program, args) => (to) => {
  const variables = [...guide.matchAll(/`(OTEL_\w+)='?(.*?)'?`/g)].map(([, name, value]) => [name, fill(value, to)]);
  return toInput(to.run(program, args, Object.fromEntries(variables)));
};

// The input follows the guide's text, whose limits on the size of a line apply only to later inputs.
function configFile(to, input, title, header = "") {
  const path = join(to.dir, "config");
  writeFileSync(path, `${header}\n${fill(block(title), to)}\n${input}\n`);
  return path;
}

function rsyslog(to) {
  const input = `module(load="imfile") input(type="imfile" file="${to.FILE}" tag="shop")`;
  to.run("rsyslogd", ["-n", "-i", "NONE", "-f", configFile(to, input, "rsyslog", `global(workDirectory="${to.dir}")`)]);
  return toFile(to);
}

const syslogNG = (title) => (to) => {
  const input = `source s_src { file("${to.FILE}" flags(no-parse)); };`;
  const state = ["persist-file", "pidfile", "control"].map((name) => `--${name}=${join(to.dir, name)}`);
  to.run("syslog-ng", ["-F", "--no-caps", "-f", configFile(to, input, title, "@version: 3.38"), ...state]);
  return toFile(to);
};

async function collector(to) {
  const free = createServer().listen(0, "127.0.0.1");
  await once(free, "listening");
  const endpoint = `127.0.0.1:${free.address().port}`;
  await once(free.close(), "close");
  const input = `receivers: {otlp: {protocols: {http: {endpoint: "${endpoint}"}}}}`;
  to.run("otelcol", ["--config", configFile(to, input, "OpenTelemetry Collector")]);
  return sdk("otelsend", [])({ ...to, URL: `http://${endpoint}` });
}

/** start returns a function that logs a message. safe means that the guide promises every message. */
export const clients = [
  { name: "rsyslog", start: rsyslog, safe: true },
  { name: "syslog-ng", start: syslogNG("syslog-ng"), safe: true },
  { name: "file", start: syslogNG("syslog-ng, for a file"), safe: true },
  { name: "winston-loki", start: library("winston-loki"), safe: true },
  { name: "elastic", start: library("Elastic's JavaScript client"), safe: true },
  { name: "otel-go", start: sdk("otelsend", []) },
  { name: "otel-js", start: sdk("node", ["send.js", "otel"]) },
  { name: "pino-elasticsearch", start: library("pino-elasticsearch") },
  { name: "pino-loki", start: library("pino-loki") },
  { name: "winston", start: library("winston") },
];

if (spawnSync("otelcol", ["--help"]).error) console.log("skipped: the Collector, because otelcol is not installed");
else clients.push({ name: "collector", start: collector, safe: true });

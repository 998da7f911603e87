// Sends records with real JavaScript log shippers. They need no browser, but share its harness.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { OTLPLogExporter } from "@opentelemetry/exporter-logs-otlp-http";
import { BatchLogRecordProcessor, LoggerProvider } from "@opentelemetry/sdk-logs";
import winston from "winston";
import LokiTransport from "winston-loki";
import { serve, timeout } from "./harness.js";

/** @typedef {{url: URL, token: string, name: string}} Target */

/** @param {import("winston").transport} transport */
function logWithWinston(transport) {
  const logger = winston.createLogger({ format: winston.format.timestamp(), transports: [transport] });
  logger.info("started", { order: 6 });
  logger.error("payment failed", { order: 7 });
  return () => logger.close();
}

/** @param {boolean} json @returns {(to: Target) => () => unknown} */
const loki = (json) => (to) => {
  const options = { host: `${to.url.origin}/ingest/${to.name}`, basicAuth: `jlq:${to.token}`, labels: { app: "shop" } };
  return logWithWinston(
    new LokiTransport({ ...options, json, interval: 0.05, format: winston.format.json(), gracefulShutdown: false }),
  );
};

/** Each sends two records, and returns a function that stops it. @type {Record<string, (to: Target) => () => unknown>} */
const shippers = {
  otel({ url, token, name }) {
    const exporter = new OTLPLogExporter({
      url: `${url.origin}/ingest/${name}/v1/logs`,
      headers: { Authorization: `Bearer ${token}` },
    });
    const provider = new LoggerProvider({ processors: [new BatchLogRecordProcessor({ exporter })] });
    provider.getLogger("shop").emit({ severityNumber: 9, body: "started", attributes: { order: 6 } });
    provider.getLogger("shop").emit({ severityNumber: 17, body: "payment failed", attributes: { order: 7 } });
    const stopped = provider.shutdown();
    return () => stopped;
  },
  winston({ url, token, name }) {
    const options = { host: url.hostname, port: Number(url.port), path: `/v1/logs/${name}/records?input=array` };
    return logWithWinston(new winston.transports.Http({ ...options, auth: { bearer: token }, batch: true, batchCount: 2 }));
  },
  "loki-json": loki(true),
  "loki-protobuf": loki(false),
};

test("JavaScript shippers store records with a time, a level, a message and their fields", { timeout }, async (t) => {
  const { link, shutDown } = await serve("--write");
  t.after(shutDown);
  const url = new URL(link);
  const token = url.hash.replace("#token=", "");
  for (const [shipper, send] of Object.entries(shippers)) {
    const name = `shipped-${shipper}`;
    t.after(send({ url, token, name }));
    /** @type {API.Entry[]} */
    let records = [];
    for (; records.length < 2 && !t.signal.aborted; await setTimeout(20)) {
      const response = await fetch(`${url.origin}/v1/logs/${name}/page`, { headers: { Authorization: `Bearer ${token}` } });
      records = (await response.json()).records ?? [];
    }
    const found = records.map((entry) => [Boolean(entry.time), entry.level, entry.message, JSON.parse(entry.data).order]);
    assert.deepEqual(
      found.sort(),
      [
        [true, "error", "payment failed", 7],
        [true, "info", "started", 6],
      ],
      shipper,
    );
  }
});

// Runs nginx, nats-server and MinIO on loopback.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { devNull } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { scratch, servers, timeout } from "./harness.js";

/** @typedef {import("node:test").TestContext} TestContext */

/** Starts a proxy with TLS and a new certificate, and returns its URL for the console. @param {TestContext} t @param {string} upstream */
export async function nginx(t, upstream) {
  const port = await start(t, "nginx", /using the .* event method/, (port, dir) => {
    const request =
      "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=127.0.0.1 -keyout key.pem -out cert.pem";
    execFileSync("openssl", request.split(" "), { cwd: dir, stdio: "pipe" });
    const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
    // Buffering and the timeouts keep their defaults, with which the console must work.
    const config = `
      daemon off; master_process off; pid nginx.pid; error_log stderr notice;
      events {}
      http {
        access_log off; ${temporary.join(" ")}
        server {
          listen 127.0.0.1:${port} ssl http2;
          ssl_certificate cert.pem; ssl_certificate_key key.pem;
          location /tools/jlq/ { proxy_pass ${upstream}; proxy_set_header Host $host; }
        }
      }`;
    writeFileSync(join(dir, "nginx.conf"), config);
    return ["-p", dir, "-c", "nginx.conf", "-e", "stderr"];
  });
  return `https://127.0.0.1:${port}/tools/jlq/`;
}

/** Starts a cluster of one server, and returns its URL. @param {TestContext} t */
export async function cluster(t) {
  const port = await start(t, "nats-server", /Server is ready/, (port, dir) => [
    "-js",
    "-sd",
    dir,
    "-a",
    "127.0.0.1",
    "-p",
    `${port}`,
  ]);
  return `nats://127.0.0.1:${port}`;
}

/** Starts an object store, points the environment of later commands at it alone, and returns the URL of a bucket. @param {TestContext} t */
export async function bucket(t) {
  const [user, password] = ["test-user", "test-password"];
  // By default, MinIO contacts its vendor.
  const env = {
    MINIO_ROOT_USER: user,
    MINIO_ROOT_PASSWORD: password,
    MINIO_UPDATE: "off",
    MINIO_BROWSER: "off",
    MINIO_CALLHOME_ENABLE: "off",
  };
  /** @param {number} port @param {string} dir */
  const args = (port, dir) => {
    mkdirSync(join(dir, "data", "archive"), { recursive: true }); // A directory is a bucket.
    return ["server", "--address", `127.0.0.1:${port}`, join(dir, "data")];
  };
  const endpoint = `http://127.0.0.1:${await start(t, "minio", /API: /, args, env)}`;
  for (const signal = AbortSignal.timeout(timeout); !(await fetch(`${endpoint}/minio/health/cluster`, { signal })).ok;)
    await setTimeout(100);
  for (const name of Object.keys(process.env).filter((name) => name.startsWith("AWS_"))) delete process.env[name];
  Object.assign(process.env, {
    AWS_ENDPOINT_URL_S3: endpoint,
    AWS_REGION: "us-east-1",
    AWS_ACCESS_KEY_ID: user,
    AWS_SECRET_ACCESS_KEY: password,
    AWS_CONFIG_FILE: devNull,
    AWS_SHARED_CREDENTIALS_FILE: devNull,
    AWS_EC2_METADATA_DISABLED: "true",
  });
  return "s3://archive";
}

/**
 * Runs a program until the test ends, and returns its port. It tries again if another socket has taken the port meanwhile.
 * @param {TestContext} t @param {string} command @param {RegExp} ready matches the output once the program listens
 * @param {(port: number, dir: string) => string[]} args may also prepare the program's directory @param {Record<string, string>} [env]
 * @returns {Promise<number>}
 */
async function start(t, command, ready, args, env) {
  const [port, dir] = [await freePort(), mkdtempSync(join(scratch, `${command}-`))];
  const child = spawn(command, args(port, dir), { env: { HOME: dir, PATH: `${process.env.PATH}:/usr/sbin`, ...env } });
  servers.push(child);
  t.after(() => child.kill("SIGKILL"));
  let output = "";
  const started = await new Promise((resolve, reject) => {
    const collect = (/** @type {Buffer} */ text) => {
      output += text;
      if (ready.test(output)) resolve(true);
    };
    child.stdout.on("data", collect);
    child.stderr.on("data", collect);
    child.on("error", reject).on("close", () => resolve(false));
  });
  if (started) return port;
  if (!output.includes("already in use")) throw new Error(`${command} did not start: ${output}`);
  return start(t, command, ready, args, env);
}

async function freePort() {
  const listener = createServer().listen(0, "127.0.0.1");
  await once(listener, "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (listener.address());
  await once(listener.close(), "close");
  return port;
}

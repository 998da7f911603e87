// Talks to the server, and holds the token.
import { zones } from "./format.js";
import { queryString } from "./route.js";

/**
 * @typedef {object} Options
 * @property {import("./route.js").Params} [params]
 * @property {AbortSignal} [signal]
 * @property {string} [method]
 * @property {object} [body] is sent as JSON
 * @property {Record<string, string>} [headers]
 * @property {string} [candidate] a token to try instead of the stored one; its refusal does not end the session
 */

// Servers under different prefixes of one origin share the storage.
const tokenKey = `jlq.token:${location.pathname}`;

export const token = () => localStorage.getItem(tokenKey);

/** @param {string | null} value */
export const setToken = (value) => (value ? localStorage.setItem(tokenKey, value) : localStorage.removeItem(tokenKey));

/** What the token may do. It is set before the first page is shown. @type {API.Access} */
export const access = { write: false };

/** Emits "unauthorized" when the server refuses the token, and "change" after the user has changed or verified something. */
export const events = new EventTarget();

export class APIError extends Error {
  /** @param {number} status 0 if there was no response @param {{error: string, reason?: string, parameter?: string, column?: number}} body */
  constructor(status, body) {
    super(body.error);
    this.status = status;
    this.reason = body.reason;
    this.parameter = body.parameter;
    this.column = body.column;
  }
}

/** Resolves after a time, or as soon as the signal aborts. @param {number} ms @param {AbortSignal} [signal] @returns {Promise<void>} */
export const delay = (ms, signal) =>
  new Promise((resolve) => {
    const done = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", done);
      resolve();
    };
    const timer = setTimeout(done, ms);
    signal?.addEventListener("abort", done);
  });

/** Returns a successful response or throws. @param {(string | number)[]} path below /v1 @param {Options} [options] */
export async function request(path, { params = {}, signal, method, body, headers, candidate } = {}) {
  const url = `v1/${path.map(encodeURIComponent).join("/")}${queryString(params)}`;
  const sent = candidate ?? token();
  headers = { ...headers, Authorization: `Bearer ${sent}`, ...(body && { "Content-Type": "application/json" }) };
  for (let attempt = 1; ; attempt++) {
    const response = await fetch(url, { signal, method, headers, body: JSON.stringify(body), cache: "no-store" }).catch(() => {
      signal?.throwIfAborted();
      throw new APIError(0, { error: "The server cannot be reached." });
    });
    if (response.ok) return response;
    // A proxy may answer with something other than JSON.
    const failure = await response.json().catch(() => ({ error: `The server answered with status ${response.status}.` }));
    const stillInUse = !candidate && sent === token(); // The user may have signed in again meanwhile.
    if (response.status === 401 && stillInUse) events.dispatchEvent(new Event("unauthorized"));
    if (response.status !== 429 || attempt === 4) throw new APIError(response.status, failure);
    await delay(250 * 2 ** attempt, signal);
  }
}

/**
 * Returns the decoded response. Use json.js instead for values of records that are not wrapped in a string.
 * @template T @param {(string | number)[]} path @param {Options} [options] @returns {Promise<T>}
 */
export async function call(path, options) {
  const result = await (await request(path, options)).json();
  options?.signal?.throwIfAborted();
  return result;
}

/** @param {string} log @param {import("./route.js").Params} params @param {AbortSignal} signal @returns {Promise<API.Page>} */
export const page = (log, params, signal) =>
  call(["logs", log, "page"], { params: { on_bad: "skip", on_mismatch: "warn", ...zones, ...params }, signal });

/** Returns the ID of a record. @param {API.Log} log @param {number} partition @param {number} offset */
export const recordID = (log, partition, offset) => `${log.topic ? `${log.topic}-` : ""}${partition}@${offset}`;

/** Saves a response as a file. A link cannot, because it would not send the token. @param {string[]} path @param {Options} options @param {string} name */
export async function download(path, options, name) {
  saveFile(await (await request(path, options)).blob(), name);
}

/** @param {Blob} content @param {string} name */
export function saveFile(content, name) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(content);
  link.download = name;
  link.click();
  URL.revokeObjectURL(link.href);
}

// Chooses the token with which the console works.
import { APIError, access, call, setToken, token } from "./api.js";

/** Returns the token of a link that jlq serve printed, and removes it from the address and the history. */
export function takeLinkToken() {
  if (!/^#token=[!-~]/.test(location.hash)) return null;
  const offered = new URLSearchParams(location.hash.slice(1).replaceAll("+", "%2B")).get("token");
  history.replaceState(null, "", "#/");
  return offered;
}

/**
 * Signs in with the offered token, or else with the stored one. A token is stored only after the server has accepted it,
 * so that an old link does not replace one that works.
 * @param {string | null} offered @param {AbortSignal} signal
 * @returns {Promise<{accepted: boolean, problem?: string}>} problem says why the first token was refused
 */
export async function signIn(offered, signal) {
  /** @type {string | undefined} */
  let problem;
  for (const candidate of new Set([offered, token()])) {
    if (!candidate) continue;
    try {
      Object.assign(access, { reason: undefined }, await call(["access"], { candidate, signal }));
      setToken(candidate);
      return { accepted: true, problem };
    } catch (error) {
      if (!(error instanceof APIError && [401, 403].includes(error.status))) throw error;
      problem ??= `The server did not accept the token: ${error.message}.`;
    }
  }
  return { accepted: false, problem };
}

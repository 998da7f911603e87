// Keeps the view in the URL's fragment, as #/PATH?PARAMETERS, so that the console works under any path prefix.

/** @typedef {Record<string, string | number | boolean | string[] | undefined>} Params an array repeats its parameter */

/** Returns the parameters that are set as a query string, with its "?". @param {Params} params */
export function queryString(params) {
  const set = Object.entries(params).filter(([, value]) => value || value === 0);
  const pairs = set.flatMap(([name, values]) => [values].flat().map((value) => [name, String(value)]));
  return pairs.length ? `?${new URLSearchParams(pairs)}` : "";
}

/** @param {string[]} path @param {Params} [params] */
export const href = (path, params = {}) => `#/${path.map(encodeURIComponent).join("/")}${queryString(params)}`;

/** @returns {{path: string[], params: Record<string, string | undefined>}} */
export function current() {
  const [, path, query] = /^#?\/?([^?]*)(.*)/.exec(location.hash) ?? [];
  const params = Object.fromEntries(new URLSearchParams(query));
  try {
    return { path: path.split("/").filter(Boolean).map(decodeURIComponent), params };
  } catch {
    return { path: [path], params }; // A malformed escape names no page.
  }
}

/** Changes parameters of the current URL without a hashchange event. @param {Params} changes @param {"push" | "replace"} how */
export function setParams(changes, how) {
  const { path, params } = current();
  const url = href(path, { ...params, ...changes });
  if (url !== location.hash) history[`${how}State`](null, "", url);
}

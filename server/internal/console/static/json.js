// Parses JSON without losing anything. JSON.parse rounds large integers, respells numbers, reorders keys and drops duplicates.

/**
 * @typedef {object} Value
 * @property {"object" | "array" | "string" | "number" | "literal"} type
 * @property {string} text the value as it was written
 * @property {{key: string, value: Value}[]} members in order; the keys of an array are its indexes
 */

/** Returns the value of a string, and the text of any other value or of a string that was cut off. @param {string} text */
export function unquote(text) {
  try {
    return text[0] === '"' ? /** @type {string} */ (JSON.parse(text)) : text;
  } catch {
    return text.slice(1);
  }
}

/** Returns a value without its members. Its text may be cut off. @param {string} text @returns {Value} */
export function shallow(text) {
  /** @type {Record<string, Value["type"]>} */
  const types = { "{": "object", "[": "array", '"': "string", t: "literal", f: "literal", n: "literal" };
  return { type: types[text[0]] ?? "number", text, members: [] };
}

/**
 * Returns undefined if the source is not JSON or is nested too deeply for the stack.
 * @param {string} source
 * @param {boolean} [truncated] the source is the start of a record, and is parsed as far as it goes
 * @returns {Value | undefined}
 */
export function parse(source, truncated) {
  // Separators carry no information in valid JSON, so they are skipped like spaces.
  const tokens = /[\s,:]*("[^"\\]*(?:\\.[^"\\]*)*"?|[{}[\]]|[^\s,:{}[\]"]+|$)/sy;
  const next = () => tokens.exec(source)?.[1] ?? "";

  /** @param {string} first @returns {Value} */
  const read = (first) => {
    if (first !== "{" && first !== "[") return shallow(first);
    const start = tokens.lastIndex - 1;
    const members = [];
    for (let token = next(); token && token !== "}" && token !== "]"; token = next()) {
      members.push(
        first === "{" ? { key: unquote(token), value: read(next()) } : { key: `${members.length}`, value: read(token) },
      );
    }
    return { type: first === "{" ? "object" : "array", text: source.slice(start, tokens.lastIndex), members };
  };

  try {
    if (!truncated)
      JSON.parse(source); // Only validates.
    else if (!/^\s*(\{\s*"|\[\s*[[{"])/.test(source)) return undefined;
    return read(next());
  } catch {
    return undefined;
  }
}

/** @param {Value | undefined} object @param {string} key */
export const member = (object, key) => object?.members.find((m) => m.key === key)?.value;

/** Returns the elements of an array in an object. @param {Value | undefined} object @param {string} key */
export const elements = (object, key) => member(object, key)?.members.map((m) => m.value) ?? [];

/** Returns the values at a path in the syntax of filters, where [] stands for each element. @param {Value} root @param {string} path */
export function lookup(root, path) {
  let values = [root];
  for (const [step, index] of path.matchAll(/"(?:\\.|[^"\\])*"|\[(\d*)\]|[^.["]+/g)) {
    const children = (/** @type {Value} */ { type, members }) =>
      index === "" && type === "array" ? members : members.filter(({ key }) => key === (index ?? unquote(step))).slice(-1);
    values = values.flatMap(children).map(({ value }) => value);
  }
  return values;
}

/**
 * Yields the values that have no members, each with its path in the syntax of filters.
 * @param {Value} value @param {number} [depth] the levels to descend @returns {Generator<[string, Value]>}
 */
export function* leaves(value, path = "", depth = Infinity) {
  if (!value.members.length) yield [path || ".", value];
  for (const { key, value: child } of depth ? value.members : []) {
    const name = /^[A-Za-z_]\w*$/.test(key) ? key : JSON.stringify(key);
    yield* leaves(child, value.type === "array" ? `${path || "."}[${key}]` : `${path}.${name}`, depth - 1);
  }
}

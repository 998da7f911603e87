// The worker of highlight.js. It answers with the start and end of each match in each text. They are in order and do not overlap.
const maxMatches = 100; // Of one pattern in one text.

const maxDecodings = 16; // As on the server.
const jsonEscape = /\\(?:u[0-9a-fA-F]{4}|["\\/bfnrt])/g;

/** Returns the start and end of each match. @param {string} text @param {RegExp} pattern */
function firstMatches(text, pattern) {
  const matches = [];
  for (const match of text.matchAll(pattern)) {
    if (match[0]) matches.push([match.index, match.index + match[0].length]);
    if (matches.length === maxMatches) break;
  }
  return matches;
}

/**
 * Returns the matches in a text, or else those that appear when its JSON escapes are decoded. A shown value still has
 * escapes if it is a stored line, or holds JSON.
 * @param {string} text @param {RegExp} pattern
 * @returns {number[][]}
 */
function matchesInAnyForm(text, pattern, depth = 0) {
  const matches = firstMatches(text, pattern);
  // Without one of these, a backslash probably stands for itself, as in C:\temp.
  if (matches.length || depth === maxDecodings || !/"|\\[u/]/.test(text)) return matches;
  /** The position of each escape in the decoded text, and how much longer the escape is. @type {number[][]} */
  const escapes = [];
  let saved = 0;
  const decoded = text.replace(jsonEscape, (spelling, at) => {
    escapes.push([at - saved, spelling.length - 1]);
    saved += spelling.length - 1;
    return JSON.parse(`"${spelling}"`).replace("\n", "\f"); // Unlike a newline, a form feed matches a dot.
  });
  if (!saved) return matches;
  const inText = (/** @type {number} */ at) => escapes.reduce((sum, [start, extra]) => sum + (start < at ? extra : 0), at);
  return matchesInAnyForm(decoded, pattern, depth + 1).map((range) => range.map(inText));
}

addEventListener(
  "message",
  (/** @type {MessageEvent<{patterns: RegExp[], texts: string[]}>} */ { data: { patterns, texts } }) => {
    /** @param {string} text */
    function ranges(text) {
      const matches = patterns.flatMap((pattern) => matchesInAnyForm(text, pattern));
      /** @type {number[][]} */
      const found = [];
      for (const [start, end] of matches.sort((a, b) => a[0] - b[0])) {
        const last = found.at(-1);
        if (last && start < last[1]) last[1] = Math.max(last[1], end);
        else found.push([start, end]);
      }
      return found;
    }
    postMessage(texts.map(ranges));
  },
);

// The worker of highlight.js. It answers with the start and end of each match in each text. They are in order and do not overlap.
const maxMatches = 100; // Of one pattern in one text.

/** @param {string} text @param {RegExp} pattern */
function firstMatches(text, pattern) {
  const matches = [];
  for (const match of text.matchAll(pattern)) {
    if (match[0]) matches.push(match);
    if (matches.length === maxMatches) break;
  }
  return matches;
}

addEventListener(
  "message",
  (/** @type {MessageEvent<{patterns: RegExp[], texts: string[]}>} */ { data: { patterns, texts } }) => {
    /** @param {string} text */
    function ranges(text) {
      const matches = patterns.flatMap((pattern) => firstMatches(text, pattern));
      /** @type {number[][]} */
      const found = [];
      for (const match of matches.sort((a, b) => a.index - b.index)) {
        const [last, end] = [found.at(-1), match.index + match[0].length];
        if (last && match.index < last[1]) last[1] = Math.max(last[1], end);
        else found.push([match.index, end]);
      }
      return found;
    }
    postMessage(texts.map(ranges));
  },
);

// The worker of highlight.js. It answers with the start and end of each match in each text. They are in order and do not overlap.
addEventListener(
  "message",
  (/** @type {MessageEvent<{patterns: RegExp[], texts: string[]}>} */ { data: { patterns, texts } }) => {
    /** @param {string} text */
    function ranges(text) {
      const matches = patterns.flatMap((pattern) => [...text.matchAll(pattern)].filter((match) => match[0]).slice(0, 100));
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

// The worker of highlight.js. It answers with the start and end of each match in each text.
addEventListener("message", (/** @type {MessageEvent<{pattern: RegExp, texts: string[]}>} */ { data: { pattern, texts } }) => {
  const matches = (/** @type {string} */ text) => [...text.matchAll(pattern)].filter((match) => match[0]).slice(0, 100);
  postMessage(texts.map((text) => matches(text).map((match) => [match.index, match.index + match[0].length])));
});

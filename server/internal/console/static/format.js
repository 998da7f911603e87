// Formats values for people. Sizes are in powers of 1,000, as on the command line.

const localTimeKey = "jlq.localTime";
const browserZone = Intl.DateTimeFormat().resolvedOptions().timeZone;
/** Whether times are in the browser's zone. They are unless the user has chosen UTC, or the browser cannot name its zone. */
export const localTime = localStorage.getItem(localTimeKey) !== "" && Boolean(browserZone) && browserZone !== "Etc/Unknown";
/** The zone of all displayed and typed times. It changes only when the page loads. */
export const zone = localTime ? browserZone : "UTC";
/** The zones of a request. A record's time without a zone is in the server's, so that it is one instant for every viewer. */
export const zones = { zone, record_zone: "local" };
/** Returns the milliseconds by which that zone is ahead of UTC at a time. @param {number} at */
export const zoneOffset = (at) => (localTime ? new Date(at).getTimezoneOffset() * -60e3 : 0);

export function toggleLocalTime() {
  localStorage.setItem(localTimeKey, localTime ? "" : "1");
  location.reload();
}

const whole = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });

export const number = whole.format;
export const compact = short.format;

/** @param {number} n @param {string} noun */
export const plural = (n, noun) => `${number(n)} ${noun}${n === 1 ? "" : "s"}`;

/** @param {number} perSecond */
export const rate = (perSecond) => `${compact(Math.round(perSecond * 10) / 10)}/s`;

/** @param {number} n */
export function bytes(n) {
  const power = Math.min(Math.floor(Math.log10(n || 1) / 3), 5);
  return power ? `${(n / 1000 ** power).toFixed(1)} ${"kMGTP"[power - 1]}B` : `${n} B`;
}

/** @param {number} seconds */
export function duration(seconds) {
  const s = Math.round(seconds);
  if (s < 60) return `${s}s`;
  if (s < 3600) return `${Math.floor(s / 60)}m ${s % 60}s`;
  if (s < 86400) return `${Math.floor(s / 3600)}h ${Math.floor(s / 60) % 60}m`;
  return `${Math.floor(s / 86400)}d ${Math.floor(s / 3600) % 24}h`;
}

/** @param {string | number | undefined} when RFC 3339 or Unix milliseconds @param {boolean} [milliseconds] */
export function time(when, milliseconds) {
  const at = new Date(when ?? Number.NaN).getTime();
  const text = new Date(at + zoneOffset(at)).toJSON();
  return text ? text.replace("T", " ").slice(0, milliseconds ? -1 : -5) : "–";
}

/** Returns RFC 3339 with the offset of the zone, which means the same instant to everyone. @param {number} at */
export function timestamp(at) {
  const offset = zoneOffset(at);
  const suffix = offset ? (offset < 0 ? "-" : "+") + new Date(Math.abs(offset)).toJSON().slice(11, 16) : "Z";
  return time(at, true).replace(" ", "T").replace(".000", "") + suffix;
}

/** @template T @param {Iterable<T>} items @param {(item: T) => number} value */
export const sum = (items, value) => [...items].reduce((total, item) => total + value(item), 0);

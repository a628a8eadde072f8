// Numbers, sizes and times as text. An unknown value is shown as a dash.

export const UNKNOWN = "–";
const WHOLE = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const SHORT = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

/** @param {Count | undefined} value */
export function count(value) {
  return value === null || value === undefined ? UNKNOWN : WHOLE.format(value);
}

/** Three digits, as in 12.3K. @param {Count} value */
export function compact(value) {
  return value === null ? UNKNOWN : SHORT.format(Math.round(value * 100) / 100);
}

/** @param {Count} value @param {string} noun */
export function plural(value, noun) {
  return `${count(value)} ${noun}${value === 1 ? "" : "s"}`;
}

/** @param {Count} bytes */
export function size(bytes) {
  if (bytes === null || bytes < 0) return UNKNOWN;
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), 5);
  const scaled = bytes / 1024 ** power;
  return `${Number(scaled.toFixed(power && scaled < 100 ? 1 : 0))} ${["B", "KiB", "MiB", "GiB", "TiB", "PiB"][power]}`;
}

/** @param {Count} value */
export function percent(value) {
  return value === null ? UNKNOWN : `${count(value)}%`;
}

/** The local date and time, as in 2025-03-01 14:05:09.250. @param {Count} millis */
export function moment(millis) {
  if (millis === null) return UNKNOWN;
  const shifted = new Date(millis - new Date(millis).getTimezoneOffset() * 60000);
  // A producer can set a timestamp that is beyond the range of dates.
  return Number.isNaN(shifted.getTime()) ? String(millis) : shifted.toISOString().replace("T", " ").slice(0, -1);
}

/** The local time of day. @param {number} millis */
export function clock(millis) {
  return moment(millis).slice(-12, -4);
}

/** @param {number} seconds */
export function duration(seconds) {
  if (seconds < 90) return `${Math.max(0, Math.round(seconds))} s`;
  if (seconds < 5400) return `${Math.round(seconds / 60)} min`;
  return seconds < 172800 ? `${Number((seconds / 3600).toFixed(1))} h` : `${Number((seconds / 86400).toFixed(1))} days`;
}

/** @param {Count} millis */
export function timeSpan(millis) {
  return millis === null ? UNKNOWN : duration(millis / 1000);
}

/** The value of a setting in a readable unit, or the empty text. @param {string} name @param {string | null} value */
export function inUnits(name, value) {
  if (value === null || !/^-?\d+$/.test(value)) return "";
  const number = Number(value);
  if (number >= 2 ** 62 || (number === -1 && /retention\.(ms|bytes|minutes|hours)$/.test(name))) return "no limit";
  if (number > 0 && /\.(minutes|hours)$/.test(name)) return duration(number * (name.endsWith("hours") ? 3600 : 60));
  if (number < 1000) return "";
  if (/\.ms$/.test(name)) return duration(number / 1000);
  if (/\.seconds$/.test(name)) return duration(number);
  if (/bytes\.per\.second$|throttled\.rate$/.test(name)) return `${size(number)}/s`;
  return /\.bytes(\.|$)|buffer\.size$/.test(name) && number >= 1024 ? size(number) : "";
}

/** @param {string} time in the format of RFC 3339 */
export function ago(time) {
  const millis = Date.parse(time);
  return Number.isNaN(millis) ? UNKNOWN : `${duration((Date.now() - millis) / 1000)} ago`;
}

/** Numbers with their runs joined, as in "0–3, 7". @param {number[]} numbers */
export function ranges(numbers) {
  /** @type {number[][]} */
  const runs = [];
  for (const number of numbers.toSorted((a, b) => a - b)) {
    const last = runs.at(-1);
    if (last?.[1] === number - 1) last[1] = number;
    else runs.push([number, number]);
  }
  return runs.map(([first, last]) => (first === last ? first : `${first}–${last}`)).join(", ");
}

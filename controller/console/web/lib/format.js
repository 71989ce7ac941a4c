// Numbers and times as text. An unknown value becomes a dash.

const UNKNOWN = "–";
const whole = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat("en-US", { notation: "compact", maximumFractionDigits: 1 });
const known = (format) => (value) => (value == null ? UNKNOWN : format(value));

export const number = known((n) => whole.format(n));
export const compact = known((n) => short.format(n));

export const bytes = known((n) => {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let unit = 0;
  for (; n >= 1024 && unit + 1 < units.length; unit++) n /= 1024;
  return `${n.toFixed(n < 10 && unit > 0 ? 1 : 0)} ${units[unit]}`;
});

export const byteRate = known((n) => `${bytes(n)}/s`);
export const rate = known((n) => `${compact(n < 10 ? n : Math.round(n))}/s`);

export const duration = known((ms) => {
  const units = [[86400000, "d"], [3600000, "h"], [60000, "min"], [1000, "s"], [1, "ms"]];
  const [size, name] = units.find(([size]) => ms >= size) ?? units.at(-1);
  return `${Number((ms / size).toFixed(1))} ${name}`;
});

// As the brokers write a duration in their messages, beside which it is shown.
export const roughly = known((ms) => {
  const [size, name] = [[86400000, "days"], [3600000, "h"], [60000, "min"]].find(([size]) => ms >= 2 * size) ?? [1000, "s"];
  return `${Math.round(Math.max(ms, 0) / size)} ${name}`;
});

/** @param {number} ms @returns {string} the browser's time zone at that time: "UTC" or "+01:00" */
export function zone(ms) {
  const minutes = -new Date(ms).getTimezoneOffset();
  const offset = new Date(Math.abs(minutes) * 60000).toISOString().slice(11, 16);
  return minutes === 0 ? "UTC" : `${minutes < 0 ? "-" : "+"}${offset}`;
}

// "2026-01-31 12:00:00.123 +01:00", which the CLI also reads. A producer may send any timestamp.
export const dateTime = known((ms) => {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60000);
  if (ms < 0) return UNKNOWN;
  return isNaN(local) ? `${ms} ms` : local.toISOString().replace("T", " ").replace("Z", ` ${zone(ms)}`);
});

export const dateTimeSeconds = (/** @type {number} */ ms) => dateTime(ms).replace(/\.\d+ /, " ");
export const clock = (ms) => dateTime(ms).slice(11, 19);
export const text = (value) => (value == null || value === "" ? UNKNOWN : value);
export const plural = (n, noun) => `${number(n)} ${noun}${n === 1 ? "" : "s"}`;
export const sentence = (words) => words.charAt(0).toUpperCase() + words.slice(1);

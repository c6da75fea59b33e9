// Numbers and times for people.

export const NONE = '–';

/** @param {number} n @returns {string} about three significant digits */
const short = n => String(Number(n.toFixed(n >= 100 ? 0 : n >= 10 ? 1 : 2)));

/** @param {number} n @param {number} base @param {string[]} units */
function scale(n, base, units) {
  let unit = 0;
  for (; n >= base - 0.5 && unit < units.length - 1; unit++) n /= base;
  return short(n) + units[unit];
}

/** @param {number} n */
export const exact = n => n.toLocaleString('en-US');

/** @param {number} n */
export const count = n => scale(n < 10 ? Math.round(n * 10) / 10 : Math.round(n), 1000,
  ['', 'k', 'M', 'G']);

/** @param {number} bytes */
export const size = bytes => scale(bytes, 1024, [' B', ' KiB', ' MiB', ' GiB', ' TiB']);

/**
 * Rounds as dkvctl does.
 * @param {number} n @param {number} base @param {string[]} units
 */
function rough(n, base, units) {
  let unit = 0;
  for (; n >= 999.5 && unit < units.length - 1; unit++) n /= base;
  return n.toFixed(unit > 0 && n < 9.95 ? 1 : 0) + units[unit];
}

/** @param {number} n */
export const roughCount = n => rough(n, 1000, ['', 'k', 'M', 'G', 'T']);

/** @param {number} seconds */
export const latency = seconds => scale(seconds * 1e6, 1000, [' µs', ' ms', ' s']);

/** @param {number} seconds @returns {string} such as "3 d 4 h" */
export function duration(seconds) {
  const s = Math.max(0, Math.round(seconds));
  /** @type {(a: number, unit: string, b: number, small: string) => string} */
  const pair = (a, unit, b, small) =>
    `${Math.floor(a)} ${unit}${b >= 1 ? ` ${Math.floor(b)} ${small}` : ''}`;
  if (s < 60) return `${s} s`;
  if (s < 3600) return pair(s / 60, 'min', s < 600 ? s % 60 : 0, 's');
  if (s < 86400) return pair(s / 3600, 'h', s % 3600 / 60, 'min');
  return s < 864000 ? pair(s / 86400, 'd', s % 86400 / 3600, 'h') : `${Math.round(s / 86400)} d`;
}

/** @param {number} n @param {string} noun */
export const plural = (n, noun) => `${exact(n)} ${noun}${n === 1 ? '' : 's'}`;

/** @param {number | string} time @returns {string} the local time of day */
export const clock = time => new Date(time).toLocaleTimeString('en-GB');

/** @param {number | string} time @returns {string} the local date and time */
export const date = time => `${new Date(time).toLocaleDateString('sv-SE')} ${clock(time)}`;

/** @param {string} text @returns {string} with a full stop */
export const sentence = text => /[.!?]$/.test(text) ? text : `${text}.`;

// Compares two values line by line. The work is bounded, whatever their size.
import { escapeBytes, firstDifference, keyOfText, toKey } from './bytes.js';
import { indentJson, jsonText } from './json.js';

const BYTES_MAX = 65536;
const CELLS_MAX = 4e6;
const CONTEXT_LINES = 3;

/** @param {string} sign @param {string[]} lines @returns {DiffLine[]} */
const signed = (sign, lines) => lines.map(text => ({ sign, text }));

/**
 * Keeps a longest common subsequence, or nothing if its table would be too large.
 * @param {string[]} a @param {string[]} b
 */
function align(a, b) {
  /** @type {DiffLine[]} */
  const lines = [];
  let [i, j] = [0, 0];
  if (a.length * b.length <= CELLS_MAX) {
    const common = Array.from({ length: a.length + 1 }, () => new Uint16Array(b.length + 1));
    for (let x = a.length - 1; x >= 0; x--) {
      for (let y = b.length - 1; y >= 0; y--) {
        common[x][y] = a[x] === b[y] ? common[x + 1][y + 1] + 1 :
          Math.max(common[x + 1][y], common[x][y + 1]);
      }
    }
    while (i < a.length && j < b.length) {
      const sign = a[i] === b[j] ? ' ' : common[i + 1][j] >= common[i][j + 1] ? '-' : '+';
      lines.push({ sign, text: sign === '+' ? b[j] : a[i] });
      if (sign !== '+') i++;
      if (sign !== '-') j++;
    }
  }
  return lines.concat(signed('-', a.slice(i)), signed('+', b.slice(j)));
}

/** @param {string[]} a @param {string[]} b */
function diffLines(a, b) {
  const shorter = Math.min(a.length, b.length);
  let [head, tail] = [0, 0];
  while (head < shorter && a[head] === b[head]) head++;
  while (head + tail < shorter && a[a.length - 1 - tail] === b[b.length - 1 - tail]) tail++;
  return signed(' ', a.slice(0, head)).concat(
    align(a.slice(head, a.length - tail), b.slice(head, b.length - tail)),
    signed(' ', a.slice(a.length - tail)));
}

/** @param {DiffLine[]} lines of which each run that is far from a change becomes one "…" */
function fold(lines) {
  const isNear = lines.map((_, i) => lines
    .slice(Math.max(0, i - CONTEXT_LINES), i + CONTEXT_LINES + 1).some(line => line.sign !== ' '));
  return lines.flatMap((line, i) =>
    isNear[i] ? [line] : i === 0 || isNear[i - 1] ? signed('…', ['']) : []);
}

/**
 * @param {Uint8Array[]} values
 * @returns {Key[] | null} both indented, if they are JSON and differ in more than its layout
 */
function asJson(values) {
  const [a, b] = values.map(jsonText).map(text => text && keyOfText(indentJson(text) || text));
  return a && b && a !== b && a.length + b.length <= 8 * BYTES_MAX ? [a, b] : null;
}

/**
 * Of large values only a part is compared, which begins shortly before their first difference.
 * @param {Uint8Array} from @param {Uint8Array} to
 */
export function diff(from, to) {
  const isPartial = Math.max(from.length, to.length) > BYTES_MAX;
  const start = isPartial ? Math.max(0, firstDifference(from, to) - 256) : 0;
  const parts = [from, to].map(bytes => bytes.subarray(start, start + BYTES_MAX));
  const [a, b] = (asJson(parts) || parts.map(toKey))
    .map(bytes => bytes === '' ? [] : escapeBytes(bytes, '\n\t').split('\n'));
  return { lines: fold(diffLines(a, b)), isPartial };
}

// Lays out JSON from its tokens, since parsing would round large numbers and drop repeated names.
import { decode, encode, toKey } from './bytes.js';
import { checkJson } from './json_syntax.js';

const OUTPUT_MAX = 8 << 20;

/** @param {Uint8Array} bytes @returns {string | null} the text, if it is a JSON object or array */
export function jsonText(bytes) {
  const text = (decode(bytes) || '').replace(/^\ufeff/, '');
  if (!/^\s*[[{]/.test(text)) return null;
  try {
    JSON.parse(text);
    return text;
  } catch (_) {
    return null;
  }
}

/** @param {string} text valid JSON @returns {string | null} null if the result would be huge */
export function indentJson(text) {
  const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g;
  let out = '';
  let margin = '\n';
  for (const [token] of text.matchAll(tokens)) {
    if (token === '{' || token === '[') out += token + (margin += '  ');
    else if (token === '}' || token === ']') out += (margin = margin.slice(0, -2)) + token;
    else if (token === ',') out += token + margin;
    else if ('{['.includes(token[0])) out += token[0] + token.slice(-1);
    else out += token === ':' ? ': ' : token;
    if (out.length > OUTPUT_MAX) return null;
  }
  return out;
}

/**
 * Changes only the space between tokens. A byte order mark, CRLF and a final line break stay.
 * @param {Uint8Array} bytes @throws {Error} a JsonError if they are not JSON
 */
export function formatJson(bytes) {
  checkJson(toKey(bytes));
  const text = String(decode(bytes));
  const lines = indentJson(text);
  if (lines === null) throw new Error('The JSON is valid, but too large or too deep to format.');
  const whole = `${text[0] === '\ufeff' ? text[0] : ''}${lines}${text.endsWith('\n') ? '\n' : ''}`;
  return encode(text.includes('\r\n') ? whole.replaceAll('\n', '\r\n') : whole);
}

// Lays out JSON from its tokens, since parsing would round large numbers and drop repeated names.
import { decode } from './bytes.js';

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

/** @param {string} text valid JSON @returns {string} as it was, if the result would be huge */
export function indentJson(text) {
  const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g;
  let out = '';
  let margin = '\n';
  for (const [token] of text.matchAll(tokens)) {
    if (token === '{' || token === '[') out += token + (margin += '  ');
    else if (token === '}' || token === ']') out += (margin = margin.slice(0, -2)) + token;
    else if (token === ',') out += token + margin;
    else out += token === ':' ? ': ' : token;
    if (out.length > OUTPUT_MAX) return text;
  }
  return out;
}

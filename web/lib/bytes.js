// Conversions between bytes and text that lose nothing.

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

// Characters that are invisible or reorder their neighbours. Emoji and Persian need the joiners.
const HIDDEN = new RegExp('[\\p{Cc}\\u00ad\\u061c\\u200b\\u200e\\u200f\\u2028-\\u202e' +
  '\\u2060-\\u206f\\ufeff\\ufff9-\\ufffb]', 'gu');
// These would make different keys look the same.
const BLANK = /(?! |\p{Join_C}|\ufe0e|\ufe0f)[\p{DI}\p{Zs}\u2800]|(?<=^|\/) +| +(?=\/|$)/gu;
const SEQUENCE = new RegExp('[\\xc2-\\xdf][\\x80-\\xbf]|\\xe0[\\xa0-\\xbf][\\x80-\\xbf]|' +
  '\\xed[\\x80-\\x9f][\\x80-\\xbf]|[\\xe1-\\xec\\xee\\xef][\\x80-\\xbf]{2}|' +
  '\\xf0[\\x90-\\xbf][\\x80-\\xbf]{2}|[\\xf1-\\xf3][\\x80-\\xbf]{3}|' +
  '\\xf4[\\x80-\\x8f][\\x80-\\xbf]{2}|[\\x80-\\xff]', 'g');
const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

/** @param {string} text */
export const encode = text => encoder.encode(text);

/** @param {Uint8Array} bytes @returns {string | null} null unless the bytes are UTF-8 */
export function decode(bytes) {
  try {
    return decoder.decode(bytes);
  } catch (_) {
    return null;
  }
}

/** @param {Uint8Array} bytes @returns {Key} */
export function toKey(bytes) {
  let key = '';
  for (let at = 0; at < bytes.length; at += 8192)
    key += Reflect.apply(String.fromCharCode, null, bytes.subarray(at, at + 8192));
  return key;
}

/** @param {Key} key */
export function toBytes(key) {
  const bytes = new Uint8Array(key.length);
  for (let i = 0; i < key.length; i++) bytes[i] = key.charCodeAt(i);
  return bytes;
}

/** @param {string} text @returns {Key} */
export const keyOfText = text => toKey(encode(text));

/**
 * Reads a field of an answer, which is NAME for UTF-8 and NAME_b64 otherwise.
 * @param {any} object @param {string} name @returns {Key} empty if there is neither
 */
export const bytesOf = (object, name) =>
  object[name] ? keyOfText(object[name]) : atob(object[`${name}_b64`] || '');

/** @param {string | object} item of a list of keys or names */
export const keyOf = item => typeof item === 'string' ? keyOfText(item) : bytesOf(item, 'key');

/** @param {Uint8Array[]} parts */
export function concat(parts) {
  const all = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}

/** @param {Uint8Array} a @param {Uint8Array} b @returns {number} -1 if they are equal */
export function firstDifference(a, b) {
  const shorter = Math.min(a.length, b.length);
  for (let i = 0; i < shorter; i++) if (a[i] !== b[i]) return i;
  return a.length === b.length ? -1 : shorter;
}

/** @param {Key} key */
const escapeAll = key => key.replace(/[^]/g, byte => `\\x${HEX[byte.charCodeAt(0)]}`);

/**
 * Writes hidden characters as \xNN, one for each byte.
 * @param {string} text
 * @param {string} [kept] the control characters that stay
 */
export const reveal = (text, kept = '') =>
  text.replace(HIDDEN, char => kept.includes(char) ? char : escapeAll(keyOfText(char)));

/**
 * Gives readable text from which `unescapeBytes` restores the same bytes.
 * @param {Key} key
 * @param {string} [kept] the control characters that stay
 */
export function escapeBytes(key, kept = '') {
  const text = key.replace(/\\(?=x[0-9a-fA-F]{2})/g, '\\x5c').replace(SEQUENCE,
    found => found.length === 1 ? escapeAll(found) : decoder.decode(toBytes(found)));
  return reveal(text, kept);
}

/** @param {Key} key */
export const escapeKey = key =>
  escapeBytes(key).replace(BLANK, found => escapeAll(keyOfText(found)));

/** @param {string} text @returns {Key} */
export const unescapeBytes = text => keyOfText(text).replace(/\\x([0-9a-fA-F]{2})/g,
  (_, digits) => String.fromCharCode(parseInt(digits, 16)));

/** @param {Key} key */
export const percentEncode = key =>
  key.replace(/[^\w./~:@-]/g, byte => `%${HEX[byte.charCodeAt(0)].toUpperCase()}`);

/** @param {string} text @returns {Key} */
export const percentDecode = text => keyOfText(text).replace(/%([0-9a-fA-F]{2})/g,
  (_, digits) => String.fromCharCode(parseInt(digits, 16)));

/** @param {Uint8Array} bytes @param {number} width bytes in a line @returns {string[]} */
export function hexLines(bytes, width) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += width)
    lines.push(Array.from(bytes.subarray(at, at + width), byte => HEX[byte]).join(' '));
  return lines;
}

/** @param {string} text @throws {Error} unless it is pairs of digits and white space */
export function parseHex(text) {
  const words = text.split(/\s+/);
  const bad = words.find(word => word.length % 2 !== 0 || /[^0-9a-f]/i.test(word));
  if (bad !== undefined)
    throw new Error(`“${bad.slice(0, 24)}” is not hex. Write each byte as two digits, such as 0a.`);
  const digits = words.join('');
  return Uint8Array.from({ length: digits.length / 2 },
    (_, i) => parseInt(digits.slice(2 * i, 2 * i + 2), 16));
}

/**
 * The text of a value for a textarea, which would turn each CR into LF.
 * @param {Uint8Array} bytes
 * @returns {Editable}
 */
export function textForm(bytes) {
  const raw = decode(bytes);
  if (raw !== null) {
    const bom = raw.startsWith('\ufeff') ? '\ufeff' : '';
    const isCrlf = raw.includes('\r\n') && !/(^|[^\r])\n/.test(raw);
    const text = (isCrlf ? raw.replace(/\r\n/g, '\n') : raw).slice(bom.length);
    if (reveal(text, '\n\t') === text) {
      return {
        text,
        note: [isCrlf && 'Lines end in CRLF.', bom && 'It begins with a byte order mark.']
          .filter(Boolean).join(' '),
        isEscaped: false,
        parse: edited => encode(bom + (isCrlf ? edited.replace(/\n/g, '\r\n') : edited)),
      };
    }
  }
  return {
    text: escapeBytes(toKey(bytes), '\n\t'),
    note: '\\xNN stands for one byte that is invisible or not UTF-8.',
    isEscaped: true,
    parse: edited => toBytes(unescapeBytes(edited)),
  };
}

/**
 * Cuts after a line if one ends nearby, and never within a character.
 * @param {Uint8Array} bytes @param {number} size @returns {Uint8Array[]} at least one part
 */
export function split(bytes, size) {
  const parts = [];
  let rest = bytes;
  while (rest.length > size) {
    let end = rest.lastIndexOf(10, size - 1) + 1;
    if (end < size * 0.9) {
      end = size;
      while (end > size - 3 && (rest[end] & 0xc0) === 0x80) end--;
    }
    parts.push(rest.subarray(0, end));
    rest = rest.subarray(end);
  }
  return [...parts, rest];
}

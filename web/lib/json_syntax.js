// Finds the first syntax error in JSON. The messages of JSON.parse differ between browsers, and
// not all have a position.
import { decode, toBytes } from './bytes.js';

const SPACE = /[ \t\r\n]*/y;
const CHARACTERS = /[ !#-[\]-\xff]*/y;
const ESCAPE = /\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})/y;
const LITERAL = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const BYTE_ORDER_MARK = /^\xef\xbb\xbf/y;

export class JsonError extends Error {
  /** @param {Key} source @param {number} offset in bytes @param {string} cause */
  constructor(source, offset, cause) {
    const lines = source.slice(0, offset).replace(/^\xef\xbb\xbf/, '').split('\n');
    const column = lines[lines.length - 1].replace(/[\x80-\xbf]/g, '').length + 1;
    super(`Invalid JSON at line ${lines.length}, column ${column}: ${cause}.`);
    this.offset = offset;
  }
}

class Scanner {
  /** @param {Key} source */
  constructor(source) {
    this.source = source;
    this.at = 0;
  }

  /** @param {RegExp} pattern which is sticky */
  match(pattern) {
    pattern.lastIndex = this.at;
    const isThere = pattern.test(this.source);
    if (isThere) this.at = pattern.lastIndex;
    return isThere;
  }

  /** @param {string} char which may follow white space */
  take(char) {
    this.match(SPACE);
    const isThere = this.source[this.at] === char;
    if (isThere) this.at++;
    return isThere;
  }

  /** @param {string} what */
  expected(what) {
    return new JsonError(this.source, this.at,
      `expected ${what}${this.at === this.source.length ? ', but the text ends' : ''}`);
  }

  string() {
    if (!this.take('"')) return false;
    const start = this.at - 1;
    do this.match(CHARACTERS); while (this.match(ESCAPE));
    if (this.source[this.at] === '\\') throw this.expected('an escape such as \\\\ or \\u00e9');
    if (this.source[this.at] !== '"')
      throw this.expected('a closing quote, or an escape such as \\n');
    const content = this.source.slice(start, this.at++);
    if (/[\x80-\xff]/.test(content) && decode(toBytes(content)) === null)
      throw new JsonError(this.source, start, 'this string is not UTF-8');
    return true;
  }

  name() {
    if (!this.string()) throw this.expected('a name in double quotes');
    if (!this.take(':')) throw this.expected('“:”');
  }
}

/**
 * It keeps its own stack, since deep nesting would overflow the browser's.
 * @param {Key} source one character for each byte @throws {JsonError}
 */
export function checkJson(source) {
  const scanner = new Scanner(source);
  /** @type {string[]} */
  const closers = [];
  const innermost = () => closers[closers.length - 1];
  scanner.match(BYTE_ORDER_MARK);
  do {
    if (innermost() === '}') scanner.name();
    const closer = scanner.take('{') ? '}' : scanner.take('[') ? ']' : '';
    if (closer && !scanner.take(closer)) {
      closers.push(closer);
      continue;
    }
    if (!closer && !scanner.string() && !scanner.match(LITERAL)) throw scanner.expected('a value');
    while (closers.length > 0 && !scanner.take(',')) {
      if (!scanner.take(innermost())) throw scanner.expected(`“,” or “${innermost()}”`);
      closers.pop();
    }
  } while (closers.length > 0);
  scanner.match(SPACE);
  if (scanner.at < source.length) throw scanner.expected('the end of the text');
}

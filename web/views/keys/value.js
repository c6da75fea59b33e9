// Shows or edits a value as text, JSON or hex. A large value is laid out one part at a time.
import {
  concat, encode, escapeBytes, firstDifference, hexLines, parseHex, split, textForm, toKey,
} from '../../lib/bytes.js';
import { button, failure, fill, h, mark, markEscapes, notice, patch } from '../../lib/dom.js';
import { exact } from '../../lib/format.js';
import { formatJson, indentJson, jsonText } from '../../lib/json.js';
import { JsonError, checkJson } from '../../lib/json_syntax.js';

const PART_BYTES = 32768;
const JSON_TOKEN = /("[^"\\\n]*(?:\\.[^"\\\n]*)*":?|-?\d[\d.eE+-]*|true|false|null)/;

const hexWidth = () => innerWidth < 720 ? 8 : 16;

/** @param {Uint8Array} bytes */
function looksBinary(bytes) {
  const start = bytes.subarray(0, 512);
  const form = textForm(start);
  return form.isEscaped && form.text.split('\\x').length - 1 > 4 + start.length / 4;
}

/** @param {Uint8Array} part @param {number} offset */
function hexDump(part, offset) {
  const width = hexWidth();
  return hexLines(part, width).map((digits, i) => {
    const text = toKey(part.subarray(i * width, (i + 1) * width)).replace(/[^ -~]/g, '·');
    return `${(offset + i * width).toString(16).padStart(6, '0')}  ` +
      `${digits.padEnd(width * 3)} ${text}`;
  }).join('\n');
}

/** @param {string} text @param {string} other */
function markDifference(text, other) {
  const [a, b] = [[...text], [...other]];
  let [start, end] = [0, a.length];
  while (start < end && a[start] === b[start]) start++;
  while (end > start && b.length > start && a[end - 1] === b.pop()) end--;
  return [a.slice(0, start).join(''), h('mark', {}, a.slice(start, end).join('')),
    a.slice(end).join('')];
}

/** @param {string} token */
const jsonClass = token =>
  token.endsWith(':') ? 'json-name' : token.startsWith('"') ? 'json-string' : 'json-literal';

/**
 * @param {Format[]} formats @param {Format} format @param {number} index @param {number} parts
 * @param {(format: Format, index: number) => void} show
 */
const toolbar = (formats, format, index, parts, show) => [
  h('div', { class: 'segments', role: 'group', 'aria-label': 'Format' }, formats.map(name =>
    button(name, () => show(name, index), { 'aria-pressed': String(name === format) }))),
  parts > 1 && h('div', { class: 'actions' },
    button('Previous', () => show(format, (index + parts - 1) % parts), { class: 'small' }),
    h('small', { role: 'status' }, `Part ${exact(index + 1)} of ${exact(parts)}`),
    button('Next', () => show(format, (index + 1) % parts), { class: 'small' })),
];

/** @param {string} id @param {string} label */
export function valueViewer(id, label) {
  const tools = h('div', { class: 'toolbar' });
  const text = h('pre', { id, tabindex: 0, role: 'region', 'aria-label': label, dir: 'ltr' });
  const note = h('small');
  /** @type {Format | undefined} */
  let chosen;
  let index = 0;
  /** @type {Uint8Array[]} */
  let parts = [];
  let otherParts = parts;
  /** @type {string | null} */
  let json = null;
  /** @type {Uint8Array[] | null} */
  let jsonParts = null;

  function draw() {
    /** @type {Format[]} */
    const formats = json === null ? ['Text', 'Hex'] : ['Text', 'JSON', 'Hex'];
    const format = chosen && formats.includes(chosen) ? chosen :
      json !== null && parts.length <= 8 ? 'JSON' : looksBinary(parts[0]) ? 'Hex' : 'Text';
    if (format === 'JSON' && !jsonParts)
      jsonParts = split(encode(indentJson(String(json)) || String(json)), PART_BYTES);
    const shown = (format === 'JSON' && jsonParts) || parts;
    index = Math.min(index, shown.length - 1);
    const form = textForm(shown[index]);
    const offset = parts.slice(0, index).reduce((sum, part) => sum + part.length, 0);
    text.className = format.toLowerCase();
    fill(text, format === 'Hex' ? hexDump(shown[index], offset) :
      format === 'JSON' ? mark(form.text, JSON_TOKEN, jsonClass) :
        otherParts[index] ? markDifference(form.text, textForm(otherParts[index]).text) :
          form.isEscaped ? markEscapes(form.text) : form.text);
    fill(note, parts[0].length === 0 ? 'The value is empty.' : format !== 'Hex' && form.note);
    patch(tools, toolbar(formats, format, index, shown.length, (name, at) => {
      [chosen, index] = [name, at];
      draw();
      text.scrollTop = 0;
    }));
  }

  return {
    element: h('div', { class: 'value' }, tools, text, note),

    /** @param {Uint8Array} bytes @param {Uint8Array} [other] a value to compare it with */
    show(bytes, other) {
      parts = split(bytes, PART_BYTES);
      json = other ? null : jsonText(bytes);
      jsonParts = null;
      if (other) {
        let at = firstDifference(bytes, other);
        otherParts = split(other, PART_BYTES);
        for (index = 0; index < parts.length && at >= parts[index].length; index++)
          at -= parts[index].length;
      }
      draw();
    },
  };
}

/**
 * Browsers do not scroll to a selection, so this measures the text before it.
 * @param {HTMLTextAreaElement} area @param {number} start @param {number} end
 */
function selectAt(area, start, end) {
  const text = area.value;
  area.value = text.slice(0, start);
  const overflow = area.scrollHeight - area.clientHeight;
  area.value = text;
  area.setSelectionRange(start, end);
  area.focus();
  area.scrollTop = overflow > 0 ? overflow + area.clientHeight / 2 : 0;
}

/** @param {Uint8Array} bytes */
export function valueEditor(bytes) {
  const tools = h('div', { class: 'toolbar' });
  const area = h('textarea', { id: 'editor', 'aria-label': 'Value', dir: 'ltr', spellcheck: 'false',
    autocapitalize: 'off', 'aria-describedby': 'editor-note' });
  const note = h('small', { id: 'editor-note' });
  const problem = h('div', { id: 'editor-message' });
  let parts = split(bytes, PART_BYTES);
  let index = 0;
  let original = '';
  let parse = parseHex;
  /** @type {Format} */
  let shown = 'Text';

  /** A part that was not touched keeps its bytes without any conversion. */
  function commit(text = area.value) {
    if (text === original) return;
    const edited = parse(text);
    const pieces = edited.length > 2 * PART_BYTES ? split(edited, PART_BYTES) : [edited];
    parts.splice(index, 1, ...pieces);
    if (pieces.length > 1 || text !== area.value) show(shown, index);
    original = area.value;
  }

  /** @param {() => void} action */
  function attempt(action) {
    try {
      fill(problem);
      action();
    } catch (error) {
      fill(problem, failure(error));
      if (error instanceof JsonError) pointAt(error.offset);
    }
  }

  /** @param {Format} format @param {number} at */
  function show(format, at) {
    [shown, index] = [format, at];
    const form = textForm(parts[index]);
    const isHex = format === 'Hex';
    parse = isHex ? parseHex : form.parse;
    area.value = isHex ? hexLines(parts[index], hexWidth()).join('\n') : form.text;
    original = area.value;
    fill(note, isHex ? 'Two digits for each byte.' : form.note,
      parts.length > 1 && ' Saving writes all parts.');
    patch(tools, toolbar(['Text', 'Hex'], format, index, parts.length, (name, to) => attempt(() => {
      commit();
      show(name, to);
    })), button('Format JSON', () => attempt(reformat), { id: 'format-json', class: 'small' }));
  }

  /** @throws {Error} if the hex is not valid */
  function get() {
    commit();
    return concat(parts);
  }

  /** @param {Uint8Array} value */
  function set(value) {
    parts = split(value, PART_BYTES);
    show('Text', 0);
    selectAt(area, 0, 0);
  }

  function reformat() {
    const before = get();
    set(formatJson(before));
    fill(problem, notice('info', 'The JSON is valid. It is formatted, and not saved yet. ',
      button('Undo', () => attempt(() => set(before)), { class: 'small' })));
  }

  /** @param {number} offset of a byte in the whole value */
  function pointAt(offset) {
    let [at, rest] = [0, offset];
    while (at < parts.length - 1 && rest >= parts[at].length) rest -= parts[at++].length;
    show('Text', at);
    const head = parts[at].subarray(0, rest);
    const { length } =
      textForm(parts[at]).isEscaped ? escapeBytes(toKey(head), '\n\t') : textForm(head).text;
    selectAt(area, length, length + 1);
  }

  // After another edit a position would be wrong, and Undo would discard that edit.
  area.addEventListener('input', () => fill(problem));
  // A large paste bypasses the textarea, whose layout would freeze the page.
  area.addEventListener('beforeinput', event => {
    const { data } = event;
    if (!data || data.length <= PART_BYTES) return;
    event.preventDefault();
    attempt(() => commit(area.value.slice(0, area.selectionStart) + data.replace(/\r\n?/g, '\n') +
      area.value.slice(area.selectionEnd)));
  });
  show(looksBinary(bytes) ? 'Hex' : 'Text', 0);
  return {
    element: h('div', { class: 'value' }, tools, area, note, problem),
    focus() {
      area.setSelectionRange(0, 0);
      area.focus();
    },
    get,
    /** Points at a syntax error. @returns {string} its message, or '' */
    showJsonError() {
      attempt(() => checkJson(toKey(get())));
      return problem.textContent || '';
    },
  };
}

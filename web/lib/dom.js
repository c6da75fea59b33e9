// Builds and updates elements. Strings only ever become text nodes.
import { escapeKey, reveal } from './bytes.js';

const MARKS_MAX = 4000;
const ICONS = {
  chevron: 'm6 4 4 4-4 4',
  folder: 'M1.5 3.5h4.5l1.5 2h7v7.5h-13z',
  key: 'M3.5 1.5h6l3 3v10h-9zM6 8h4M6 11h4',
  healthy: 'm3.5 8.5 3 3 6-7',
  degraded: 'M8 3.5v5.5M8 12.2v.1',
  unavailable: 'm4.5 4.5 7 7m0-7-7 7',
  unknown: 'M5.5 5.8a2.5 2.5 0 1 1 3.6 2.2c-.7.4-1.1.8-1.1 1.6M8 12.5v.1',
};

/** @param {Children} children @returns {Node[]} */
const nodesOf = children => children.flat().flatMap(child => !child ? [] :
  [typeof child === 'string' ? document.createTextNode(reveal(child, '\n\t')) : child]);

/**
 * @template {Element} T
 * @param {T} element @param {Attrs} attrs @param {Children} children
 */
function build(element, attrs, children) {
  for (const [name, value] of Object.entries(attrs)) {
    if (typeof value === 'function') Reflect.set(element, name, value);
    else if (value !== undefined && value !== false)
      element.setAttribute(name, value === true ? '' : String(value));
  }
  element.append(...nodesOf(children));
  return element;
}

/**
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag @param {Attrs} [attrs] @param {Children} children
 */
export const h = (tag, attrs = {}, ...children) =>
  build(document.createElement(tag), attrs, children);

/** @param {string} tag @param {Attrs} attrs @param {Children} children */
export const svg = (tag, attrs, ...children) =>
  build(document.createElementNS('http://www.w3.org/2000/svg', tag), attrs, children);

/** @param {keyof typeof ICONS} name */
export const icon = name =>
  svg('svg', { class: `icon icon-${name}`, viewBox: '0 0 16 16', 'aria-hidden': 'true' },
    svg('path', { d: ICONS[name] }));

/** @param {string} id */
export const byId = id => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {Element} parent @param {Children} children */
export const fill = (parent, ...children) => parent.replaceChildren(...nodesOf(children));

/**
 * Like `fill`, but changes only what differs, so that focus and selection survive a refresh.
 * Of the handlers it carries over `onclick`. `data-key` identifies an element in a list.
 * @param {Element} parent @param {Children} children
 */
export function patch(parent, ...children) {
  const wanted = nodesOf(children);
  const keys = new Set(wanted.map(keyOf));
  for (const old of [...parent.children]) if (keyOf(old) && !keys.has(keyOf(old))) old.remove();
  wanted.forEach((node, i) => {
    const old = parent.childNodes[i];
    if (old && keyOf(old) === keyOf(node)) morph(old, node);
    else parent.insertBefore(node, old || null);
  });
  [...parent.childNodes].slice(wanted.length).forEach(node => node.remove());
}

/** @param {Node} node */
const keyOf = node => node instanceof Element ? node.getAttribute('data-key') : null;

/** @param {ChildNode} old @param {Node} node */
function morph(old, node) {
  if (old instanceof Text && node instanceof Text) {
    if (old.data !== node.data) old.data = node.data;
  } else if (old instanceof Element && node instanceof Element && old.tagName === node.tagName) {
    for (const name of old.getAttributeNames())
      if (!node.hasAttribute(name)) old.removeAttribute(name);
    for (const { name, value } of node.attributes)
      if (old.getAttribute(name) !== value) old.setAttribute(name, value);
    Reflect.set(old, 'onclick', Reflect.get(node, 'onclick'));
    patch(old, [...node.childNodes]);
  } else {
    old.replaceWith(node);
  }
}

/**
 * Wraps each match in a span, unless there are so many that layout would be slow.
 * @param {string} text @param {RegExp} pattern with one group around all of it
 * @param {(match: string) => string} classOf
 * @returns {Child[]}
 */
export function mark(text, pattern, classOf) {
  const pieces = text.split(pattern);
  return pieces.length > 2 * MARKS_MAX ? [text] :
    pieces.map((piece, i) => i % 2 ? h('span', { class: classOf(piece) }, piece) : piece);
}

/** @param {string} text */
export const markEscapes = text => mark(text, /((?:\\x[0-9a-f]{2})+)/, () => 'escape');

/**
 * Each segment is isolated, so that right-to-left text cannot reorder the path.
 * @param {Key} key
 */
export const keyText = key => h('span', { class: 'key', dir: 'ltr' },
  escapeKey(key).split(/(\/)/).map(part =>
    part === '/' ? part : part && h('bdi', {}, markEscapes(part))));

/** @param {number} revision shown as dkvctl takes it: only digits, and on one line */
export const revisionText = revision => h('span', { class: 'nowrap' }, String(revision));

/** @param {Child} label @param {() => unknown} onclick @param {Attrs} [attrs] */
export const button = (label, onclick, attrs = {}) =>
  h('button', { type: 'button', onclick, ...attrs }, label);

/**
 * The buttons of a table's row. The last one is the dangerous one.
 * @param {string} name of the row @param {Record<string, false | (() => unknown)>} actions by label
 */
export const rowActions = (name, actions) => h('div', { class: 'actions' },
  Object.entries(actions).map(([label, run], i, all) => run && button(label, run, {
    class: i === all.length - 1 ? 'small danger' : 'small', 'aria-label': `${label} ${name}`,
    'data-key': label,
  })));

/** @param {string} text @param {string} tone */
export const badge = (text, tone) => h('span', { class: `badge ${tone}` }, text);

/** @param {'good' | 'warn' | 'bad' | 'info'} tone @param {Children} children */
export const notice = (tone, ...children) =>
  h('div', { class: `notice ${tone}`, role: tone === 'bad' ? 'alert' : 'status' }, ...children);

/** @param {unknown} error */
export const messageOf = error => error instanceof Error ? error.message : String(error);

/** @param {unknown} error */
export const failure = error => notice('bad', messageOf(error));

/** @param {string} title @param {Children} children */
export const empty = (title, ...children) =>
  h('div', { class: 'empty' }, h('strong', {}, title), h('p', {}, ...children));

/** @param {string} title @param {string} text @param {Children} actions */
export const heading = (title, text, ...actions) => h('div', { class: 'heading' },
  h('div', {}, h('h1', {}, title), h('p', {}, text)), h('div', { class: 'actions' }, ...actions));

/** @param {Attrs} attrs */
export const input = attrs =>
  h('input', { autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...attrs });

/** @param {string} label @param {HTMLElement} control with an id @param {string} [hint] */
export function field(label, control, hint) {
  if (hint) control.setAttribute('aria-describedby', `${control.id}-hint`);
  return h('div', { class: 'field' }, h('label', { for: control.id }, label), control,
    hint && h('small', { id: `${control.id}-hint` }, hint));
}

/** @param {string} id @param {string[][]} options values and their labels */
export const select = (id, options) =>
  h('select', { id }, options.map(([value, label]) => h('option', { value }, label)));

/** @param {[string, Child][]} pairs those without a value are left out */
export const facts = pairs => h('dl', { class: 'facts' }, pairs.map(([name, value]) =>
  value && h('div', {}, h('dt', {}, name), h('dd', {}, value))));

/**
 * On a narrow screen each row becomes a block, whose cells repeat their column's title.
 * @template T
 * @param {string} id @param {string} label @param {T[]} rows @param {(row: T) => string} idOf
 * @param {Column<T>[]} columns
 */
export const table = (id, label, rows, idOf, columns) => h('table', { id, 'aria-label': label },
  h('thead', {}, h('tr', {}, columns.map(([title, , className]) =>
    h('th', { scope: 'col', class: className }, title)))),
  h('tbody', {}, rows.map(row => h('tr', { 'data-key': idOf(row) },
    columns.map(([title, cell, className]) =>
      h('td', { class: className, 'data-title': title }, cell(row)))))));

/** @param {Blob} blob @param {string} name */
export function saveFile(blob, name) {
  const href = URL.createObjectURL(blob);
  h('a', { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

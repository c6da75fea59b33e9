// Draws the open folders as a tree, with the keyboard commands that WAI-ARIA gives one.
import { percentEncode } from '../../lib/bytes.js';
import { badge, empty, h, icon, keyText, notice, patch } from '../../lib/dom.js';
import { deniedPrefix } from '../../lib/session.js';
import { Folders } from './folders.js';
import { folderLink, keyLink } from './links.js';

/** @type {Record<string, [text: string, tone: string]>} */
const STATES = {
  live: ['Live', 'good'],
  busy: ['Many changes: refreshed every few seconds', 'info'],
  crowded: ['Many windows: refreshed every few seconds', 'info'],
  broken: ['Not live: reconnecting', 'warn'],
};
const INDENT_MAX = 12;

/** @param {Kind} kind @param {Key} key */
const idOf = (kind, key) => `${kind}:${percentEncode(key)}`;

/** @param {Folders} folders @param {Key} parent @param {number} level @returns {Row[]} */
function rowsOf(folders, parent, level) {
  const folder = folders.opened.get(parent);
  if (!folder) return [];
  /** @type {(kind: Kind, key: Key, text?: string) => Row} */
  const row = (kind, key, text) => ({ id: idOf(kind, key), kind, key, parent, level, text });
  const rows = (folder.items || []).flatMap(({ key, isFolder }) =>
    isFolder ? [row('folder', key), ...rowsOf(folders, key, level + 1)] : [row('key', key)]);
  if (folder.next !== undefined) rows.push(row('more', parent, 'Show more'));
  const note = !folder.items ? folder.problem || 'Loading…' :
    folder.problem && `May be out of date. ${folder.problem}`;
  if (note && level > 1) rows.unshift(row('note', parent, note));
  return rows;
}

/** @param {Folders} folders */
function rootMessage(folders) {
  const root = folders.opened.get(folders.root);
  if (!root) {
    const denied = deniedPrefix('list', folders.root);
    const cause = denied !== undefined &&
      ['The rule “deny list ', keyText(denied || '*'), '” refuses each prefix that overlaps it. '];
    return empty('No right to list these keys', cause,
      "Type a prefix that your token may list as a whole, or a key's name and Enter.");
  }
  if (root.problem) return notice('bad', root.problem);
  if (!root.items) return empty('Loading…');
  return root.items.length === 0 &&
    (folders.root ? empty('No such keys', 'None begins with ', keyText(folders.root), '.') :
      empty('No keys yet', 'They appear here as soon as they are written.'));
}

/** @param {AbortSignal} signal */
export function keyTree(signal) {
  const list = h('div', { id: 'tree', role: 'tree', tabindex: 0, 'aria-label': 'Keys',
    onkeydown: onKey });
  const message = h('div', { class: 'news' });
  const status = h('div', { id: 'live', class: 'status' });
  let control = new AbortController();
  /** @type {Folders} */
  let folders;
  /** @type {Row[]} */
  let rows = [];
  let [active, selected, scrollTarget] = ['', '', ''];
  /** @type {Map<string, HTMLElement>} */
  let drawn = new Map();

  /** @param {Row} row */
  function makeItem(row) {
    const { id, kind, key, parent, level, text } = row;
    const name = key.slice(parent.lastIndexOf('/') + 1);
    return h('div', { id, role: 'treeitem', class: kind, 'aria-level': level,
      onclick: (/** @type {any} */ e) => activate(row, e.target.closest('.icon-chevron')) },
    Array.from({ length: Math.min(level - 1, INDENT_MAX) }, () => h('i')),
    kind === 'folder' && [icon('chevron'), icon('folder')], kind === 'key' && icon('key'),
    text || (name ? keyText(name) : h('small', {}, "(the folder's own key)")));
  }

  // Items are reused, since making thousands of them for each change would be slow.
  function draw() {
    rows = rowsOf(folders, folders.root, 1);
    drawn = new Map(rows.map(row =>
      [row.id, (row.kind !== 'note' && drawn.get(row.id)) || makeItem(row)]));
    for (const item of [...list.children]) if (drawn.get(item.id) !== item) item.remove();
    let place = list.firstChild;
    for (const { id, kind, key } of rows) {
      const item = /** @type {HTMLElement} */ (drawn.get(id));
      if (item === place) place = item.nextSibling;
      else list.insertBefore(item, place);
      item.ariaSelected = String(id === selected);
      if (kind === 'folder') item.ariaExpanded = String(folders.opened.has(key));
      item.classList.toggle('active', id === active);
      item.classList.toggle('changed', folders.changed.has(key) && !folders.opened.has(key));
    }
    list.hidden = rows.length === 0;
    list.setAttribute('aria-activedescendant', drawn.has(active) ? active : '');
    patch(message, rootMessage(folders));
    const state = STATES[folders.state];
    patch(status, state && badge(state[0], `dot ${state[1]}`));
    const target = drawn.get(scrollTarget);
    if (target) target.scrollIntoView({ block: 'nearest' });
    if ([...folders.opened.values()].every(folder => folder.items)) scrollTarget = '';
  }

  /** @param {Row} row @param {unknown} [onChevron] */
  function activate({ id, kind, key }, onChevron) {
    active = id;
    if (kind === 'more') {
      active = rows[rows.findIndex(row => row.id === id) - 1].id;
      folders.showMore(key);
    } else if (kind === 'key') {
      location.hash = keyLink(key);
    } else if (kind === 'folder' && folders.opened.has(key) && (onChevron || id === selected)) {
      folders.close(key);
    } else if (kind === 'folder') {
      folders.open(key);
      if (!onChevron) location.hash = folderLink(key);
    }
    draw();
  }

  /** @param {KeyboardEvent} event */
  function onKey(event) {
    const at = rows.findIndex(row => row.id === active);
    const row = rows[Math.max(at, 0)];
    const isOpen = row.kind === 'folder' && folders.opened.has(row.key);
    /** @param {number} to */
    const move = to => {
      active = scrollTarget = rows[Math.max(0, Math.min(to, rows.length - 1))].id;
    };
    /** @type {Record<string, () => unknown>} */
    const commands = {
      ArrowDown: () => move(at + 1),
      ArrowUp: () => move(at - 1),
      PageDown: () => move(at + 15),
      PageUp: () => move(at - 15),
      Home: () => move(0),
      End: () => move(rows.length),
      ArrowRight: () => isOpen ? move(at + 1) : row.kind === 'folder' && folders.open(row.key),
      ArrowLeft: () => isOpen ? folders.close(row.key) :
        row.level > 1 && move(rows.findIndex(other => other.id === idOf('folder', row.parent))),
      Enter: () => activate(row),
      ' ': () => activate(row),
    };
    if (!commands[event.key] || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    commands[event.key]();
    draw();
  }

  list.onfocus = () => {
    if (!drawn.has(active)) active = rows[0].id;
    draw();
  };
  signal.addEventListener('abort', () => control.abort());
  return {
    element: h('div', { class: 'scroller' }, list, message),
    status,

    /** @param {Key} root */
    setRoot(root) {
      control.abort();
      control = new AbortController();
      folders = new Folders(root, control.signal, draw);
      drawn.clear();
      draw();
    },

    /** @param {Key} key whose folders are opened @param {boolean} isFolder */
    select(key, isFolder) {
      active = selected = scrollTarget = idOf(isFolder ? 'folder' : 'key', key);
      if (key.startsWith(folders.root) && folders.opened.has(folders.root)) {
        for (let at = folders.root.length; (at = key.indexOf('/', at) + 1) > 0;)
          folders.open(key.slice(0, at));
      }
      draw();
    },
  };
}

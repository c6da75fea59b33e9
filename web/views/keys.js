// The key browser: a tree on one side, and the selected key or folder on the other.
import { escapeKey, percentDecode, unescapeBytes } from '../lib/bytes.js';
import { button, fill, h, input, keyText, patch } from '../lib/dom.js';
import { hasAny, mayAll, scopes } from '../lib/session.js';
import { folderPanel, keyPanel, newKeyPanel, rootPanel } from './keys/detail.js';
import { folderLink, keyLink, newKeyLink } from './keys/links.js';
import { keyMatches } from './keys/matches.js';
import { keyTree } from './keys/tree.js';

const TYPING_MS = 200;

/** @param {Key} key @param {string} kind @param {AbortSignal} signal */
function panelOf(key, kind, signal) {
  if (kind === 'new') return newKeyPanel(key);
  if (kind === 'key' || kind === 'history') return keyPanel(key, kind === 'history', signal);
  return key === '' ? rootPanel(signal) : folderPanel(key, signal);
}

/** @param {AbortSignal} signal @returns {View} */
export function keys(signal) {
  let roots = scopes('list');
  const tree = keyTree(signal);
  const search = input({ id: 'key-search', type: 'search', placeholder: 'Search by prefix',
    'aria-label': 'Search by prefix', class: 'mono', oninput: onInput });
  const matches = keyMatches(signal);
  const contains = input({ id: 'key-contains', type: 'search', placeholder: 'Name contains',
    'aria-label': 'Name contains', class: 'mono', oninput: onInput });
  const prefixTools = h('div', { class: 'actions' });
  const detail = h('section', { id: 'detail', class: 'card detail ages', tabindex: -1,
    'aria-label': 'Selection' });
  let control = new AbortController();
  /** @type {View | undefined} */
  let panel;
  let [folder, selected] = ['', ''];
  let root = '';
  let timer = 0;

  function showMatches() {
    const text = unescapeBytes(contains.value);
    matches.search(root, text);
    tree.element.hidden = tree.status.hidden = text !== '';
    matches.element.hidden = text === '';
  }

  /** @param {Key} prefix */
  function showRoot(prefix) {
    root = prefix;
    tree.setRoot(prefix);
    showMatches();
    patch(prefixTools,
      roots[0] !== '' && roots.map(scope => button(keyText(scope), () => setSearch(scope),
        { class: 'small', 'aria-pressed': String(prefix.startsWith(scope)) })),
      // Beside matches, this link would seem to delete only those.
      prefix !== '' && contains.value === '' && mayAll('list', prefix) &&
        h('a', { id: 'prefix-link', href: folderLink(prefix) }, 'Count or delete these keys'));
  }

  /** @param {Key} prefix */
  function setSearch(prefix) {
    search.value = escapeKey(prefix);
    showRoot(prefix);
  }

  function onInput() {
    clearTimeout(timer);
    timer = setTimeout(() => signal.aborted || showRoot(unescapeBytes(search.value)), TYPING_MS);
  }

  /** @param {Event} event opens the key of that name, which needs no right to list */
  function onSubmit(event) {
    event.preventDefault();
    const key = unescapeBytes(search.value);
    location.hash = key === '' || key.endsWith('/') ? folderLink(key) : keyLink(key);
  }

  /** @param {Event} event */
  function searchAgain(event) {
    event.preventDefault();
    onInput();
  }

  /** @param {Key} key @param {boolean} isFolder */
  function select(key, isFolder) {
    const scope = roots.find(prefix => key.startsWith(prefix));
    if (!key.startsWith(root) && scope !== undefined) setSearch(scope);
    tree.select(selected = key, isFolder);
    matches.select(key);
  }

  function keepEdit() {
    if (!panel || !panel.keepEdit || !panel.keepEdit()) return false;
    roots = scopes('list');
    setSearch(roots[0] || '');
    select(selected, false);
    return true;
  }

  /** @param {string} rest such as "a/b", "a/", "a/?key", "a?history", "a?prefix" or "a/?new" */
  function go(rest) {
    const [path, option] = rest.split('?');
    const key = percentDecode(path);
    const kind = key === '' && option !== 'new' ? 'prefix' :
      option || (key.endsWith('/') ? 'prefix' : 'key');
    const hadFocus = detail.contains(document.activeElement);
    control.abort();
    control = new AbortController();
    panel = panelOf(key, kind, control.signal);
    fill(detail, panel.element);
    element.dataset.shows = kind !== 'prefix' ? 'key' : key === '' ? 'nothing' : 'folder';
    folder = key.slice(0, key.lastIndexOf('/') + 1);
    select(key, kind === 'prefix');
    if (kind === 'new') /** @type {HTMLElement} */ (detail.querySelector('input')).focus();
    // On a narrow screen the key takes the place of the tree.
    else if (hadFocus || search.offsetParent === null) detail.focus();
  }

  const element = h('div', { class: 'browser' }, h('h1', { class: 'unseen' }, 'Keys'),
    h('section', { class: 'card finder ages', 'aria-label': 'Key tree' },
      h('form', { class: 'row', role: 'search', onsubmit: onSubmit }, search,
        hasAny('write') && button('New key', () => {
          location.hash = newKeyLink(folder || root);
        }, { id: 'new-key', class: 'primary' })),
      h('form', { class: 'row', onsubmit: searchAgain }, contains),
      prefixTools, tree.element, tree.status, matches.element, matches.status),
    detail);

  document.addEventListener('keydown', event => {
    if (event.key !== '/' || document.querySelector(':is(input, textarea):focus')) return;
    event.preventDefault();
    search.select();
  }, { signal });
  addEventListener('confirmed', showMatches, { signal });
  signal.addEventListener('abort', () => control.abort());
  setSearch(roots[0] || '');
  return { element, go, keepEdit,
    hasUnsaved: () => panel && panel.hasUnsaved && panel.hasUnsaved() };
}

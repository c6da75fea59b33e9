// The keys of a folder, one page at a time. Values may be secrets, so a switch shows them.
import { escapeBytes, split, toKey } from '../../lib/bytes.js';
import { h, keyText, markEscapes } from '../../lib/dom.js';
import { size } from '../../lib/format.js';
import { PAGE_ROWS, liveList } from '../../lib/list.js';
import * as store from '../../lib/store.js';
import { watch } from '../../lib/watch.js';
import { childOf } from './folders.js';
import { folderLink, keyLink } from './links.js';

const SHOWN_BYTES = 200;
const SWITCH_ITEM = 'dkv.show-values';

/** @param {Uint8Array} value @returns {Preview} */
function previewOf(value) {
  const [start] = split(value.subarray(0, SHOWN_BYTES + 1), SHOWN_BYTES);
  const text = escapeBytes(toKey(start), '\n\t') + (start.length < value.length ? '…' : '');
  return { text, length: value.length };
}

/** @param {Preview | undefined} preview @param {boolean} isShown */
function valueCell(preview, isShown) {
  if (!preview) return h('small', {}, 'folder');
  if (preview.length === 0) return h('small', {}, 'empty');
  return isShown ? h('code', { dir: 'ltr' }, markEscapes(preview.text)) : h('small', {}, 'hidden');
}

/** @returns {ListToggle} */
function valuesToggle() {
  const toggle = {
    label: 'Show values',
    isOn: localStorage.getItem(SWITCH_ITEM) === 'true',
    /** @param {boolean} isOn */
    onChange(isOn) {
      toggle.isOn = isOn;
      localStorage.setItem(SWITCH_ITEM, String(isOn));
    },
  };
  return toggle;
}

/** @param {Key} prefix @param {ListToggle} toggle @returns {Column<ValueRow>[]} */
const columnsOf = (prefix, toggle) => [
  ['Name', ({ key, preview }) => {
    const name = key.slice(prefix.lastIndexOf('/') + 1);
    return h('a', { href: preview ? keyLink(key) : folderLink(key) },
      name ? keyText(name) : "(the folder's own key)");
  }, 'title plain'],
  ['Value', ({ preview }) => valueCell(preview, toggle.isOn), 'preview'],
  ['Size', ({ preview }) => preview && size(preview.length), 'number'],
];

/** @param {Key} prefix which the token may list and read @param {AbortSignal} signal */
export function folderValues(prefix, signal) {
  /** @type {{after?: Key, page: ListPage<ValueRow>} | null} */
  let shown = null;
  let [isOutdated, isLive, reads] = [true, true, 0];

  /** @param {Change} change @returns {boolean} whether it can alter a row of this page */
  function isVisible({ type, key }) {
    if (!shown) return true;
    const { after, page: { rows, next } } = shown;
    const child = childOf(prefix, key);
    if ((after !== undefined && key <= after) || (next !== undefined && child > next)) return false;
    return type === 'delete' || !rows.some(row => row.key === child && !row.preview);
  }

  // A page can cost the node a few MiB, so it is read again only if it may have changed.
  /** @param {ListQuery} query */
  async function load({ after }) {
    if (shown && shown.after === after && isLive && !isOutdated) return shown.page;
    const own = ++reads;
    [shown, isOutdated] = [null, false];
    const { items, next } = await store.list(prefix, after, PAGE_ROWS, true);
    const rows = items.map(({ key, value }) => ({ key, preview: value && previewOf(value) }));
    if (own === reads) shown = { after, page: { rows, next } };
    return { rows, next };
  }

  watch({ prefix }, signal, {
    onReset: () => { isOutdated = true; },
    onChanges: changes => { if (changes.some(isVisible)) isOutdated = true; },
    onState: state => { isLive = state === 'live'; },
  });
  const toggle = valuesToggle();
  return liveList(signal, { id: 'values', label: 'Keys', load, toggle,
    columns: columnsOf(prefix, toggle),
    idOf: row => `${row.preview ? 'key' : 'folder'} ${btoa(row.key)}`,
    whenEmpty: 'They appear here as soon as they are written.' });
}

// The panels beside the tree: a key, a new key, or a prefix.
import * as api from '../../lib/api.js';
import { escapeKey } from '../../lib/bytes.js';
import { ask, toast } from '../../lib/dialog.js';
import {
  button, empty, facts, failure, field, fill, h, keyText, messageOf, notice, patch, revisionText,
  saveFile, select,
} from '../../lib/dom.js';
import { clock, duration, exact, plural, size } from '../../lib/format.js';
import { every } from '../../lib/poll.js';
import { hasAny, may, mayAll } from '../../lib/session.js';
import * as store from '../../lib/store.js';
import { watch } from '../../lib/watch.js';
import { editForm } from './editor.js';
import { earlierValues, folderHistory } from './history.js';
import { folderLink, keyLink, leaseLink, newKeyLink } from './links.js';
import { valueViewer } from './value.js';
import { folderValues } from './values.js';

const REFRESH_MS = 300;
const POLL_MS = 2000;

/** @param {Key} key */
const parentOf = key => key.slice(0, key.lastIndexOf('/') + 1);

/** @param {Key} key */
const backLink = key => h('a', { class: 'back', href: folderLink(parentOf(key)) }, '← Keys');

/** @param {Key} key @param {Entry} entry */
const deleteKey = async (key, entry) => await ask({
  title: 'Delete this key?', confirm: 'Delete', isDangerous: true,
  body: [h('p', {}, keyText(key), ` (${size(entry.value.length)}) will be deleted.`)],
  action: async () => {
    if (!await store.remove(key, entry.revision))
      throw new Error('Not deleted: the key has changed meanwhile. Look at it again.');
  },
}) && toast('Deleted ', keyText(key), '.');

/**
 * Only its owner may read a lease, which also tells the TTL. Others ask for the key.
 * @param {Key} key @param {string} id of its lease
 * @returns {() => Promise<string>} tells when the key ends, or ""
 */
function expiryClock(key, id) {
  let [deadline, ttl] = [0, 0];
  let isOwned = hasAny('write');
  async function read() {
    if (!isOwned) return store.expiresIn(key);
    const lease = await api.json(`leases/${id}`);
    ttl = lease.ttl_ms;
    return lease.remaining_ms;
  }
  return async () => {
    // Near the deadline, the request would race with the end of the lease.
    if (Math.abs(deadline - Date.now()) > 1000) {
      await read().then(left => { if (left !== null) deadline = Date.now() + left; },
        error => { if (error.status === 403) isOwned = false; });
    }
    if (!deadline) return '';
    const left = `in ${duration((deadline - Date.now()) / 1000)}`;
    return ttl ? `${left} (TTL ${duration(ttl / 1000)})` : left;
  };
}

/** @param {Key} key @param {boolean} showsHistory @param {AbortSignal} signal @returns {View} */
export function keyPanel(key, showsHistory, signal) {
  const [actions, summary, body] =
    ['actions', 'ages', 'ages'].map(name => h('div', { class: name }));
  const news = h('div', { id: 'key-news', class: 'news' });
  const viewer = valueViewer('value', 'Value');
  const history = may('read', key) && earlierValues(key, showsHistory);
  const element = h('div', { class: 'stack' }, backLink(key),
    h('div', { class: 'heading' }, h('h2', { id: 'key-title' }, keyText(key)), actions),
    summary, body, history && history.element, news);
  /** @type {Entry | null | undefined} undefined until it has been read */
  let entry;
  /** @type {ReturnType<typeof editForm> | null} */
  let form = null;
  let [isOutdated, editedRevision, shownRevision] = [true, 0, -1];
  let [expires, leaseId, reads] = ['', '', 0];
  let [problem, isLive] = ['', true];
  let tellExpiry = async () => '';
  const revision = () => entry ? entry.revision : 0;

  function edit() {
    editedRevision = revision();
    form = editForm(key, entry || null, false, async () => {
      await read();
      form = null;
      shownRevision = -1;
      draw();
      /** @type {HTMLElement} */ (actions.firstChild).focus();
    });
    fill(body, form.element);
    draw();
    form.focus();
  }

  function draw() {
    const found = entry;
    const isChanged = form && revision() !== editedRevision;
    element.classList.toggle('is-old', problem !== '' && !form);
    patch(news,
      problem ? notice('bad', problem, found !== undefined && ' This may be out of date.') :
        isChanged ? notice('info',
          `This key has been ${found ? 'changed' : 'deleted'} since you began to edit it.`) :
          !isLive && notice('warn', 'Not live: this key is read every few seconds.'));
    if (found === undefined) return;
    const mayWrite = may('write', key);
    patch(actions, !form && [
      mayWrite && button(found ? 'Edit' : 'Create', edit, { id: 'edit', class: 'primary' }),
      found && button('Download',
        () => saveFile(new Blob([found.value]), escapeKey(key.slice(parentOf(key).length)))),
      found && mayWrite &&
        button('Delete', () => deleteKey(key, found), { id: 'delete', class: 'danger' }),
    ]);
    patch(summary, found && facts([
      ['Revision', h('span', { id: 'key-revision' }, revisionText(found.revision))],
      ['Size', size(found.value.length)],
      ['Expires', h('span', { id: 'key-expires' }, found.lease ? expires || 'by lease' : 'never')],
      ['Lease', found.lease && leaseLink(found.lease)],
    ]));
    if (history) history.element.hidden = form !== null;
    if (form || shownRevision === revision()) return;
    if (history) history.setPresent(found);
    if (found) viewer.show(found.value);
    if (!found) {
      fill(body, empty('No such key', shownRevision > 0 ?
        `It was deleted or expired at ${clock(Date.now())}.` : 'It shows here once written.'));
    } else if (!viewer.element.isConnected) {
      fill(body, viewer.element);
    }
    shownRevision = revision();
  }

  async function read() {
    const own = ++reads;
    isOutdated = false;
    try {
      const found = await store.get(key);
      if (own === reads) [entry, problem] = [found, ''];
    } catch (error) {
      if (own === reads) problem = messageOf(error);
    }
    draw();
  }

  async function readLease() {
    if (!entry || !entry.lease) return;
    if (entry.lease !== leaseId) tellExpiry = expiryClock(key, leaseId = entry.lease);
    expires = await tellExpiry();
    draw();
  }

  if (!may('read', key)) {
    fill(body, empty('No right to read', 'Your token may not see the value of this key.'));
    return { element };
  }
  // A watch of one key refuses control bytes, which only a prefix may have.
  watch(/[^ -~\x80-\xff]/.test(key) ? { prefix: key } : { key }, signal, {
    onReset: () => { isOutdated = true; },
    onChanges: changes => { if (changes.some(change => change.key === key)) isOutdated = true; },
    onState: state => {
      if (isLive === (state === 'live')) return;
      isLive = !isLive;
      draw();
    },
  });
  every(REFRESH_MS, signal, () => isOutdated && read());
  every(POLL_MS, signal, () => { if (problem || !isLive) isOutdated = true; });
  every(1000, signal, readLease);
  return { element, hasUnsaved: () => form && form.hasUnsaved(),
    keepEdit: () => form && form.isAllowed() };
}

/** @param {Key} start of the name @returns {View} */
export function newKeyPanel(start) {
  const form = editForm(start, null, true, saved => {
    location.hash = saved === null ? folderLink(parentOf(start)) : keyLink(saved);
  });
  return {
    element: h('div', { class: 'stack' }, backLink(start), h('h2', {}, 'New key'), form.element),
    hasUnsaved: form.hasUnsaved,
    keepEdit: form.isAllowed,
  };
}

/** @param {Key} prefix */
async function undoNote(prefix) {
  const { undoable, leased } = mayAll('read', prefix) ? await store.checkUndo(prefix) :
    { undoable: undefined, leased: 0 };
  if (undoable === undefined) return h('p', {}, 'It is not known whether this can be undone.');
  if (!undoable) {
    return h('p', {}, h('strong', {}, 'This delete is too large to undo,'),
      ' and displaces older history. Save a backup first.');
  }
  return h('p', {}, 'While the history has them, ', h('code', {}, 'dkvctl revert'),
    ` brings them back${leased ? `, except ${plural(leased, 'key')} on a lease` : ''}.`);
}

/** @param {Key} prefix @param {Key[]} keys @param {HTMLElement} note */
function deletePrefix(prefix, keys, note) {
  const label = `Delete ${plural(keys.length, 'key')}`;
  const locks = select('delete-locks', [['', 'Leave them'], ['end', 'End them']]);
  return ask({
    title: `${label}?`, confirm: label, isDangerous: true,
    body: [h('p', {}, 'The keys that begin with ', keyText(prefix), ' will be deleted, except ',
      'those created since this count.'), note,
    field('Held locks', locks, 'Others can take an ended lock before its holder knows.')],
    async action() {
      const { deleted, locksLeft } = await store.removeKeys(keys, locks.value === 'end');
      const left = locksLeft > 0 ? `, and left ${plural(locksLeft, 'held lock')}` : '';
      toast(`Deleted ${plural(deleted, 'key')}${left}.`);
    },
  });
}

/**
 * The values come last, because they arrive late and change, and must not move the controls.
 * @param {Key} prefix @param {AbortSignal} signal @returns {Child[]}
 */
const folderContent = (prefix, signal) => !mayAll('list', prefix) ? [] :
  [folderHistory(prefix), mayAll('read', prefix) && folderValues(prefix, signal)];

/** @param {AbortSignal} signal @returns {View} */
export function rootPanel(signal) {
  const hint = 'The arrow keys move in the tree, and Enter opens a key. Press / to search.';
  return { element:
    h('div', { class: 'stack' }, empty('Select a key', hint), folderContent('', signal)) };
}

/** @param {Key} prefix @param {AbortSignal} signal @returns {View} */
export function folderPanel(prefix, signal) {
  const result = h('div', { id: 'prefix-count', role: 'status' },
    h('small', {}, 'Counting and deleting cover every key that begins with this prefix.'));
  const mayList = mayAll('list', prefix);
  let isBusy = false;

  // Some storages count by scanning, so opening a folder does not count its keys.
  /** @param {boolean} thenDelete */
  async function count(thenDelete) {
    if (isBusy) return;
    isBusy = true;
    try {
      fill(result, h('p', {}, 'Counting…'));
      const keys = thenDelete ? await store.keysBelow(prefix) : [];
      const found = thenDelete ? keys.length : await store.count(prefix);
      const note = thenDelete && found > 0 && await undoNote(prefix);
      fill(result, facts([[`Keys at ${clock(Date.now())}`, exact(found)]]));
      if (note && result.isConnected && await deletePrefix(prefix, keys, note))
        location.hash = folderLink(parentOf(prefix.slice(0, -1)));
    } catch (error) {
      fill(result, failure(error));
    }
    isBusy = false;
  }

  return { element: h('div', { class: 'stack' },
    h('div', { class: 'heading' },
      h('h2', { id: 'key-title' }, keyText(prefix), h('small', {}, ' prefix')),
      h('div', { class: 'actions' },
        may('write', prefix) && button('Add key', () => {
          location.hash = newKeyLink(prefix);
        }),
        mayList && button('Count', () => count(false), { id: 'count' }),
        mayList && mayAll('write', prefix) &&
          button('Delete all…', () => count(true), { id: 'delete-prefix', class: 'danger' }))),
    result, folderContent(prefix, signal)) };
}

// The earlier values of a key, and the changes and deleted keys of a folder.
import { codeOf } from '../../lib/api.js';
import { encode, firstDifference, toKey } from '../../lib/bytes.js';
import { ask, toast } from '../../lib/dialog.js';
import { diff } from '../../lib/diff.js';
import {
  button, failure, fill, h, input, keyText, notice, patch, revisionText, table,
} from '../../lib/dom.js';
import { date, plural, size } from '../../lib/format.js';
import { may } from '../../lib/session.js';
import * as store from '../../lib/store.js';
import { historyLink } from './links.js';
import { valueViewer } from './value.js';

const VALUES_PAGE = 20;
const FOLDER_PAGE = 100;
const TYPING_MS = 200;
const DIFF_LINES_MAX = 2000;

/** @param {PastChange} change @returns {Child[]} */
const when = ({ time, late, revision }) =>
  time ? [late && 'before ', date(time)] : ['at revision ', revisionText(revision)];

/**
 * No token has a colon or a bracket in its name, so none looks like a user or an expiry.
 * @param {PastWriter} writer
 */
const who = ({ by, by_kind: kind }) =>
  by ? keyText(toKey(encode(kind === 'user' ? `user:${by}` : by))) : `(${kind || 'unknown'})`;

/** @param {PastChange} change */
const linkTo = ({ key }) => h('a', { href: historyLink(key) }, keyText(key));

/**
 * A section that reads its changes a page at a time, and only while it is open.
 * @param {string} id @param {string} title
 * @param {(query: PastQuery, shown: PastChange[]) => Promise<PastPage>} read
 * @param {(changes: PastChange[]) => Child} render
 * @param {Child} [below]
 */
function pagedSection(id, title, read, render, below) {
  const [list, end] = [h('div', { class: 'changes' }), h('div', { role: 'status' })];
  const filter = input({ id: `${id}-by`, type: 'search', placeholder: 'Filter by token or user',
    'aria-label': `${title}: filter by token or user`, oninput() {
      clearTimeout(typing);
      typing = setTimeout(load, TYPING_MS);
    } });
  const element = h('details', { id, ontoggle: () => element.open && load() },
    h('summary', {}, title), h('div', { class: 'stack' }, filter, list, end, below));
  /** @type {PastChange[]} */
  let changes = [];
  let [loads, isFirstPage, typing, unknownWriters] = [0, true, 0, 0];
  const draw = () => patch(list, changes.length > 0 && render(changes));

  /** @param {string} [after] */
  async function load(after) {
    const own = ++loads;
    const kept = after ? changes : [];
    isFirstPage = !after;
    try {
      const page = await read({ after, by: toKey(encode(filter.value)) || undefined }, kept);
      if (own !== loads) return;
      changes = [...kept, ...page.changes];
      unknownWriters = (after ? unknownWriters : 0) + page.unknownWriters;
      draw();
      patch(end, page.next ?
        button('Look further back', () => load(page.next), { class: 'small' }) :
        h('small', {}, changes.length > 0 ? 'That is all' : 'There are none',
          page.oldest > 0 &&
            [' after revision ', revisionText(page.oldest), ', where the history begins'],
          '.', unknownWriters > 0 &&
            ` The writer of ${plural(unknownWriters, 'other change')} is unknown.`));
    } catch (error) {
      if (own === loads) fill(end, failure(error));
    }
  }

  // A new change must not take away the older pages that somebody is reading.
  return { element, draw, refresh: () => element.open && isFirstPage && load() };
}

/**
 * @param {Key} key @param {PastEntry} earlier
 * @param {Entry | null} present what the key must still have
 */
function restore(key, earlier, present) {
  const revision = present ? present.revision : 0;
  let { lease } = earlier;
  return ask({
    title: 'Restore this value?', confirm: 'Restore',
    body: [h('p', {}, keyText(key), ' gets its value of revision ', revisionText(earlier.revision),
      ` (${size(earlier.value.length)}), and ${lease ? 'the lease that it had' : 'no expiry'}.`),
    Boolean(lease || (present && present.lease)) && notice('warn',
      'Clients such as Patroni use a key on a lease as a lock. Restore it only if it is none.')],
    async action() {
      if (earlier.mayBeLock) throw new Error('Not restored: that could hand a lock to somebody.');
      const isDone = await store.put(key, revision, earlier.value, { lease }).catch(error => {
        if (codeOf(error) !== 'lease_not_found') throw error;
        lease = undefined;
        throw new Error('Not restored: its lease has ended. If you restore it all the same, ' +
          'the key never expires.');
      });
      if (!isDone)
        throw new Error('Not restored: the key has changed meanwhile. Look at it again.');
      toast('Restored ', keyText(key), '.');
    },
  });
}

/** @param {Uint8Array} present @param {Uint8Array} earlier */
function diffView(present, earlier) {
  if (firstDifference(present, earlier) < 0) return notice('info', 'It equals the present value.');
  const { lines, isPartial } = diff(present, earlier);
  return h('div', { class: 'value' },
    h('pre', { id: 'diff', tabindex: 0, role: 'region', 'aria-label': 'Differences', dir: 'ltr' },
      lines.slice(0, DIFF_LINES_MAX).map(({ sign, text }) =>
        h(sign === '-' ? 'del' : sign === '+' ? 'ins' : 'span', { 'data-sign': sign }, text))),
    h('small', {}, 'A restore removes the lines with -, and adds those with +.',
      (isPartial || lines.length > DIFF_LINES_MAX) && ' Only the first differences are shown.'));
}

/** @param {Key} key @param {boolean} isOpen */
export function earlierValues(key, isOpen) {
  const [head, differences, whole] = [h('div'), h('div'), h('div')];
  const viewer = valueViewer('earlier-value', 'Earlier value');
  /** @type {Entry | null} */
  let present = null;
  /** @type {PastEntry | null} */
  let earlier = null;
  let chosen = 0;

  function compare() {
    const [entry, shown] = [earlier, present];
    patch(head, entry && h('div', { class: 'heading' },
      h('h3', {}, 'The value of revision ', revisionText(entry.revision)),
      may('write', key) &&
        button('Restore…', () => restore(key, entry, shown), { id: 'restore-value' })));
    patch(differences, entry && present && diffView(present.value, entry.value));
    whole.hidden = !entry;
  }

  /** @param {PastChange} change that has replaced the value */
  async function choose(change) {
    chosen = change.revision;
    section.draw();
    const found = await store.replacedBy(change).catch(failure);
    if (chosen !== change.revision) return;
    earlier = found instanceof Element ? null : found;
    compare();
    if (found instanceof Element) fill(head, found);
    else viewer.show(found.value);
  }

  /** @param {PastQuery} query */
  async function read(query) {
    const page = await store.changes({ ...query, key, limit: VALUES_PAGE });
    const changes = page.changes.filter(change => change.previous > 0);
    if (chosen === 0 && changes.length > 0) choose(changes[0]);
    return { ...page, changes };
  }

  /** @type {Column<PastChange>[]} */
  const columns = [
    ['Revision', change => revisionText(change.previous), 'title'],
    ['Until', change => [change.type === 'put' ? 'replaced ' : 'deleted ', ...when(change)],
      'full'],
    ['Replaced by', who, 'full'],
    ['', change => button('Show', () => choose(change),
      { class: 'small', 'aria-pressed': String(change.revision === chosen) }), 'buttons'],
  ];
  const section = pagedSection('history', 'Earlier values', read, changes =>
    table('versions', 'Earlier values', changes, change => String(change.revision), columns),
  h('div', { class: 'stack' }, head, differences, whole));

  whole.append(viewer.element);
  compare();
  section.element.open = isOpen;
  return {
    element: section.element,
    /** @param {Entry | null} entry */
    setPresent(entry) {
      present = entry;
      if (earlier) compare();
      section.refresh();
    },
  };
}

/** @param {Key} prefix */
function deletedKeys(prefix) {
  const problem = h('div');
  const restored = new Set();

  /** @param {PastQuery} query @param {PastChange[]} shown */
  async function read(query, shown) {
    const page = await store.changes({ ...query, prefix, deleted: 1, limit: FOLDER_PAGE });
    const seen = new Set(shown.map(change => change.key));
    const newest = page.changes.filter(change => !seen.has(change.key) && seen.add(change.key));
    const isBack = await Promise.all(newest.map(change => store.exists(change.key)));
    return { ...page, changes: newest.filter((_, i) => !isBack[i]) };
  }

  /** @param {PastChange} change */
  async function bringBack(change) {
    fill(problem);
    try {
      if (await restore(change.key, await store.replacedBy(change), null)) restored.add(change);
      section.draw();
    } catch (error) {
      fill(problem, failure(error));
    }
  }

  /** @type {Column<PastChange>[]} */
  const columns = [
    ['Key', linkTo, 'title plain'],
    ['Deleted', when, 'full nowrap'],
    ['By', who, 'full'],
    ['', change => restored.has(change) ? 'Restored' :
      may('read', change.key) && may('write', change.key) &&
        button('Restore…', () => bringBack(change), { class: 'small' }), 'buttons nowrap'],
  ];
  const section = pagedSection('deleted', 'Deleted keys', read, changes =>
    table('deleted-keys', 'Deleted keys', changes, change => btoa(change.key), columns), problem);
  return section.element;
}

/** @param {Key} prefix */
function allChanges(prefix) {
  /** @type {Column<PastChange>[]} */
  const columns = [
    ['Key', linkTo, 'title plain'],
    ['Change', change => [change.type === 'put' ? 'written ' : 'deleted ', ...when(change)],
      'full'],
    ['By', who, 'full'],
  ];
  return pagedSection('changed', 'Changes',
    query => store.changes({ ...query, prefix, limit: FOLDER_PAGE }),
    changes => table('changed-keys', 'Changes', changes,
      change => `${change.revision} ${btoa(change.key)}`, columns)).element;
}

/** @param {Key} prefix */
export const folderHistory = prefix =>
  h('div', { class: 'stack' }, deletedKeys(prefix), allChanges(prefix));

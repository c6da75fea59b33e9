// The earlier values of a key, and the deleted keys of a folder.
import { codeOf } from '../../lib/api.js';
import { firstDifference } from '../../lib/bytes.js';
import { ask, toast } from '../../lib/dialog.js';
import { diff } from '../../lib/diff.js';
import { button, failure, fill, h, keyText, notice, patch, table } from '../../lib/dom.js';
import { date, exact, size } from '../../lib/format.js';
import { may } from '../../lib/session.js';
import * as store from '../../lib/store.js';
import { historyLink } from './links.js';
import { valueViewer } from './value.js';

const VALUES_PAGE = 20;
const DELETES_PAGE = 100;
const DIFF_LINES_MAX = 2000;

/** @param {PastChange} change */
const when = ({ time, late, revision }) =>
  time ? `${late ? 'before ' : ''}${date(time)}` : `at revision ${exact(revision)}`;

/**
 * A section that reads its changes a page at a time, and only while it is open.
 * @param {string} id @param {string} title
 * @param {(after: string | undefined, shown: PastChange[]) => Promise<PastPage>} read
 * @param {(changes: PastChange[]) => Child} render
 * @param {Child} [below]
 */
function pagedSection(id, title, read, render, below) {
  const [list, end] = [h('div', { class: 'changes' }), h('div', { role: 'status' })];
  const element = h('details', { id, ontoggle: () => element.open && load() },
    h('summary', {}, title), h('div', { class: 'stack' }, list, end, below));
  /** @type {PastChange[]} */
  let changes = [];
  let [loads, isFirstPage] = [0, true];
  const draw = () => patch(list, changes.length > 0 && render(changes));

  /** @param {string} [after] */
  async function load(after) {
    const own = ++loads;
    const kept = after ? changes : [];
    isFirstPage = !after;
    try {
      const page = await read(after, kept);
      if (own !== loads) return;
      changes = [...kept, ...page.changes];
      draw();
      patch(end, page.next ?
        button('Look further back', () => load(page.next), { class: 'small' }) :
        h('small', {}, changes.length > 0 ? 'That is all' : 'There are none',
          page.oldest > 0 && ` after revision ${exact(page.oldest)}, where the history begins`,
          '.'));
    } catch (error) {
      if (own === loads) fill(end, failure(error));
    }
  }

  // A new change must not take away the older pages that somebody is reading.
  return { element, draw, refresh: () => element.open && isFirstPage && load() };
}

/**
 * @param {Key} key @param {Entry} earlier
 * @param {number} revision that the key must still have; 0 if it must be absent
 */
function restore(key, earlier, revision) {
  let { lease } = earlier;
  return ask({
    title: 'Restore this value?', confirm: 'Restore',
    body: [h('p', {}, keyText(key), ` gets its value of revision ${exact(earlier.revision)} `,
      `(${size(earlier.value.length)}), and ${lease ? 'the lease that it had' : 'no expiry'}.`)],
    async action() {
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
  /** @type {Entry | null} */
  let earlier = null;
  let chosen = 0;

  function compare() {
    const [entry, revision] = [earlier, present ? present.revision : 0];
    patch(head, entry && h('div', { class: 'heading' },
      h('h3', {}, `The value of revision ${exact(entry.revision)}`),
      may('write', key) &&
        button('Restore…', () => restore(key, entry, revision), { id: 'restore-value' })));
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

  /** @param {string | undefined} after */
  async function read(after) {
    const page = await store.changes({ key, after, limit: VALUES_PAGE });
    const changes = page.changes.filter(change => change.previous > 0);
    if (chosen === 0 && changes.length > 0) choose(changes[0]);
    return { ...page, changes };
  }

  /** @type {Column<PastChange>[]} */
  const columns = [
    ['Revision', change => exact(change.previous), 'title'],
    ['Until', change => `${change.type === 'put' ? 'replaced' : 'deleted'} ${when(change)}`,
      'full'],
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
export function deletedKeys(prefix) {
  const problem = h('div');
  const restored = new Set();

  /** @param {string | undefined} after @param {PastChange[]} shown */
  async function read(after, shown) {
    const page = await store.changes({ prefix, after, deleted: 1, limit: DELETES_PAGE });
    const seen = new Set(shown.map(change => change.key));
    const newest = page.changes.filter(change => !seen.has(change.key) && seen.add(change.key));
    const isBack = await Promise.all(newest.map(change => store.exists(change.key)));
    return { ...page, changes: newest.filter((_, i) => !isBack[i]) };
  }

  /** @param {PastChange} change */
  async function bringBack(change) {
    fill(problem);
    try {
      if (await restore(change.key, await store.replacedBy(change), 0)) restored.add(change);
      section.draw();
    } catch (error) {
      fill(problem, failure(error));
    }
  }

  /** @type {Column<PastChange>[]} */
  const columns = [
    ['Key', ({ key }) => h('a', { href: historyLink(key) }, keyText(key)), 'title plain'],
    ['Deleted', when, 'full nowrap'],
    ['', change => restored.has(change) ? 'Restored' :
      may('read', change.key) && may('write', change.key) &&
        button('Restore…', () => bringBack(change), { class: 'small' }), 'buttons nowrap'],
  ];
  const section = pagedSection('deleted', 'Deleted keys', read, changes =>
    table('deleted-keys', 'Deleted keys', changes, change => btoa(change.key), columns), problem);
  return section.element;
}

// Leases with their keys, and locks with their holders and waiters.
import * as api from '../lib/api.js';
import { bytesOf, escapeBytes, escapeKey, keyOf } from '../lib/bytes.js';
import { ask } from '../lib/dialog.js';
import {
  badge, button, empty, facts, failure, fill, h, heading, keyText, markEscapes, notice, patch,
  revisionText, rowActions,
} from '../lib/dom.js';
import { NONE, duration, exact, plural } from '../lib/format.js';
import { PAGE_ROWS, liveList, pageOf } from '../lib/list.js';
import { isAdmin, may, mayAll, mayUseLeases, scopes } from '../lib/session.js';
import { keyLink, leaseLink } from './keys/links.js';

const ID_DIGITS = 16;
const SUMMARY_MS = 20000;
const VALUE_SHOWN = 60;

/** @param {number} ms */
const period = ms => ms < 1000 ? `${ms} ms` : duration(ms / 1000);

/** @param {Key} key @param {Key} [text] */
const linkTo = (key, text = key) => h('a', { href: keyLink(key) }, keyText(text));

/** @param {{owner?: string}} lease */
function ownerOf({ owner }) {
  if (!owner) return NONE;
  const isUser = owner.startsWith('user:');
  const name = owner.replace(/^user:/, '');
  return h('span', {}, h('bdi', {}, name), h('small', {}, isUser ? ' user' : ' token'));
}

/** @param {string} id @returns {Promise<(Lease & {keys: string[]}) | null>} null if it has ended */
const readLease = id => api.json(`leases/${id}`)
  .catch(error => api.codeOf(error) === 'lease_not_found' ? null : Promise.reject(error));

/** @param {Lease & {keys: string[]}} lease @returns {LeaseSummary} */
const summaryOf = ({ owner, keys }) => ({ owner, count: keys.length, first: keyOf(keys[0] || '') });

/** @param {LeaseSummary} summary @param {(key: Key) => Child} show */
const keysOf = ({ count, first }, show) => count === 0 ? h('small', {}, 'none') :
  [show(first), count > 1 && h('small', {}, ` and ${exact(count - 1)} more`)];

/** A lease comes with up to 10,000 keys, so a list reads them in turn, and not at each refresh. */
function leaseSummaries() {
  /** @type {Map<string, {time: number, summary: LeaseSummary | null}>} */
  const known = new Map();
  let calls = 0;
  return async (/** @type {(string | undefined)[]} */ ids) => {
    const own = ++calls;
    for (const [id, { time }] of known) if (Date.now() - time > SUMMARY_MS) known.delete(id);
    for (const id of ids) {
      if (!id || known.has(id) || own !== calls) continue;
      const lease = await readLease(id)
        .catch(error => error.status === 403 ? null : Promise.reject(error));
      known.set(id, { time: Date.now(), summary: lease && summaryOf(lease) });
    }
    return ids.map(id => (known.get(id || '') || { summary: null }).summary);
  };
}

/** @param {string} id */
async function revoke(id) {
  // The keys in the list can be old.
  const present = await readLease(id).then(lease => h('p', {},
    lease ? 'Its keys: ' : 'It has ended.', lease && keysOf(summaryOf(lease), keyText)), failure);
  if (document.querySelector('dialog, #view[hidden]')) return;
  ask({
    title: `Revoke the lease ${id}?`, confirm: 'Revoke', isDangerous: true,
    done: 'The lease has been revoked.',
    body: [h('p', {}, 'All its keys are deleted and its locks released. Its client finds out at ',
      'its next renewal.'), present],
    action: () => api.json(`leases/${id}`, { method: 'DELETE' }),
  });
}

/** @param {ListQuery} query the first digits of an ID @returns {Promise<ListPage<Lease>>} */
async function listLeases({ search, after }) {
  const digits = search.trim().toLowerCase();
  if (!/^[0-9a-f]{0,16}$/.test(digits)) return { rows: [] };
  const before = BigInt(`0x${digits.padEnd(ID_DIGITS, '0')}`) - 1n;
  /** @type {{leases: Lease[], next?: string}} */
  const page = await api.json('leases', { query: { limit: PAGE_ROWS,
    after: after || (before > 0n ? before.toString(16).padStart(ID_DIGITS, '0') : undefined) } });
  const rows = page.leases.filter(({ id }) => id.startsWith(digits));
  return { rows, next: rows.length === page.leases.length ? page.next : undefined };
}

/** @param {AbortSignal} signal */
function allLeases(signal) {
  const summarize = leaseSummaries();
  return [heading('Leases', `A lease that is not renewed ends, and its keys are deleted.${
    isAdmin() ? '' : ' These are the ones that you may use.'}`), liveList(signal, {
    id: 'leases', label: 'Leases', search: 'Beginning of an ID',
    whenEmpty: 'Each key with a TTL and each lock has one.',
    async load(/** @type {ListQuery} */ query) {
      const { rows, next } = await listLeases(query);
      const summaries = await summarize(rows.map(lease => lease.id));
      return { rows: rows.map((lease, i) => ({ ...lease, summary: summaries[i] })), next };
    },
    idOf: lease => lease.id,
    columns: [
      ['Lease', lease => leaseLink(lease.id), 'title nowrap'],
      ['Keys', ({ summary }) => summary ? keysOf(summary, linkTo) : NONE, 'full'],
      ['Owner', ownerOf, 'wide'],
      ['TTL', lease => period(lease.ttl_ms), 'number'],
      ['Ends in', lease => period(lease.remaining_ms), 'number'],
      ['Actions', ({ id }) => rowActions(id, { Revoke: () => revoke(id) }), 'buttons'],
    ],
  })];
}

/** @param {string} id @param {AbortSignal} signal */
function oneLease(id, signal) {
  const summary = h('section', { id: 'lease', class: 'card padded ages' });
  let hasEnded = false;
  const list = liveList(signal, {
    id: 'lease-keys', label: 'Keys', search: 'Find a key',
    whenEmpty: 'None that you may see is attached to this lease.',
    async load(/** @type {ListQuery} */ query) {
      const lease = hasEnded ? null : await readLease(id);
      list.hidden = hasEnded = !lease;
      patch(summary, !lease ? empty('No such lease', 'It has expired or has been revoked.') :
        h('div', { class: 'toolbar' }, facts([
          ['Owner', ownerOf(lease)], ['TTL', period(lease.ttl_ms)],
          ['Ends in', period(lease.remaining_ms)], ['Keys', exact(lease.keys.length)],
        ]), button('Revoke', () => revoke(id), { class: 'danger' })));
      return pageOf(lease ? lease.keys.map(keyOf).sort() : [], query, key => [key]);
    },
    idOf: key => key,
    columns: [['Key', key => linkTo(key), 'title plain']],
  });
  return [h('p', {}, h('a', { href: '#/leases' }, '← Leases')), h('h1', {}, `Lease ${id}`),
    summary, list];
}

/** @param {AbortSignal} signal @returns {View} */
export function leases(signal) {
  const element = h('div', { class: 'stack' });
  let shown = new AbortController();
  signal.addEventListener('abort', () => shown.abort());
  return { element, go(id) {
    shown.abort();
    shown = new AbortController();
    fill(element, /^[0-9a-f]{16}$/.test(id) ? oneLease(id, shown.signal) : allLeases(shown.signal));
  } };
}

/** @param {Contender} contender whose value usually names its host */
function valueOf(contender) {
  const value = bytesOf(contender, 'value');
  return value && h('code', {}, h('bdi', {}, markEscapes(escapeBytes(value.slice(0, VALUE_SHOWN)))),
    value.length > VALUE_SHOWN && '…');
}

/** @param {HeldLock} lock */
const showWaiters = ({ name, waiters, waiter_count: count }) => ask({
  title: `${plural(count, 'waiter')}, in order`, confirm: 'Close', cancel: null,
  body: [keyText(name), h('ol', { id: 'waiters', tabindex: 0, 'aria-label': 'Waiters' },
    waiters.map(waiter => h('li', {}, valueOf(waiter),
      ' since revision ', revisionText(waiter.revision),
      waiter.lease && h('small', {}, ` lease ${waiter.lease}`)))),
  count > waiters.length && h('small', {}, `These are the first ${waiters.length}.`)],
});

/** @param {HeldLock} lock */
const release = ({ name, holder }) => ask({
  title: 'Release this lock?', confirm: 'Release', isDangerous: true,
  done: 'The lock has been released.',
  body: [keyText(name), h('p', {}, 'The key ', keyText(keyOf(holder)), ' is deleted, and the ',
    'first waiter gets the lock. The holder is not told, and may go on with its work.'),
  !holder.lease && notice('warn', 'That key has no lease, so it may be ordinary data.')],
  async action() {
    const key = { key_b64: btoa(keyOf(holder)) };
    const body = { if: [{ ...key, created: holder.revision }], then: [{ delete: key }] };
    if (!(await api.json('txn', { method: 'POST', body })).succeeded)
      throw new Error('Not released: that holder no longer has the lock.');
  },
});

/** @param {Key} prefix */
const maySeeLocks = prefix => mayAll('list', prefix) && mayAll('read', prefix);

const lockScopes = () => [...new Set([...scopes('list'), ...scopes('read')])].filter(maySeeLocks);

/** @param {ListQuery} query @returns {Promise<ListPage<HeldLock>>} */
async function listLocks({ search, after }) {
  if (!maySeeLocks(search)) {
    const allowed = lockScopes().map(escapeKey).join(', ');
    throw new Error(`Type a prefix that you may list and read${allowed && `: ${allowed}`}.`);
  }
  const page = await api.json('locks',
    { query: { prefix: search, limit: PAGE_ROWS, after_b64: after } });
  return { next: btoa(bytesOf(page, 'next')) || undefined,
    rows: page.locks.map((/** @type {any} */ lock) => ({ ...lock, name: bytesOf(lock, 'name') })) };
}

/** @param {AbortSignal} signal @returns {View} */
export function locks(signal) {
  const summarize = leaseSummaries();
  const list = liveList(signal, {
    id: 'locks', label: 'Locks', search: 'Prefix', searched: escapeKey(lockScopes()[0] || ''),
    whenEmpty: 'A lock shows here while somebody holds it.',
    async load(/** @type {ListQuery} */ query) {
      const { rows, next } = await listLocks(query);
      const summaries = mayUseLeases() ? await summarize(rows.map(lock => lock.holder.lease)) : [];
      return { rows: rows.map((lock, i) => ({ ...lock, summary: summaries[i] })), next };
    },
    idOf: lock => `${lock.kind} ${lock.name}`,
    columns: [
      ['Lock', ({ name, kind, holder }) =>
        [linkTo(keyOf(holder), name), ' ', kind === 'etcd' && badge('etcd', '')], 'title'],
      ['Holder', lock => valueOf(lock.holder) || NONE, 'full'],
      ['Owner', lock => ownerOf(lock.summary || {}), 'wide'],
      ['Lease', ({ holder }) => holder.lease ? leaseLink(holder.lease) : NONE, 'nowrap wide'],
      ['Fencing token', lock => String(lock.holder.revision), 'number wide'],
      ['Waiters', lock => lock.waiter_count === 0 ? NONE : button(
        `${exact(lock.waiter_count)} waiting`, () => showWaiters(lock), { class: 'small' }),
      'after-number wide'],
      ['Actions', lock => rowActions(escapeKey(lock.name),
        { Release: may('write', keyOf(lock.holder)) && (() => release(lock)) }), 'buttons'],
    ],
  });
  return { element: h('div', { class: 'stack' }, heading('Locks',
    'Locks and elections of both APIs.'),
  list) };
}

// Reads and writes keys. Single keys go through /txn, because a URL cannot name every key.
import * as api from './api.js';
import { bytesOf, encode, keyOf, toBytes, toKey } from './bytes.js';
import { consistency } from './monitor.js';

const EMPTY_PAGES_MAX = 20;
const EXPIRY_TIMEOUT_MS = 5000;
const KEY_BYTES_MAX = 4096;
const PAGE_KEYS_MAX = 1000;
// Every cluster takes so many operations in a transaction.
const TXN_OPS_MAX = 128;

/** @param {any} item @returns {Entry} */
function entryOf(item) {
  const value = item.value === undefined ? toBytes(atob(item.value_b64)) : encode(item.value);
  return { value, revision: item.revision, lease: item.lease };
}

/**
 * Lists one page of a folder, in byte order. The node ends a page after about 1 MiB.
 * @param {Key} prefix @param {Key | undefined} after @param {number} limit
 * @param {boolean} [withValues] which needs the right to read
 * @returns {Promise<{items: Item[], next: Key | undefined}>}
 */
export async function list(prefix, after, limit, withValues = false) {
  const page = await api.json('kv/', { query: {
    prefix, limit, separator: '/', keys: withValues ? undefined : 1,
    after_b64: after && btoa(after), consistency: consistency(),
  } });
  /** @type {(found: any[], isFolder: boolean) => Item[]} */
  const itemsOf = (found, isFolder) => found.map(item => ({ key: keyOf(item), isFolder,
    value: withValues && !isFolder ? entryOf(item).value : undefined }));
  return {
    items: [...itemsOf(page.prefixes, true), ...itemsOf(withValues ? page.items : page.keys, false)]
      .sort((a, b) => a.key < b.key ? -1 : 1),
    next: bytesOf(page, 'next') || undefined,
  };
}

/**
 * Searches on in the first prefix. A page may be empty without being the last.
 * @param {KeySearch} search @param {number} limit @param {AbortSignal} signal
 * @returns {Promise<{keys: Key[], next: Key | undefined}>}
 */
export async function find({ prefixes: [prefix], text, after }, limit, signal) {
  const page = await api.json('kv/', { signal, query: {
    prefix, contains: text, limit, keys: 1, after_b64: after && btoa(after),
    consistency: consistency(),
  } });
  return { keys: page.keys.map(keyOf), next: bytesOf(page, 'next') || undefined };
}

/** @param {Key} key */
export async function get(key) {
  const answer = await api.json('txn', {
    method: 'POST', isRead: true, query: { consistency: consistency() },
    body: { then: [{ get: { key_b64: btoa(key) } }] },
  });
  const [item] = answer.results[0].items;
  return item ? entryOf(item) : null;
}

/**
 * @param {Key} key
 * @returns {Promise<number | null>} its milliseconds; null if it has no lease, or no URL names it
 */
export async function expiresIn(key) {
  if (/[^ -~\x80-\xff]|^\.\.?$/.test(key)) return null;
  const control = new AbortController();
  const timer = setTimeout(() => control.abort(), EXPIRY_TIMEOUT_MS);
  const { headers } = await api.open(`kv/${api.pathOf(key)}`,
    { method: 'HEAD', isRead: true, signal: control.signal }).finally(() => clearTimeout(timer));
  const left = headers.get('Dkv-Expires-In');
  return left === null ? null : Number(left);
}

/**
 * @param {Key} key @param {number} revision that the key must have; 0 if it must be absent
 * @param {object} operation
 * @returns {Promise<boolean>} false if the key has another revision
 */
async function change(key, revision, operation) {
  const body = { if: [{ key_b64: btoa(key), revision }], then: [operation] };
  return (await api.json('txn', { method: 'POST', body })).succeeded;
}

/**
 * @param {Key} key @param {number} revision @param {Uint8Array} value
 * @param {{ttl?: string, lease?: string}} expiry
 */
export const put = (key, revision, value, expiry) =>
  change(key, revision, { put: { key_b64: btoa(key), value_b64: btoa(toKey(value)), ...expiry } });

/** @param {Key} key @param {number} revision */
export const remove = (key, revision) => change(key, revision, { delete: { key_b64: btoa(key) } });

/** @param {Key} prefix @returns {Promise<number>} */
export const count = async prefix =>
  (await api.json('kv/', { query: { prefix, count: 1, consistency: consistency() } })).count;

/**
 * Whether a delete could be undone. The answer is empty if the node does not say.
 * @param {Key} prefix @returns {Promise<{ undoable?: boolean, leased?: number }>}
 */
export const checkUndo = prefix =>
  api.json('kv/', { query: { prefix, count: 1, undo: 1 }, timeoutMs: 600000 }).catch(() => ({}));

/** @param {Key} prefix @returns {Promise<Key[]>} all keys that begin with it */
export async function keysBelow(prefix) {
  const keys = [];
  let after;
  do {
    /** @type {any} */
    const page = await api.json('kv/', { query: {
      prefix, limit: PAGE_KEYS_MAX, keys: 1, after_b64: after && btoa(after),
      consistency: consistency(),
    } });
    keys.push(...page.keys.map(keyOf));
    after = bytesOf(page, 'next');
  } while (after);
  return keys;
}

/**
 * Gives a range of one key, whose delete leaves a held lock.
 * @param {Key} key
 */
const rangeOf = key => key.length < KEY_BYTES_MAX ?
  { from_b64: btoa(key), to_b64: btoa(`${key}\0`) } : { prefix_b64: btoa(key) };

/** @param {Key[]} keys @param {boolean} endsLocks @param {Removed} total which it adds to */
async function removeBatch(keys, endsLocks, total) {
  const then = keys.map(key => ({ delete: endsLocks ? { key_b64: btoa(key) } : rangeOf(key) }));
  try {
    const { results } = await api.json('txn', { method: 'POST', body: { then } });
    for (const result of results || [{ deleted: keys.length }]) {
      total.deleted += result.deleted;
      total.locksLeft += result.locks_left || 0;
    }
  } catch (error) {
    if (api.codeOf(error) !== 'too_many_changes' || keys.length === 1) throw error;
    const half = keys.length >> 1;
    await removeBatch(keys.slice(0, half), endsLocks, total);
    await removeBatch(keys.slice(half), endsLocks, total);
  }
}

/**
 * Deletes key by key, because a delete by prefix would include keys that nobody has counted.
 * @param {Key[]} keys @param {boolean} endsLocks @returns {Promise<Removed>}
 */
export async function removeKeys(keys, endsLocks) {
  const total = { deleted: 0, locksLeft: 0 };
  for (let at = 0; at < keys.length; at += TXN_OPS_MAX) {
    await removeBatch(keys.slice(at, at + TXN_OPS_MAX), endsLocks, total).catch(error => {
      if (total.deleted > 0)
        error.message += ` At least ${total.deleted} of the keys are deleted already.`;
      throw error;
    });
  }
  return total;
}

/** @param {Key} key which needs only the right to list */
export async function exists(key) {
  const { keys } = await api.json('kv/',
    { query: { prefix: key, limit: 1, keys: 1, consistency: consistency() } });
  return keys.length > 0 && keyOf(keys[0]) === key;
}

/** @param {ApiOptions['query']} query */
const history = query =>
  api.json('history/', { query: { ...query, previous: 1, consistency: consistency() } });

/**
 * Reads changes without their values, the newest first.
 * @param {ApiOptions['query']} query @returns {Promise<PastPage>}
 */
export async function changes(query) {
  let [page, unknownWriters, reads] = [/** @type {any} */ (null), 0, 0];
  do {
    page = await history({ ...query, keys: 1, ...page && { after: page.next } });
    unknownWriters += page.unknown_writers || 0;
  } while (page.changes.length === 0 && page.next && ++reads < EMPTY_PAGES_MAX);
  return {
    changes: page.changes.map((/** @type {any} */ item) =>
      ({ ...item, key: keyOf(item), previous: item.previous ? item.previous.revision : 0 })),
    next: page.next,
    oldest: page.oldest_revision,
    unknownWriters,
  };
}

/** @param {Key} key @param {number} revision */
async function changeAt(key, revision) {
  const [item] = (await history({ key, revision, since: revision - 1 })).changes;
  if (!item) throw new Error('The history no longer has this value.');
  return item;
}

/** @param {{lease?: string, lock?: boolean}} record of the history */
const mayBeLock = ({ lease, lock }) => Boolean(lease) && lock !== false;

/** @param {PastChange} change @returns {Promise<PastEntry>} what its key had before */
export async function replacedBy({ key, revision }) {
  const { previous } = await changeAt(key, revision);
  return { ...entryOf(previous), mayBeLock: mayBeLock(previous) };
}

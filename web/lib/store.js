// Reads and writes keys. Single keys go through /txn, because a URL cannot name every key.
import * as api from './api.js';
import { encode, keyOfText, toBytes, toKey } from './bytes.js';
import { isLeaderless } from './monitor.js';

/** @param {string | {key?: string, key_b64?: string}} item @returns {Key} */
export function keyOf(item) {
  if (typeof item === 'string') return keyOfText(item);
  return item.key === undefined ? atob(item.key_b64 || '') : keyOfText(item.key);
}

/** Without a leader, what this node has is better than nothing. The banner says so. */
const consistency = () => isLeaderless() ? 'stale' : undefined;

/** @param {any} result of a `get` @returns {Entry | null} */
function entryOf({ items: [item] }) {
  if (!item) return null;
  const value = item.value === undefined ? toBytes(atob(item.value_b64)) : encode(item.value);
  return { value, revision: item.revision, lease: item.lease };
}

/**
 * Lists one page of a folder, in byte order.
 * @param {Key} prefix @param {Key | undefined} after @param {number} limit
 * @returns {Promise<{items: Item[], next: Key | undefined}>}
 */
export async function list(prefix, after, limit) {
  const page = await api.json('kv/', { query: {
    prefix, limit, separator: '/', keys: 1, after_b64: after && btoa(after),
    consistency: consistency(),
  } });
  /** @type {(found: any[], isFolder: boolean) => Item[]} */
  const itemsOf = (found, isFolder) => found.map(item => ({ key: keyOf(item), isFolder }));
  return {
    items: [...itemsOf(page.prefixes, true), ...itemsOf(page.keys, false)]
      .sort((a, b) => a.key < b.key ? -1 : 1),
    next: page.next_b64 ? atob(page.next_b64) : page.next && keyOfText(page.next),
  };
}

/** @param {Key} key */
export async function get(key) {
  const answer = await api.json('txn', {
    method: 'POST', isRead: true, query: { consistency: consistency() },
    body: { then: [{ get: { key_b64: btoa(key) } }] },
  });
  return entryOf(answer.results[0]);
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

/** @param {Key} prefix @returns {Promise<number>} how many keys were deleted */
export const removePrefix = async prefix =>
  (await api.json('kv/', { method: 'DELETE', query: { prefix }, timeoutMs: 600000 })).deleted;

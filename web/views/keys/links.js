// The fragments that name a key, a prefix or a lease.
import { percentEncode } from '../../lib/bytes.js';
import { h } from '../../lib/dom.js';
import { mayUseLeases } from '../../lib/session.js';

/** @param {Key} key */
export const keyLink = key => `#/keys/${percentEncode(key)}${key.endsWith('/') ? '?key' : ''}`;

/** @param {Key} prefix */
export const folderLink = prefix =>
  `#/keys/${percentEncode(prefix)}${prefix === '' || prefix.endsWith('/') ? '' : '?prefix'}`;

/** @param {Key} start of the name */
export const newKeyLink = start => `#/keys/${percentEncode(start)}?new`;

/** @param {Key} key */
export const historyLink = key => `#/keys/${percentEncode(key)}?history`;

/** @param {string} id */
export const leaseLink = id =>
  h('code', {}, mayUseLeases() ? h('a', { href: `#/leases/${id}` }, id) : id);

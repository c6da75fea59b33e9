// The fragments that name a key or a prefix.
import { percentEncode } from '../../lib/bytes.js';

/** @param {Key} key */
export const keyLink = key => `#/keys/${percentEncode(key)}${key.endsWith('/') ? '?key' : ''}`;

/** @param {Key} prefix */
export const folderLink = prefix =>
  `#/keys/${percentEncode(prefix)}${prefix === '' || prefix.endsWith('/') ? '' : '?prefix'}`;

/** @param {Key} start of the name */
export const newKeyLink = start => `#/keys/${percentEncode(start)}?new`;

/** @param {Key} key */
export const historyLink = key => `#/keys/${percentEncode(key)}?history`;

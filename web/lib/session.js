// Who is signed in, and what the token may do. The node enforces this; the page only hides what
// would be refused.
import * as api from './api.js';
import { keyOfText } from './bytes.js';

export const session = {
  isOpen: false,
  /** False with access.mode = off. */
  needsToken: false,
  /** @type {string | null} */
  name: null,
  /** @type {string | null} */
  expires: null,
  /** @type {KeyRule[]} */
  rules: [],
};

/** @param {Rule} rule */
export const ruleText = rule => typeof rule === 'string' ? rule : rule.literal;

/** Asks the node about the stored token. */
export async function identify() {
  const self = await api.json('access/self', { timeoutMs: 8000 });
  session.needsToken = self.access !== 'off';
  session.name = self.name;
  session.expires = self.expires;
  session.isOpen = !session.needsToken || self.name !== null;
  session.rules = /** @type {Rule[]} */ (self.rules).map(rule => {
    const [effect, right, ...words] = ruleText(rule).split(' ');
    const prefix = words.join(' ');
    return { allows: effect === 'allow', right, prefix: prefix === '*' ? '' : keyOfText(prefix) };
  });
}

/** @param {Right} right @param {boolean} allows @returns {Key[]} */
const prefixes = (right, allows) => session.rules
  .filter(rule => rule.right === right && rule.allows === allows).map(rule => rule.prefix);

/** @param {Right} right @param {Key} key */
export const may = (right, key) => !session.needsToken ||
  (prefixes(right, true).some(prefix => key.startsWith(prefix)) &&
   !prefixes(right, false).some(prefix => key.startsWith(prefix)));

/** @param {Right} right @param {Key} prefix @returns {Key | undefined} one that overlaps it */
export const deniedPrefix = (right, prefix) =>
  prefixes(right, false).find(denied => denied.startsWith(prefix) || prefix.startsWith(denied));

/** @param {Right} right @param {Key} prefix */
export const mayAll = (right, prefix) => !session.needsToken ||
  (may(right, prefix) && deniedPrefix(right, prefix) === undefined);

/** @param {Right} right @returns {Key[]} the widest prefixes on which the token has the right */
export function scopes(right) {
  if (!session.needsToken) return [''];
  const all = [...new Set(prefixes(right, true))].filter(prefix => may(right, prefix)).sort();
  return all.filter(prefix => !all.some(other => other !== prefix && prefix.startsWith(other)));
}

export const isAdmin = () => mayAll('admin', '');

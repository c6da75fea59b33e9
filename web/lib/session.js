// Who is signed in, and what the token may do. The node enforces this; the page only hides what
// would be refused.
import * as api from './api.js';
import { bytesOf, keyOf, keyOfText } from './bytes.js';

export const session = {
  isOpen: false,
  /** False with access.mode = off. */
  needsToken: true,
  /** @type {string | null} */
  name: null,
  isUser: false,
  /** @type {string | null} */
  expires: null,
  /** @type {KeyRule[]} */
  rules: [],
  /** @type {Permission[]} a user's permissions on keys and ranges, which no rule can express */
  ranges: [],
};

/** @param {Rule} rule */
export const ruleText = rule => typeof rule === 'string' ? rule : rule.literal;

/** @param {string[]} roles @returns {Promise<Permission[]>} */
async function rangesOf(roles) {
  if (roles.includes('root')) return [];
  const answers = await Promise.all(roles.map(role => api.json(
    api.pathOf('access', 'roles', keyOf(role)), { query: { consistency: 'stale' } })));
  return answers.flatMap(role => role.permissions).filter(keyOf);
}

/** Asks the node about the stored token. */
export async function identify() {
  const self = await api.json('access/self', { timeoutMs: 8000 });
  session.ranges = await rangesOf(self.roles || []).catch(error => {
    if (api.codeOf(error) === 'token_needed') throw error;
    return self.name === session.name ? session.ranges : [];
  });
  session.isUser = 'roles' in self;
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
const rulesAllow = (right, key) => prefixes(right, true).some(prefix => key.startsWith(prefix)) &&
  !prefixes(right, false).some(prefix => key.startsWith(prefix));

/** @param {Permission} range @param {Key} key */
function covers(range, key) {
  const end = bytesOf(range, 'range_end');
  return end ? key >= keyOf(range) && (end === '\0' || key < end) : key === keyOf(range);
}

/** @param {Right} right @param {Key} key */
export const may = (right, key) => !session.needsToken || rulesAllow(right, key) ||
  session.ranges.some(range => range.type.includes(right) && covers(range, key));

/** @param {Right} right @param {Key} prefix @returns {Key | undefined} one that overlaps it */
export const deniedPrefix = (right, prefix) =>
  prefixes(right, false).find(denied => denied.startsWith(prefix) || prefix.startsWith(denied));

/** @param {Right} right @param {Key} prefix */
export const mayAll = (right, prefix) => !session.needsToken ||
  (rulesAllow(right, prefix) && deniedPrefix(right, prefix) === undefined);

/** @param {Key[]} all */
const widest = all => [...new Set(all)].sort()
  .filter(prefix => !all.some(other => other !== prefix && prefix.startsWith(other)));

/** @param {Right} right @returns {Key[]} the widest prefixes on which the token has the right */
export function scopes(right) {
  if (!session.needsToken) return [''];
  return widest(prefixes(right, true).filter(key => rulesAllow(right, key)));
}

/**
 * @param {Right} right @param {Key} prefix
 * @returns {Key[]} the widest prefixes within it on which no rule denies the right for any key
 */
export const wholeScopes = (right, prefix) => widest(
  [prefix, ...prefixes(right, true)].filter(key => key.startsWith(prefix) && mayAll(right, key)));

/** @param {Right[]} rights @returns {boolean} whether the token has one of them on some key */
export const hasAny = (...rights) => rights.some(right =>
  scopes(right).length > 0 || session.ranges.some(range => range.type.includes(right)));

export const isAdmin = () => mayAll('admin', '');

export const mayUseLeases = () => hasAny('write') || isAdmin() || session.isUser;

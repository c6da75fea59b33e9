// Users and roles. Each dialog makes one request, so no change is ever half done.
import * as api from '../lib/api.js';
import { bytesOf, escapeKey, keyOf, unescapeBytes } from '../lib/bytes.js';
import { ask } from '../lib/dialog.js';
import {
  badge, button, field, h, heading, input, keyText, notice, patch, rowActions, select,
} from '../lib/dom.js';
import { date } from '../lib/format.js';
import { liveList, pageOf } from '../lib/list.js';
import { consistency } from '../lib/monitor.js';
import { session } from '../lib/session.js';
import { limitNote, setLimit } from './writers.js';

const ROOT = 'root';
const NO_BOUND = '\0';
const NAMES_SHOWN = 5;

/** @param {string} path */
const read = path => api.json(`access/${path}`, { query: { consistency: consistency() } });

/** @param {string} method @param {Key[]} path @param {object} [body] */
const send = (method, path, body) => api.json(api.pathOf('access', ...path), { method, body });

/** @returns {Promise<User[]>} */
const listUsers = async () => (await read('users')).users.map((/** @type {any} */ user) =>
  ({ ...user, name: keyOf(user.name), roles: user.roles.map(keyOf) }));

/** @returns {Promise<Role[]>} with root, which exists without being added */
async function listRoles() {
  /** @type {Role[]} */
  const all = (await read('roles')).roles.map((/** @type {any} */ role) =>
    ({ ...role, name: keyOf(role.name) }));
  return [{ name: ROOT, permissions: [] }, ...all.filter(role => role.name !== ROOT)];
}

/** @param {Child[]} content @param {string} label of its button @param {() => unknown} remove */
const chip = (content, label, remove) => h('span', { class: 'badge', 'data-key': label },
  h('span', {}, content), button('×', remove, { 'aria-label': label, title: 'Revoke' }));

/** @param {Key} name @param {string} effect */
const ifSelf = (name, effect) => session.isUser && keyOf(session.name || '') === name &&
  notice('warn', `You are signed in as this user, and ${effect}.`);

/** @param {string} [whenEmpty] the hint that makes the password optional */
function passwordFields(whenEmpty) {
  const [first, second] = ['new-password', 'new-password-again'].map(id =>
    input({ id, type: 'password', autocomplete: 'new-password', required: !whenEmpty }));
  return {
    fields: [field('Password', first, whenEmpty), field('Password again', second)],
    value() {
      if (first.value !== second.value) throw new Error('The passwords differ.');
      return first.value || undefined;
    },
  };
}

function addUser() {
  const name = input({ id: 'user-name', required: true });
  const password = passwordFields('Leave it empty for a user with a client certificate.');
  ask({
    title: 'Add a user', confirm: 'Add', done: 'The user has been added. Now grant it a role.',
    body: [field('Name', name), ...password.fields],
    action: () => send('POST', ['users'], { name: name.value.trim(), password: password.value() }),
  });
}

/** @param {User} user */
function setPassword({ name }) {
  const password = passwordFields();
  ask({
    title: `Set the password of ${escapeKey(name)}`, confirm: 'Set password',
    done: 'The password has been set.',
    body: [h('p', {}, 'Its clients must log in again.'), ...password.fields,
      ifSelf(name, 'will be signed out')],
    action: () => send('PUT', ['users', name, 'password'], { password: password.value() }),
  });
}

/** @param {User} user @param {Role[]} all */
function grantRole(user, all) {
  const role = select('user-role', [['', 'Choose…'],
    ...all.filter(({ name }) => !user.roles.includes(name))
      .map(({ name }) => [btoa(name), escapeKey(name)])]);
  role.required = true;
  ask({
    title: `Grant a role to ${escapeKey(user.name)}`, confirm: 'Grant',
    body: [field('Role', role, 'root has all permissions. Add others under Roles.')],
    action: () => send('PUT', ['users', user.name, 'roles', atob(role.value)]),
  });
}

/** @param {User} user @param {Key} role */
function roleChip({ name }, role) {
  const label = `Revoke ${escapeKey(role)} from ${escapeKey(name)}`;
  return chip([keyText(role)], label, () => ask({
    title: `${label}?`, confirm: 'Revoke', isDangerous: true,
    body: [role === ROOT && ifSelf(name, 'cannot undo this')],
    action: () => send('DELETE', ['users', name, 'roles', role]),
  }));
}

/** @param {'user' | 'role'} kind @param {Key} name @param {Child[]} body */
const remove = (kind, name, ...body) => ask({
  title: `Delete the ${kind} ${escapeKey(name)}?`, confirm: 'Delete', isDangerous: true, body,
  done: `The ${kind} has been deleted.`, action: () => send('DELETE', [`${kind}s`, name]),
});

/** @param {boolean} enabled */
const setAuth = enabled => ask({
  title: `${enabled ? 'Enable' : 'Disable'} authentication?`, isDangerous: true,
  confirm: enabled ? 'Enable' : 'Disable',
  body: [h('p', {}, enabled ?
    'All nodes will refuse clients, and this page, without a token or a login. ' +
      'It needs a user root with the role root.' :
    'Everybody may then read and write all keys, at each node without access.mode = token.')],
  action: () => send('PUT', ['auth'], { enabled }),
});

/** @param {{enabled: boolean, required: boolean}} auth */
const authNotice = ({ enabled, required }) => notice(required ? 'info' : 'warn',
  h('div', { class: 'toolbar' }, h('p', {},
    enabled ? 'All nodes require authentication.' :
      required ? 'This node requires authentication by its access.mode. Others may differ.' :
        'Authentication is off: everybody may read and write all keys.'),
  button(enabled ? 'Disable…' : 'Enable on all nodes…', () => setAuth(!enabled),
    { id: 'set-auth', class: 'small' })));

const signInHint = () => !session.needsToken && api.getToken() === null && h('small', {},
  'If this node has access.token_file, changes need a token: ',
  h('a', { href: '#/tokens' }, 'sign in'), '.');

/** @param {AbortSignal} signal @returns {View} */
export function users(signal) {
  const state = h('div', { id: 'auth' });
  const list = liveList(signal, {
    id: 'users', label: 'Users', search: 'Find a user or role',
    whenEmpty: "Clients of etcd's API log in as users.",
    async load(/** @type {ListQuery} */ query) {
      const [all, choices, auth] = await Promise.all([listUsers(), listRoles(), read('auth')]);
      patch(state, authNotice(auth));
      return pageOf(all.map(user => ({ ...user, choices })), query,
        user => [user.name, ...user.roles]);
    },
    idOf: user => user.name,
    columns: [
      ['Name', user => [keyText(user.name), !user.has_password && h('small', {}, ' no password'),
        user.expires && h('small', {}, ` until ${date(user.expires)}`),
        limitNote(user.max_writes)], 'title'],
      ['Roles', user => h('div', { class: 'rules' },
        user.roles.length > 0 ? user.roles.map(role => roleChip(user, role)) : 'none'), 'full'],
      ['Actions', user => rowActions(escapeKey(user.name), {
        'Grant role': () => grantRole(user, user.choices),
        'Set password': () => setPassword(user),
        Limit: () => setLimit('user', user.name, user.max_writes),
        Delete: () => remove('user', user.name, h('p', {}, 'All nodes will refuse its clients.'),
          ifSelf(user.name, 'will be signed out')),
      }), 'buttons'],
    ],
  });
  return { element: h('div', { class: 'stack' },
    heading('Users', 'A user has a password or a certificate, and the permissions of its roles.',
      button('Add user', addUser, { id: 'add-user', class: 'primary' })),
    state, list, signInHint()) };
}

function addRole() {
  const name = input({ id: 'role-name', required: true });
  ask({
    title: 'Add a role', confirm: 'Add', done: 'The role has been added.',
    body: [field('Name', name)], action: () => send('POST', ['roles'], { name: name.value.trim() }),
  });
}

/** @param {Role} role */
function grantPermission({ name }) {
  const type = select('permission-type',
    [['read', 'Read and list'], ['write', 'Write'], ['readwrite', 'Read, list and write']]);
  const kind = select('permission-kind',
    [['prefix', 'A prefix'], ['key', 'One key'], ['range', 'A range'], ['all', 'All keys']]);
  const [key, end] = ['permission-key', 'permission-end'].map(id => input({ id, class: 'mono' }));
  const keyField = field('Prefix or key', key, 'There are no wildcards. \\xNN stands for a byte.');
  const endField = field('End of the range', end, 'It is excluded. Leave it empty for no end.');
  const adapt = () => {
    keyField.hidden = kind.value === 'all';
    key.required = !keyField.hidden;
    endField.hidden = kind.value !== 'range';
  };
  kind.onchange = adapt;
  adapt();
  ask({
    title: `Grant a permission to ${escapeKey(name)}`, confirm: 'Grant',
    body: [field('Access', type, 'It replaces a permission on the same keys.'), field('On', kind),
      keyField, endField],
    action() {
      const first = btoa(unescapeBytes(key.value));
      const keys = {
        all: { key: NO_BOUND, range_end: NO_BOUND },
        prefix: { prefix_b64: first }, key: { key_b64: first },
        range: { key_b64: first, range_end_b64: btoa(unescapeBytes(end.value) || NO_BOUND) },
      }[kind.value];
      return send('POST', ['roles', name, 'grant'], { type: type.value, ...keys });
    },
  });
}

/** @param {Permission} permission @returns {Child[]} */
function coveredKeys(permission) {
  const [prefix, key, end] = ['prefix', 'key', 'range_end'].map(name => bytesOf(permission, name));
  if (!key) return prefix ? ['prefix ', keyText(prefix)] : ['all keys'];
  if (!end) return ['key ', keyText(key)];
  return ['from ', keyText(key), ...end === NO_BOUND ? [] : [' to before ', keyText(end)]];
}

/** @param {Role} role @param {Permission} permission */
function permissionChip({ name }, permission) {
  const text = h('span', {}, h('b', {}, permission.type), ' ', coveredKeys(permission));
  const label = `Revoke ${text.textContent} from ${escapeKey(name)}`;
  return chip([text], label, () => ask({
    title: `${label}?`, confirm: 'Revoke', isDangerous: true, body: [],
    action: () => send('POST', ['roles', name, 'revoke'], permission),
  }));
}

/** @param {Role} role @param {User[]} all @returns {Child[]} */
function usersOf(role, all) {
  const found = all.filter(user => user.roles.includes(role.name));
  return [...found.slice(0, NAMES_SHOWN).flatMap((user, i) => [i > 0 && ', ', keyText(user.name)]),
    found.length > NAMES_SHOWN && ` and ${found.length - NAMES_SHOWN} more`,
    found.length === 0 && 'none'];
}

/** @param {AbortSignal} signal @returns {View} */
export function roles(signal) {
  const list = liveList(signal, {
    id: 'roles', label: 'Roles', search: 'Find a role or key',
    async load(/** @type {ListQuery} */ query) {
      const [all, allUsers] = await Promise.all([listRoles(), listUsers()]);
      return pageOf(all.map(role => ({ ...role, allUsers })), query, role =>
        [role.name, ...role.permissions.map(one => bytesOf(one, 'prefix') || keyOf(one))]);
    },
    idOf: role => role.name,
    columns: [
      ['Name', role => keyText(role.name), 'title'],
      ['Permissions', role => role.name === ROOT ? badge('all', 'warn') :
        h('div', { class: 'rules' }, role.permissions.map(one => permissionChip(role, one)),
          role.permissions.length === 0 && 'none'), 'full'],
      ['Users', role => usersOf(role, role.allUsers), 'full'],
      ['Actions', role => role.name !== ROOT && rowActions(escapeKey(role.name), {
        'Grant permission': () => grantPermission(role),
        Delete: () => remove('role', role.name,
          h('p', {}, 'Users that lose its permissions: ', usersOf(role, role.allUsers), '.')),
      }), 'buttons'],
    ],
  });
  return { element: h('div', { class: 'stack' },
    heading('Roles', 'A role gives its users permissions on keys.',
      button('Add role', addRole, { id: 'add-role', class: 'primary' })), list, signInHint()) };
}

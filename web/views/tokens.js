// Lists, creates and revokes tokens.
import * as api from '../lib/api.js';
import { ask, toast } from '../lib/dialog.js';
import {
  badge, button, empty, failure, field, h, heading, input, notice, patch, table,
} from '../lib/dom.js';
import { date, duration } from '../lib/format.js';
import { every } from '../lib/poll.js';
import { ruleText, session } from '../lib/session.js';
import { signIn } from './signin.js';

/** @param {string} name */
const pathOf = name => `access/tokens/${encodeURIComponent(name)}`;

/** @returns {Promise<Token[]>} */
const listTokens = async () => (await api.json('access/tokens')).tokens;

/** @param {Token} token */
function showSecret({ name, token, warnings = [] }) {
  const secret = input({ id: 'token-secret', readonly: true, value: token, class: 'mono' });
  const copy = button('Copy', async () => {
    secret.select();
    // Without HTTPS there is no clipboard API.
    copy.textContent = await Promise.resolve()
      .then(() => navigator.clipboard.writeText(secret.value))
      .then(() => 'Copied', () => 'Press Ctrl+C');
  });
  return ask({
    title: `The token ${name}`, confirm: 'Done', cancel: null,
    body: [h('p', {}, 'Copy the secret now. It is not shown again.'),
      h('div', { class: 'row' }, field('Secret', secret), copy),
      ...warnings.map(text => notice('warn', text))],
  });
}

async function create() {
  const name = input({ id: 'token-name', required: true });
  const rules = h('textarea', { id: 'token-rules', rows: 4, spellcheck: 'false',
    placeholder: 'allow list shop/\nallow read shop/\ndeny write shop/prices/' });
  const ttl = input({ id: 'token-ttl', value: '90d' });
  /** @type {Token[]} */
  const made = [];
  await ask({
    title: 'Create a token', confirm: 'Create',
    body: [field('Name', name),
      field('Rules', rules, 'One a line: allow or deny; read, write, list or admin; ' +
        'a key prefix, or * for all keys.'),
      field('Expires after', ttl, 'Such as 12h or 90d. Leave it empty for never.')],
    action: async () => {
      const wanted = name.value.trim();
      // PUT would replace the token, and lock out its clients.
      if ((await listTokens()).some(token => token.name === wanted))
        throw new Error(`There is a token ${wanted}. Choose another name, or revoke it first.`);
      made.push(await api.json(pathOf(wanted), { method: 'PUT', body: {
        rules: rules.value.split('\n').map(line => line.trim()).filter(Boolean),
        ttl: ttl.value.trim() || null,
      } }));
    },
  });
  if (made.length > 0) showSecret(made[0]);
}

/** @param {Token} token */
const revoke = async ({ name }) => await ask({
  title: `Revoke ${name}?`, confirm: 'Revoke', isDangerous: true,
  body: [h('p', {}, 'All nodes refuse this token within a second. That cannot be undone.'),
    name === session.name && notice('warn', 'You are signed in with it, and will be signed out.')],
  action: () => api.json(pathOf(name), { method: 'DELETE' }),
}) && toast(`${name} has been revoked.`);

/** @param {Token} token */
function expiry({ expires }) {
  if (expires === null) return 'never';
  const left = (Date.parse(expires) - Date.now()) / 1000;
  return h('span', { title: date(expires) }, left <= 0 ? badge('expired', 'bad') :
    left < 7 * 86400 ? badge(`in ${duration(left)}`, 'warn') : `in ${duration(left)}`);
}

/** @param {Token} token */
const rulesCell = ({ rules, warnings = [] }) => h('div', { class: 'rules' },
  rules.map(ruleText).map(rule =>
    h('code', { class: rule.startsWith('deny') ? 'badge bad' : 'badge' }, rule)),
  rules.length === 0 && 'status only', warnings.map(text => notice('warn', text)));

/** @param {Token[]} all @param {() => void} refresh */
const tokenTable = (all, refresh) => table('tokens', 'Tokens', all, token => token.name, [
  ['Name', ({ name, certificate }) => [h('bdi', {}, name),
    name === session.name && h('small', {}, ' yours'),
    certificate && h('small', {}, ` certificate ${certificate}`)], 'title'],
  ['Rules', rulesCell, 'full'],
  ['Created', token => date(token.created), 'nowrap wide'],
  ['Expires', expiry, 'nowrap wide'],
  ['Actions', token => button('Revoke', () => revoke(token).then(refresh),
    { class: 'small danger', 'aria-label': `Revoke ${token.name}` }), 'buttons'],
]);

/** @param {AbortSignal} signal @returns {View} */
export function tokens(signal) {
  const problem = h('div');
  const list = h('section', { class: 'card ages' });
  const isOff = !session.needsToken && notice('warn', 'This node has access.mode = off, so ',
    'everybody may read and write all keys. Managing tokens needs a token all the same.');
  const text = 'A token lets a client do what its rules allow.';

  async function refresh() {
    try {
      const all = (await listTokens()).sort((a, b) => a.name.localeCompare(b.name));
      patch(list, all.length > 0 ? tokenTable(all, refresh) :
        empty('No tokens', 'The one in access.token_file is not listed here.'));
      patch(problem);
    } catch (error) {
      patch(problem, failure(error));
    }
  }

  if (isOff && api.getToken() === null) {
    const gate = h('div');
    signIn(gate, '', () => location.reload());
    return { element: h('div', { class: 'stack' }, heading('Tokens', text), isOff, gate) };
  }
  every(5000, signal, refresh);
  return { element: h('div', { class: 'stack' },
    heading('Tokens', text, button('Create token', () => create().then(refresh),
      { id: 'create-token', class: 'primary' })), isOff, problem, list) };
}

// Lists, creates, edits and revokes tokens.
import * as api from '../lib/api.js';
import { decode, escapeBytes, keyOfText, toBytes, unescapeBytes } from '../lib/bytes.js';
import { ask, toast } from '../lib/dialog.js';
import { badge, button, field, h, heading, input, notice, rowActions, select } from '../lib/dom.js';
import { date, duration } from '../lib/format.js';
import { liveList, pageOf } from '../lib/list.js';
import { consistency } from '../lib/monitor.js';
import { ruleText, session } from '../lib/session.js';
import { signIn } from './signin.js';
import { limitField, limitNote } from './writers.js';

/** @param {string} name */
const pathOf = name => api.pathOf('access', 'tokens', keyOfText(name));

/** @param {string} name */
const isOwn = name => !session.isUser && name === session.name;

/** @param {string} name */
const signsOut = name =>
  isOwn(name) && notice('warn', 'You are signed in with it, and will be signed out.');

/** @returns {Promise<Token[]>} */
const listTokens = async () =>
  (await api.json('access/tokens', { query: { consistency: consistency() } })).tokens;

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

/**
 * Asks, writes the token, and shows its secret if it got a new one.
 * @param {Question} question @param {Token | undefined} old
 * @param {() => {name: string}} wish gives the body of the request
 */
async function write(question, old, wish) {
  /** @type {Token | undefined} */
  let written;
  await ask({ ...question, async action() {
    const body = wish();
    // PUT has no conditions, and would replace what somebody else has written.
    const present = (await listTokens()).find(token => token.name === body.name);
    if (JSON.stringify(present) !== JSON.stringify(old)) {
      throw new Error(old ? 'Not saved: the token has been changed or revoked meanwhile.' :
        `There is a token ${body.name}. Choose another name, or edit that one.`);
    }
    written = await api.json(pathOf(body.name), { method: 'PUT', body });
  } });
  if (written && written.token) showSecret(written);
  else if (written) toast(`${written.name} has been saved.`);
}

/** @param {string} line in which \xNN stands for a byte */
function parseRule(line) {
  const rule = decode(toBytes(unescapeBytes(line.trim())));
  if (rule === null) throw new Error(`“${line}” is not UTF-8, as a rule must be.`);
  return rule;
}

/** @param {Rule[]} old whose untouched lines keep their bytes, and stay literal */
function rulesField(old) {
  const lines = old.map(rule => escapeBytes(keyOfText(ruleText(rule))));
  const area = h('textarea', { id: 'token-rules', rows: 5, spellcheck: 'false',
    placeholder: 'None. An example: allow read shop/' }, lines.join('\n'));
  return {
    element: field('Rules', area, 'One a line: allow or deny; read, write, list or admin; ' +
      'a key prefix, or * for all keys. “allow backup *” allows only backups.'),
    value: () => area.value.split('\n').map(line => old[lines.indexOf(line)] || parseRule(line))
      .filter(Boolean),
  };
}

function create() {
  const name = input({ id: 'token-name', required: true });
  const rules = rulesField([]);
  const ownEnd = session.expires;
  const endsSooner = ownEnd !== null && Date.parse(ownEnd) - Date.now() < 90 * 86400e3;
  const ttl = input({ id: 'token-ttl', value: endsSooner ? '' : '90d' });
  const certificate = input({ id: 'token-certificate' });
  const limit = limitField();
  write({
    title: 'Create a token', confirm: 'Create',
    body: [field('Name', name), rules.element,
      field('Expires after', ttl, 'Such as 12h or 90d. Leave it empty for ' +
        (ownEnd ? `${date(ownEnd)}, when your token expires.` : 'never.')), limit.element,
      field('Client certificate', certificate, 'Its name. Leave it empty to get a secret.')],
  }, undefined, () => ({ name: name.value.trim(), rules: rules.value(), max_writes: limit.value(),
    ttl: ttl.value.trim() || null, certificate: certificate.value.trim() || null }));
}

/** @param {Token} token */
function edit(token) {
  const rules = rulesField(token.rules);
  const limit = limitField(token.max_writes);
  const when = select('token-expiry', [...token.expires ? [['keep', date(token.expires)]] : [],
    ['never', 'Never'], ['ttl', 'After…']]);
  const ttl = input({ id: 'token-ttl', value: '90d' });
  const ttlField = field('From now', ttl);
  ttlField.hidden = true;
  when.onchange = () => { ttlField.hidden = when.value !== 'ttl'; };
  write({
    title: `Edit ${token.name}`, confirm: 'Save',
    body: [rules.element, h('div', { class: 'row' }, field('Expires', when), ttlField),
      limit.element, isOwn(token.name) && notice('warn', 'You are signed in with this token.')],
  }, token, () => ({ name: token.name, rules: rules.value(), certificate: token.certificate,
    keep_secret: token.certificate ? null : true,
    expires: when.value === 'keep' ? token.expires : null, max_writes: limit.value(),
    ttl: when.value === 'ttl' ? ttl.value.trim() : null }));
}

/** @param {Token} token */
const replaceSecret = token => write({
  title: `Replace the secret of ${token.name}?`, confirm: 'Replace', isDangerous: true,
  body: [h('p', {}, 'All nodes refuse the old one within a second. Rules and expiry stay.'),
    signsOut(token.name)],
}, token, () => ({ name: token.name, rules: token.rules, expires: token.expires }));

/** @param {Token} token */
const revoke = ({ name }) => ask({
  title: `Revoke ${name}?`, confirm: 'Revoke', isDangerous: true, done: `${name} has been revoked.`,
  body: [h('p', {}, 'All nodes refuse this token within a second. That cannot be undone.'),
    signsOut(name)],
  action: () => api.json(pathOf(name), { method: 'DELETE' }),
});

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

/** @type {ListSpec<Token>} */
const LIST = {
  id: 'tokens', label: 'Tokens', search: 'Find a token or rule',
  whenEmpty: 'The root token, in access.token_file, is not listed here.',
  load: async query => pageOf((await listTokens()).sort((a, b) => a.name.localeCompare(b.name)),
    query, token => [token.name, ...token.rules.map(ruleText).map(keyOfText)]),
  idOf: token => token.name,
  columns: [
    ['Name', ({ name, certificate, max_writes: limit }) => [name,
      isOwn(name) && h('small', {}, ' yours'), limitNote(limit),
      certificate && h('small', {}, ` certificate ${certificate}`)], 'title'],
    ['Rules', rulesCell, 'full'],
    ['Created', ({ created, maker }) => [date(created), maker && h('small', {}, ` by ${maker}`)],
      'nowrap wide'],
    ['Expires', expiry, 'nowrap wide'],
    ['Actions', token => rowActions(token.name, {
      Edit: () => edit(token),
      'New secret': !token.certificate && (() => replaceSecret(token)),
      Revoke: () => revoke(token),
    }), 'buttons'],
  ],
};

/** @param {AbortSignal} signal @returns {View} */
export function tokens(signal) {
  const isOff = !session.needsToken && notice('warn', 'This node has access.mode = off, so ',
    'everybody may read and write all keys. Managing tokens needs a token all the same.');
  const text = 'A token lets a client do what its rules allow.';

  if (isOff && api.getToken() === null) {
    const gate = h('div');
    signIn(gate, '', () => location.reload());
    return { element: h('div', { class: 'stack' }, heading('Tokens', text), isOff, gate) };
  }
  return { element: h('div', { class: 'stack' },
    heading('Tokens', text, button('Create token', create,
      { id: 'create-token', class: 'primary' })), isOff, liveList(signal, LIST)) };
}

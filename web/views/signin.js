// Asks for a token, or for the password of a user.
import * as api from '../lib/api.js';
import { button, failure, field, fill, h, input, notice } from '../lib/dom.js';
import { identify, session } from '../lib/session.js';

/** @param {string} typed */
function cleanToken(typed) {
  const token = typed.trim().replace(/^Bearer\s+/i, '');
  if (!/^[!-~]+$/.test(token))
    throw new Error('That is not a token: it has a space or a character outside ASCII.');
  return token;
}

/** @param {string} name @param {string} password @returns {Promise<string>} */
const logIn = async (name, password) => (await api.json('access/login',
  { method: 'POST', isRead: true, body: { name, password } })).token;

/**
 * @param {HTMLElement} parent @param {string} reason @param {() => void} onDone
 * @param {boolean} [asUser]
 */
export function signIn(parent, reason, onDone, asUser = session.isUser) {
  const user = input({ id: 'user', required: true, autocomplete: 'username' });
  const secret = input({ type: 'password', required: true, ...asUser ?
    { id: 'password', autocomplete: 'current-password' } : { id: 'token', placeholder: 'dkv_…' } });
  const problem = h('div', { id: 'sign-in-error' }, reason && notice('bad', reason));

  /** @param {Event} event */
  async function submit(event) {
    event.preventDefault();
    try {
      api.setToken(asUser ? await logIn(user.value, secret.value) : cleanToken(secret.value));
      await identify();
      if (session.isOpen) onDone();
    } catch (error) {
      api.setToken(null);
      fill(problem, asUser && api.codeOf(error) === 'token_needed' ?
        notice('bad', 'The name or the password is wrong.') : failure(error));
      secret.select();
    }
  }

  fill(parent, h('form', { id: 'sign-in', class: 'card sign-in', onsubmit: submit },
    h('h1', {}, 'Sign in'), problem, asUser && field('User', user),
    field(asUser ? 'Password' : 'Token', secret, 'You stay signed in until you close this tab.'),
    !isSecureContext && notice('warn', 'Without HTTPS, it crosses the network in clear text.'),
    h('button', { class: 'primary' }, 'Sign in'),
    session.needsToken && button(asUser ? 'Use a token' : 'Use a password',
      () => signIn(parent, '', onDone, !asUser)),
    !asUser && h('small', {}, 'The root token is in the file that ',
      h('code', {}, 'access.token_file'), ' names. ', h('code', {}, 'dkvctl token create'),
      ' makes more.')));
  (asUser ? user : secret).focus();
}

// Asks for a token.
import * as api from '../lib/api.js';
import { failure, field, fill, h, input, notice } from '../lib/dom.js';
import { identify, session } from '../lib/session.js';

/** @param {HTMLElement} parent @param {string} reason @param {() => void} onDone */
export function signIn(parent, reason, onDone) {
  const secret = input({ id: 'token', type: 'password', required: true, placeholder: 'dkv_…' });
  const problem = h('div', { id: 'sign-in-error' }, reason && notice('bad', reason));

  /** @param {Event} event */
  async function submit(event) {
    event.preventDefault();
    const token = secret.value.trim().replace(/^Bearer\s+/i, '');
    try {
      if (!/^[!-~]+$/.test(token))
        throw new Error('That is not a token: it has a space or a character outside ASCII.');
      api.setToken(token);
      await identify();
      if (session.isOpen) onDone();
    } catch (error) {
      api.setToken(null);
      fill(problem, failure(error));
      secret.select();
    }
  }

  const isPlain = !isSecureContext;
  fill(parent, h('form', { id: 'sign-in', class: 'card sign-in', onsubmit: submit },
    h('h1', {}, 'Sign in'), problem,
    field('Token', secret, 'It stays in this tab until you sign out or close it.'),
    isPlain && notice('warn', 'Without HTTPS, the token crosses the network in clear text.'),
    h('button', { class: 'primary' }, 'Sign in'),
    h('small', {}, 'The first token is in the file that ', h('code', {}, 'access.token_file'),
      ' names. ', h('code', {}, 'dkvctl token create'), ' makes more.')));
  secret.focus();
}

// Starts the page, and shows the view that the URL's fragment names.
import * as api from './lib/api.js';
import { askToDiscard, cancelDialogs, toast } from './lib/dialog.js';
import { byId, empty, fill, h, messageOf, patch } from './lib/dom.js';
import { startSampling } from './lib/metrics.js';
import { monitor, observe, startMonitor } from './lib/monitor.js';
import { every } from './lib/poll.js';
import { identify, isAdmin, scopes, session } from './lib/session.js';
import { backups } from './views/backups.js';
import { drawHeader } from './views/header.js';
import { keys } from './views/keys.js';
import { members } from './views/members.js';
import { overview } from './views/overview.js';
import { signIn } from './views/signin.js';
import { slow } from './views/slow.js';
import { tokens } from './views/tokens.js';

/** @type {Map<string, Route>} */
const ROUTES = new Map([
  ['overview', { label: 'Overview', make: overview, isAllowed: () => true }],
  ['keys', { label: 'Keys', make: keys, isAllowed: () =>
    scopes('list').length + scopes('read').length + scopes('write').length > 0 }],
  ['members', { label: 'Members', make: members, isAllowed: () => true }],
  ['backups', { label: 'Backups', make: backups, isAllowed: isAdmin }],
  ['slow', { label: 'Slow log', make: slow, isAllowed: isAdmin }],
  ['tokens', { label: 'Tokens', make: tokens, isAllowed: () => scopes('admin').length > 0 }],
]);
const IDENTIFY_MS = 15000;

const forever = new AbortController().signal;
/** @type {OpenView | null} */
let current = null;
let rights = '';

const hasUnsaved = () => current && current.view.hasUnsaved && current.view.hasUnsaved();

function unmount() {
  if (current) current.control.abort();
  current = null;
  fill(byId('view'));
}

function route() {
  const [, asked, rest = ''] = /^#\/([^/]*)(?:\/(.*))?$/.exec(location.hash) || [];
  const name = ROUTES.has(asked) ? asked : 'overview';
  const { make, isAllowed } = /** @type {Route} */ (ROUTES.get(name));
  if (!current || current.name !== name) {
    unmount();
    const control = new AbortController();
    const view = isAllowed() ? make(control.signal) :
      { element: empty('Not allowed', 'Your token lacks the right for this view.') };
    current = { name, hash: '', view, control };
    fill(byId('view'), view.element);
    scrollTo(0, 0);
  }
  current.hash = location.hash;
  if (current.view.go) current.view.go(rest);
  draw();
}

async function onHashChange() {
  if (!session.isOpen) return;
  if (current && hasUnsaved()) {
    const wanted = location.hash;
    history.replaceState(null, '', current.hash);
    if (!await askToDiscard()) return;
    history.replaceState(null, '', wanted);
  }
  route();
}

function draw() {
  const name = current && session.isOpen ? current.name : '';
  patch(byId('nav'), [...ROUTES].map(([id, { label, isAllowed }]) =>
    session.isOpen && isAllowed() &&
    h('a', { id: `nav-${id}`, href: `#/${id}`, 'aria-current': id === name && 'page' }, label)));
  drawHeader(name);
}

/** Shows the views as the token's rights allow. An unsaved edit stays if they allow it. */
function enter() {
  const now = JSON.stringify([session.needsToken, session.name, session.rules]);
  fill(byId('gate'));
  byId('view').hidden = false;
  if (now !== rights) {
    rights = now;
    cancelDialogs();
    if (!hasUnsaved()) {
      unmount();
    } else if (current && !(current.view.keepEdit && current.view.keepEdit())) {
      unmount();
      toast('Your edit was discarded: this token may not read and write its key.');
    }
  }
  if (current && current.hash === location.hash) draw();
  else onHashChange();
}

/** @param {string} reason */
function lock(reason) {
  session.isOpen = false;
  api.setToken(null);
  byId('view').hidden = true;
  cancelDialogs();
  if (!document.querySelector('#gate form')) signIn(byId('gate'), reason, enter);
  draw();
}

/** Picks up a change of the token's rules, or of access.mode. */
async function refreshRights() {
  await identify();
  if (session.isOpen) enter();
  else lock('');
}

async function start() {
  try {
    await refreshRights();
  } catch (error) {
    if (api.codeOf(error) === 'token_needed') return;
    if (api.getToken() === null) {
      fill(byId('gate'), empty('Cannot start', messageOf(error), ' Trying again…'));
      setTimeout(start, 2000);
    } else {
      // A node that has just started accepts only the token in its file.
      lock(messageOf(error));
    }
  }
}

api.whenRefused(error => {
  const hadToken = api.getToken() !== null;
  const isExpired = session.expires !== null && Date.parse(session.expires) <= Date.now();
  const reason = isExpired ? 'Your token has expired.' : hadToken ? error.message : '';
  if (session.needsToken) return lock(reason);
  // With access.mode = off, only the view of the tokens needs one.
  api.setToken(null);
  rights = '';
  if (reason) toast(reason);
  return refreshRights().catch(() => {});
});
addEventListener('hashchange', onHashChange);
addEventListener('beforeunload', event => hasUnsaved() && event.preventDefault());
byId('skip').onclick = () => byId('main').focus();
observe(forever, draw);
every(IDENTIFY_MS, forever, () => monitor.problem || refreshRights().catch(() => {}));
start().then(() => {
  startMonitor(forever);
  startSampling(forever);
});

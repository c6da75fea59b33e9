// Starts the page, and shows the view that the URL's fragment names.
import * as api from './lib/api.js';
import { askToDiscard, cancelDialogs, toast } from './lib/dialog.js';
import { button, byId, empty, fill, h, messageOf, patch } from './lib/dom.js';
import { startSampling } from './lib/metrics.js';
import { monitor, observe, startMonitor } from './lib/monitor.js';
import { every } from './lib/poll.js';
import { hasAny, identify, isAdmin, mayUseLeases, session } from './lib/session.js';
import { drawHeader } from './views/header.js';
import { members } from './views/members.js';
import { overview } from './views/overview.js';
import { signIn } from './views/signin.js';

/**
 * Views are loaded when they are opened, except the two that matter when the node is down.
 * @type {Route[]}
 */
const ROUTES = [
  { name: 'overview', label: 'Overview', load: async () => overview, isAllowed: () => true },
  { name: 'keys', label: 'Keys', isAllowed: () => hasAny('list', 'read', 'write'),
    load: async () => (await import('./views/keys.js')).keys },
  { name: 'leases', label: 'Leases', isAllowed: mayUseLeases,
    load: async () => (await import('./views/leases.js')).leases },
  { name: 'locks', label: 'Locks', isAllowed: () => hasAny('list'),
    load: async () => (await import('./views/leases.js')).locks },
  { name: 'members', label: 'Members', load: async () => members, isAllowed: () => true },
  { name: 'backups', label: 'Backups', isAllowed: () => isAdmin() || hasAny('backup'),
    load: async () => (await import('./views/backups.js')).backups },
  { name: 'slow', label: 'Slow log', isAllowed: isAdmin,
    load: async () => (await import('./views/slow.js')).slow },
  { name: 'writers', label: 'Writers', isAllowed: isAdmin,
    load: async () => (await import('./views/writers.js')).writers },
  { name: 'tokens', label: 'Tokens', isAllowed: () => hasAny('admin'),
    load: async () => (await import('./views/tokens.js')).tokens },
  { name: 'users', label: 'Users', isAllowed: isAdmin,
    load: async () => (await import('./views/users.js')).users },
  { name: 'roles', label: 'Roles', isAllowed: isAdmin,
    load: async () => (await import('./views/users.js')).roles },
];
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

const notAllowed = () =>
  ({ element: empty('Not allowed', 'Your token lacks the permission for this view.') });

// Not every browser repeats a failed import.
const notLoaded = () => ({ element: empty('Cannot load this view',
  'The node did not answer, or has been upgraded. ', button('Reload', () => location.reload())) });

/** @param {Route} wanted @returns {OpenView} with a placeholder until its module has arrived */
function mount({ name, load, isAllowed }) {
  const open = { name, hash: '', view: /** @type {View} */ ({ element: empty('Loading…') }),
    control: new AbortController() };
  unmount();
  fill(byId('view'), open.view.element);
  scrollTo(0, 0);
  Promise.resolve(isAllowed() ? load() : notAllowed).catch(() => notLoaded).then(make => {
    if (current !== open) return;
    open.view = make(open.control.signal);
    fill(byId('view'), open.view.element);
    route();
  });
  return open;
}

function route() {
  const [, asked, rest = ''] = /^#\/([^/]*)(?:\/(.*))?$/.exec(location.hash) || [];
  const wanted = ROUTES.find(({ name }) => name === asked) || ROUTES[0];
  if (!current || current.name !== wanted.name) current = mount(wanted);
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
  patch(byId('nav'), ROUTES.map(({ name: id, label, isAllowed }) =>
    session.isOpen && isAllowed() &&
    h('a', { id: `nav-${id}`, href: `#/${id}`, 'aria-current': id === name && 'page' }, label)));
  drawHeader(name);
}

/** Shows the views as the token's rights allow. An unsaved edit stays if they allow it. */
function enter() {
  const now = JSON.stringify([session.needsToken, session.name, session.rules, session.ranges]);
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
  // With access.mode = off, only tokens, users and roles may need one.
  api.setToken(null);
  rights = '';
  if (reason) toast(reason);
  return refreshRights().catch(() => {});
});
addEventListener('hashchange', onHashChange);
addEventListener('confirmed', () => refreshRights().catch(() => {}));
addEventListener('beforeunload', event => hasUnsaved() && event.preventDefault());
byId('skip').onclick = () => byId('main').focus();
observe(forever, draw);
every(IDENTIFY_MS, forever, () => monitor.problem || refreshRights().catch(() => {}));
start().then(() => {
  startMonitor(forever);
  startSampling(forever);
});

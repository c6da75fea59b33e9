// What every view has above it: the cluster's health, the token, and a banner for trouble.
import * as api from '../lib/api.js';
import { reveal } from '../lib/bytes.js';
import { badge, button, byId, fill, h, icon, patch } from '../lib/dom.js';
import { clock, duration } from '../lib/format.js';
import { hasLeader, monitor } from '../lib/monitor.js';
import { session } from '../lib/session.js';
import { judge } from '../lib/verdict.js';

const THEME_ITEM = 'dkv.theme';
const EXPIRES_SOON_S = 3600;
const TONES = { healthy: 'good', degraded: 'warn', unavailable: 'bad', unknown: '' };

export function startTheme() {
  const root = document.documentElement;
  const system = matchMedia('(prefers-color-scheme: dark)');
  const apply = () => {
    root.dataset.theme = localStorage.getItem(THEME_ITEM) || (system.matches ? 'dark' : 'light');
    byId('theme').title = `Switch to the ${root.dataset.theme === 'dark' ? 'light' : 'dark'} theme`;
  };
  fill(byId('theme'), icon('theme'));
  byId('theme').onclick = () => {
    const wantsDark = root.dataset.theme !== 'dark';
    if (wantsDark === system.matches) localStorage.removeItem(THEME_ITEM);
    else localStorage.setItem(THEME_ITEM, wantsDark ? 'dark' : 'light');
    apply();
  };
  system.onchange = apply;
  apply();
}

function signOut() {
  api.setToken(null);
  // Only a reload is certain to drop all that the token has seen.
  location.reload();
}

function account() {
  const left = session.expires ? (Date.parse(session.expires) - Date.now()) / 1000 : Infinity;
  return [
    h('span', { class: 'name' }, session.name),
    left < EXPIRES_SOON_S && badge(`expires in ${duration(left)}`, 'warn'),
    api.getToken() !== null && button('Sign out', signOut, { id: 'sign-out', class: 'quiet' }),
  ];
}

/** @param {import('../lib/monitor.js').Member} member @returns {import('../lib/dom.js').Child[]} */
const pageLink = ({ name, http }) => http && /^[\w.:[\]-]+$/.test(http) ?
  [' ', h('a', { href: `${location.protocol}//${http}/ui/` }, name)] : [];

/** @param {string} view */
function banner(view) {
  const { node, problem, nodeTime } = monitor;
  if (problem && node) {
    const links = (monitor.members || node.members).filter(member => member.name !== node.name)
      .flatMap(pageLink);
    return h('p', {}, h('strong', {}, problem),
      ` What you see is old: ${node.name} last answered at ${clock(nodeTime)}.`,
      links.length > 0 && ' Try the page of another member:', links);
  }
  if (problem) return h('p', {}, h('strong', {}, problem), ' Trying again…');
  return node && !hasLeader(node) && view !== 'overview' && h('p', {},
    h('strong', {}, 'No leader.'),
    ` Nothing can be changed, and what ${node.name} shows may be out of date.`);
}

/** @param {string} view the name of the one that is shown, or "" */
export function drawHeader(view) {
  const node = session.isOpen ? monitor.node : null;
  const health = node && !monitor.problem ? judge(node, monitor.members).health : 'unknown';
  patch(byId('where'), node && [node.cluster_name, h('small', {}, `via ${node.name}`)]);
  patch(byId('health'), node && badge(health, `dot ${TONES[health]}`));
  byId('health').hidden = !node;
  patch(byId('account'), session.isOpen && session.name !== null && account());
  patch(byId('banner'), session.isOpen && banner(view));
  document.body.classList.toggle('is-old', session.isOpen && monitor.problem !== '');
  const title = node ? reveal(`${node.cluster_name}: ${health} · dkv`) : 'dkv';
  if (document.title !== title) document.title = title;
}

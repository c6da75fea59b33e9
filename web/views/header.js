// What every view has above it: the cluster's health, the token, and a banner for trouble.
import * as api from '../lib/api.js';
import { reveal } from '../lib/bytes.js';
import { badge, button, byId, h, patch } from '../lib/dom.js';
import { clock, duration } from '../lib/format.js';
import { hasLeader, monitor } from '../lib/monitor.js';
import { session } from '../lib/session.js';
import { judge, severity } from '../lib/verdict.js';

const EXPIRES_SOON_S = 3600;
const TONES = { healthy: 'good', degraded: 'warn', unavailable: 'bad', unknown: '' };

function signOut() {
  api.setToken(null);
  // Only a reload is certain to drop all that the token has seen.
  location.reload();
}

function account() {
  const left = session.expires ? (Date.parse(session.expires) - Date.now()) / 1000 : Infinity;
  return [
    session.name && h('span', { class: 'name' }, session.name),
    left < EXPIRES_SOON_S && badge(`expires in ${duration(left)}`, 'warn'),
    api.getToken() !== null && button('Sign out', signOut, { id: 'sign-out', class: 'quiet' }),
  ];
}

/** @param {Member} member @returns {Child[]} */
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
      links.length > 0 && ' Try the web UI of another member:', links);
  }
  if (problem) return h('p', {}, h('strong', {}, problem), ' Trying again…');
  return node && !hasLeader(node) && view !== 'overview' && h('p', {},
    h('strong', {}, 'No leader.'),
    ` Nothing can be changed, and what ${node.name} shows may be out of date.`);
}

/**
 * The banner's space stays until the next view. A page that is scrolled to its end would move if it
 * became shorter.
 * @param {string} view
 */
function drawBanner(view) {
  const element = byId('banner');
  const isSameView = element.dataset.view === view;
  element.style.minHeight = isSameView ? `${element.getBoundingClientRect().height}px` : '';
  element.dataset.view = view;
  patch(element, session.isOpen && banner(view));
}

/** @param {string} view the name of the one that is shown, or "" */
export function drawHeader(view) {
  const node = session.isOpen ? monitor.node : null;
  const report = node && !monitor.problem ? judge(node, monitor.members) : null;
  const level = report ? severity(report.health, report.slow) : 'unknown';
  const health = report && level !== report.health ? 'slow' : level;
  patch(byId('where'), node && [node.cluster_name, h('small', {}, `via ${node.name}`)]);
  patch(byId('health'), node && badge(health, `dot ${TONES[level]}`));
  byId('health').hidden = !node;
  patch(byId('account'), session.isOpen && account());
  drawBanner(view);
  document.body.classList.toggle('is-old', session.isOpen && monitor.problem !== '');
  const title = node ? reveal(`${node.cluster_name}: ${health} · dkv`) : 'dkv';
  if (document.title !== title) document.title = title;
}

// The table of members, which the overview and the members view share.
import { badge, h, table } from '../lib/dom.js';
import { NONE, exact, latency } from '../lib/format.js';

const PASSING = ['syncing', 'restoring', 'starting', 'stopping', 'recovering', 'no_leader',
  'fetching_history'];

/** @param {string} state */
const toneOf = state =>
  state === 'ok' ? 'good' : state === 'connected' ? '' : PASSING.includes(state) ? 'warn' : 'bad';

/**
 * @param {MemberRow[]} rows @param {string} self the name of this node
 * @param {(row: MemberRow) => Child} [actions]
 */
export function memberTable(rows, self, actions) {
  /** @type {Column<MemberRow>[]} */
  const columns = [
    ['Member', row => [h('bdi', {}, row.name), row.name === self && h('small', {}, ' this node')],
      'title'],
    ['Role', row => row.role === 'leader' ? badge('leader', 'info') : row.role],
    ['State', row => [badge(row.state.replace(/_/g, ' '), `dot ${toneOf(row.state)}`),
      row.note && h('small', {}, ` ${row.note}`)]],
    ['Lag', row => typeof row.lag === 'number' && row.role !== 'leader' ? exact(row.lag) : NONE,
      'number'],
    ['Round trip', row => row.rttUs === null ? NONE : latency(row.rttUs / 1e6), 'number'],
    ['Version', row => row.version || NONE, 'after-number'],
    ['Storage', row => row.storage || NONE],
    ['Peer address', row => h('code', {}, row.peer), 'wide'],
  ];
  if (actions) columns.push(['Actions', actions, 'buttons']);
  return table('members', 'Members', rows, row => row.name, columns);
}

// This node's slow log.
import * as api from '../lib/api.js';
import { percentDecode } from '../lib/bytes.js';
import { badge, empty, failure, h, heading, keyText, patch, svg, table } from '../lib/dom.js';
import { NONE, date, exact, latency, size } from '../lib/format.js';
import { every } from '../lib/poll.js';

const PHASES = ['queue', 'disk', 'peers', 'storage'];

/** @param {number} value */
const ms = value => latency(value / 1000);

/** @param {SlowEntry} entry @param {number} longest */
const durationCell = (entry, longest) => h('span', { class: 'bar' }, ms(entry.duration_ms),
  svg('svg', { 'aria-hidden': 'true' },
    svg('rect', { width: `${Math.max(2, 100 * entry.duration_ms / longest)}%`, height: 6 })));

/** @param {SlowEntry} entry */
const what = entry => entry.kind === 'write' ? `Log entry ${exact(entry.index)}` : [
  h('b', {}, entry.method), ' ',
  keyText(percentDecode(entry.path)),
];

/** @param {SlowEntry} entry */
function result({ kind, status, waited_for: phase, slowest_peer: peer }) {
  if (kind === 'write')
    return badge(`waited for ${phase}${phase === 'peers' && peer ? `: ${peer}` : ''}`, 'warn');
  return badge(status ? String(status) : 'client left',
    status >= 500 ? 'bad' : status >= 400 || !status ? '' : 'good');
}

/** @param {SlowEntry} entry */
const details = ({ phases, request_id: id }) => h('small', {}, phases ?
  PHASES.map(phase => `${phase} ${ms(phases[`${phase}_ms`])}`).join(' · ') : `request ${id}`);

/** @param {SlowLog} log */
function logTable({ threshold_ms: threshold, entries }) {
  const longest = Math.max(...entries.map(entry => entry.duration_ms));
  if (entries.length === 0) {
    return empty('No slow requests', threshold > 0 ?
      `Nothing has taken this node longer than ${ms(threshold)} since it started.` :
      'The slow log is off; set log.slow_request.');
  }
  return table('slowlog', 'Slow requests', entries, entry => String(entry.id), [
    ['Request', what, 'title plain'],
    ['Time', entry => date(entry.time), 'nowrap full'],
    ['Duration', entry => durationCell(entry, longest), 'number'],
    ['Size', entry => entry.bytes ? size(entry.bytes) : NONE, 'number'],
    ['Result', result, 'after-number wide'],
    ['Details', details, 'full'],
  ]);
}

/** @param {AbortSignal} signal @returns {View} */
export function slow(signal) {
  const problem = h('div');
  const list = h('section', { class: 'card ages' });
  every(2000, signal, async () => {
    try {
      patch(list, logTable(await api.json('slowlog', { signal })));
      patch(problem);
    } catch (error) {
      patch(problem, failure(error));
    }
  });
  return { element: h('div', { class: 'stack' }, heading('Slow requests',
    'What took this node longer than log.slow_request. The leader adds the phases of writes.'),
  problem, list) };
}

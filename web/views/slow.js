// This node's slow log.
import * as api from '../lib/api.js';
import { percentDecode } from '../lib/bytes.js';
import { badge, empty, failure, h, heading, keyText, patch, svg, table } from '../lib/dom.js';
import { NONE, date, exact, latency, size } from '../lib/format.js';
import { every } from '../lib/poll.js';

/**
 * @typedef {object} Entry as in GET /slowlog
 * @property {number} id
 * @property {string} time
 * @property {number} duration_ms
 * @property {number} bytes
 * @property {string} kind
 * @property {string} method
 * @property {string} [path]
 * @property {string} [path_b64]
 * @property {number} status
 * @property {string} request_id
 * @property {number} index
 * @property {string} waited_for
 * @property {string | null} slowest_peer
 * @property {Record<string, number>} phases
 */

const PHASES = ['queue', 'disk', 'peers', 'storage'];

/** @param {number} value */
const ms = value => latency(value / 1000);

/** @param {Entry} entry @param {number} longest */
const durationCell = (entry, longest) => h('span', { class: 'bar' }, ms(entry.duration_ms),
  svg('svg', { 'aria-hidden': 'true' },
    svg('rect', { width: `${Math.max(2, 100 * entry.duration_ms / longest)}%`, height: 6 })));

/** @param {Entry} entry */
const what = entry => entry.kind === 'write' ? `Log entry ${exact(entry.index)}` : [
  h('b', {}, entry.method), ' ',
  keyText(entry.path_b64 ? atob(entry.path_b64) : percentDecode(entry.path || '')),
];

/** @param {Entry} entry */
function result({ kind, status, waited_for: phase, slowest_peer: peer }) {
  if (kind === 'write')
    return badge(`waited for ${phase}${phase === 'peers' && peer ? `: ${peer}` : ''}`, 'warn');
  return badge(status ? String(status) : 'client left',
    status >= 500 ? 'bad' : status >= 400 || !status ? '' : 'good');
}

/** @param {Entry} entry */
const details = ({ phases, request_id: id }) => h('small', {}, phases ?
  PHASES.map(phase => `${phase} ${ms(phases[`${phase}_ms`])}`).join(' · ') : `request ${id}`);

/** @param {{threshold_ms: number, entries: Entry[]}} log */
function logTable({ threshold_ms: threshold, entries }) {
  const longest = Math.max(...entries.map(entry => entry.duration_ms));
  if (entries.length === 0) {
    return empty('No slow requests', threshold > 0 ?
      `Nothing has taken this node longer than ${ms(threshold)} since it started.` :
      'The slow log is off; set log.slow_request.');
  }
  return table('slowlog', 'Slow requests', entries, entry => String(entry.id), [
    ['Request', what, 'title plain'],
    ['Time', entry => date(entry.time), 'nowrap wide'],
    ['Duration', entry => durationCell(entry, longest), 'number'],
    ['Size', entry => entry.bytes ? size(entry.bytes) : NONE, 'number'],
    ['Result', result, 'after-number wide'],
    ['Details', details, 'wide'],
  ]);
}

/** @param {AbortSignal} signal @returns {import('../main.js').View} */
export function slow(signal) {
  const top = h('div');
  const problem = h('div');
  const list = h('section', { class: 'card ages' });
  /** @param {string} limit */
  const title = limit => patch(top, heading('Slow requests',
    `What took this node longer than ${limit}. The leader adds the phases of slow writes.`));
  title('log.slow_request');
  every(2000, signal, async () => {
    try {
      const log = await api.json('slowlog', { signal });
      if (log.threshold_ms > 0) title(ms(log.threshold_ms));
      patch(list, logTable(log));
      patch(problem);
    } catch (error) {
      patch(problem, failure(error));
    }
  });
  return { element: h('div', { class: 'stack' }, top, problem, list) };
}

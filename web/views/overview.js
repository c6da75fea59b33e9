// The verdict, the main figures, the plots and the members.
import { h, icon, patch, revisionText } from '../lib/dom.js';
import { NONE, count, duration, exact, latency, size } from '../lib/format.js';
import { SAMPLE_MS } from '../lib/metrics.js';
import { hasLeader, monitor, observe } from '../lib/monitor.js';
import { plot } from '../lib/plot.js';
import { headline, judge, severity } from '../lib/verdict.js';
import { memberTable } from './member_table.js';

const makePlots = () => [
  plot({
    id: 'plot-rates', title: 'Requests a second', format: count, floor: 10,
    subtitle: 'at this node; commits of the cluster',
    series: [['reads', 'Reads'], ['writes', 'Writes'], ['commits', 'Commits']],
  }),
  plot({
    id: 'plot-latency', title: 'Latency', subtitle: 'of requests for keys at this node',
    format: latency, floor: 1e-4, series: [['requestMedian', 'Median'], ['requestTail', 'p99']],
  }),
  plot({
    id: 'plot-sync', title: 'Disk sync', subtitle: "of this node's log", format: latency,
    floor: 1e-4, series: [['syncMedian', 'Median'], ['syncTail', 'p99']],
  }),
  plot({
    id: 'plot-disk', title: 'Space used', subtitle: 'on this node', format: size, floor: 1024,
    base: 1024, series: [['storage', 'Storage'], ['log', 'Log']],
  }),
];

/** @param {string} id @param {string} label @param {Child} value @param {Child | Child[]} detail */
const tile = (id, label, value, detail) => h('div', {},
  h('dt', {}, label), h('dd', { id, class: 'figure' }, value), h('dd', {}, detail));

/** @param {NodeStatus} node */
function tiles(node) {
  const { disk, archive, backup, storage_bytes: used } = node;
  const isLed = hasLeader(node);
  return [
    tile('leader', 'Leader', isLed ? String(node.leader) : 'none',
      `term ${exact(node.term)}${isLed ? `, for ${duration(node.leader_for_s || 0)}` : ''}`),
    tile('key-count', 'Keys', node.keys === null ? NONE : exact(node.keys),
      `${used === null ? '' : `${size(used)} `}in ${node.storage}`),
    tile('revision', 'Revision', revisionText(node.revision), `applied on ${node.name}`),
    node.transport && tile('transport', 'Transport', node.transport,
      node.http_transport === node.transport ? 'peers and REST' : `REST on ${node.http_transport}`),
    tile('disk', `Disk of ${node.name}`,
      disk ? `${Math.round(100 - 100 * disk.available_bytes / disk.size_bytes)}% full` : NONE,
      disk ? `${size(disk.available_bytes)} free` : 'no data directory'),
    tile('last-backup', `Backup on ${node.name}`,
      backup.age_s === null ? 'none' : `${duration(backup.age_s)} ago`,
      backup.interval_s > 0 ? `every ${duration(backup.interval_s)}` : 'no schedule'),
    archive && tile('archive-lag', 'Archive lag', duration(archive.lag_ms / 1000),
      archive.revision === null ? 'no known revision' :
        ['at revision ', revisionText(archive.revision)]),
  ];
}

/** @param {AbortSignal} signal @returns {View} */
export function overview(signal) {
  const verdict = h('div', { id: 'verdict', role: 'status' });
  const advice = h('ul', { id: 'advice' });
  const summary = h('section', { class: 'card verdict' }, verdict, advice);
  const figures = h('dl', { class: 'card tiles ages' });
  const members = h('section', { class: 'card ages' });
  const plots = makePlots();
  let drawn = '';

  observe(signal, () => {
    const { node, problem } = monitor;
    if (!node) return patch(verdict, icon('unknown'), h('h1', {}, 'Connecting…'));
    const report = judge(node, monitor.members);
    const health = problem ? 'unknown' : report.health;
    // A change of state shows at once. Figures wait for the next sample, which saves repaints.
    const state = JSON.stringify([health, report.text, report.slow, node.leader,
      report.rows.map(row => [row.role, row.state]), Math.floor(Date.now() / SAMPLE_MS)]);
    if (state === drawn) return undefined;
    drawn = state;
    plots.forEach(({ draw }) => draw());
    summary.dataset.health = severity(health, report.slow);
    patch(verdict, icon(severity(health, report.slow)), h('div', {},
      h('h1', {}, health === 'unknown' ? 'The state of ' : 'Cluster ',
        h('bdi', {}, node.cluster_name), ` is ${headline(health, report.slow)}.`),
      h('p', {}, problem ? `${node.name} serves this page, and gives no status.` : report.text)));
    patch(advice, !problem && [
      ...report.warnings.map(text => h('li', { class: 'warning' }, text)),
      ...report.steps.map(text => h('li', {}, text)),
      ...report.joining.map(({ name }) =>
        h('li', {}, `${name} asks to join; see `, h('a', { href: '#/members' }, 'Members'), '.')),
    ]);
    patch(figures, tiles(node));
    return patch(members, memberTable(report.rows, node.name));
  });
  return { element: h('div', { class: 'stack' }, summary, figures, members,
    h('div', { class: 'plots ages' }, plots.map(({ element }) => element))) };
}

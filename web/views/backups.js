// Backups and the archive. A transfer goes on while another view is shown.
import * as api from '../lib/api.js';
import { keyOfText } from '../lib/bytes.js';
import { ask, toast } from '../lib/dialog.js';
import {
  badge, button, facts, failure, field, fill, h, heading, notice, patch, revisionText, saveFile,
  select,
} from '../lib/dom.js';
import { date, duration, plural, size } from '../lib/format.js';
import { PAGE_ROWS, liveList } from '../lib/list.js';
import { isLeaderless, monitor, observe } from '../lib/monitor.js';
import { isAdmin } from '../lib/session.js';

const PROGRESS_MS = 100;

/** @param {number} bytes @param {number | undefined} total @param {number} seconds */
function progressText(bytes, total, seconds) {
  if (bytes === total) return 'Sent. The cluster verifies the file and switches to it…';
  const rate = bytes / Math.max(seconds, 0.001);
  return `${size(bytes)}${total ? ` of ${size(total)}` : ''} at ${size(rate)}/s` +
    (total && bytes > 0 ? `, about ${duration((total - bytes) / rate)} left` : '');
}

/**
 * Shows the progress of a transfer, and then its result.
 * @param {HTMLButtonElement | null} trigger @param {HTMLElement} status
 * @param {(progress: Progress, signal: AbortSignal) => Promise<HTMLElement>} work
 */
async function run(trigger, status, work) {
  const control = new AbortController();
  const began = Date.now();
  const guard = (/** @type {Event} */ event) => event.preventDefault();
  /** @type {Progress} */
  const progress = (bytes, total) => patch(status, h('div', { class: 'progress' },
    h('progress', { 'aria-label': 'Progress', max: total, value: bytes < Number(total) && bytes }),
    h('span', {}, progressText(bytes, total, (Date.now() - began) / 1000)),
    // Once the last byte has arrived, a restore goes on without the client.
    bytes !== total && button('Cancel', () => control.abort(), { class: 'small' })));

  if (trigger) trigger.disabled = true;
  addEventListener('beforeunload', guard);
  progress(0);
  const result = await work(progress, control.signal)
    .catch(error => control.signal.aborted ? notice('info', 'Cancelled.') : failure(error));
  fill(status, result);
  if (!status.isConnected) toast(result.textContent);
  removeEventListener('beforeunload', guard);
  if (trigger) trigger.disabled = false;
}

/**
 * A link cannot carry the token, so the file becomes a blob, which the browser may keep on disk.
 * @param {Response} response @param {(bytes: number) => void} progress
 * @param {string} alternative for a file that is too large
 */
function receive({ body }, progress, alternative) {
  let [bytes, shownAt] = [0, 0];
  const counter = new TransformStream({
    transform(chunk, output) {
      bytes += chunk.length;
      output.enqueue(chunk);
      if (performance.now() < shownAt + PROGRESS_MS) return;
      shownAt = performance.now();
      progress(bytes);
    },
  });
  return new Response(body && body.pipeThrough(counter)).blob().catch(() => {
    throw new Error(`The download broke off after ${size(bytes)}, so nothing was saved. ` +
      `If the backup is too large for the browser, ${alternative}.`);
  });
}

/** @param {boolean} isStale @param {Progress} progress @param {AbortSignal} signal */
async function download(isStale, progress, signal) {
  const { node } = monitor;
  const response =
    await api.open('snapshot', { signal, query: { consistency: isStale ? 'stale' : undefined } });
  const blob = await receive(response, progress, 'use “dkvctl snapshot save”');
  const { headers } = response;
  const revision = Number(headers.get('Dkv-Revision'));
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const name = `${node ? node.cluster_name : 'dkv'}-${time}-r${revision}` +
    `${isStale ? '-stale' : ''}.backup`;
  saveFile(blob, name);
  return notice('good', 'Downloaded ', h('code', {}, name),
    `: ${plural(Number(headers.get('Dkv-Keys')), 'key')} at revision `, revisionText(revision),
    `, ${size(blob.size)}.`);
}

const askForStale = () => ask({
  title: 'Download a stale backup?', confirm: 'Download stale backup', isDangerous: true,
  body: [h('p', {}, 'This node has no leader, so its data may lack writes that the cluster has ',
    'acknowledged. For a complete backup, wait for a leader, or use another member.')],
});

function downloadCard() {
  const status = h('div', { id: 'backup-status' });
  const start = button('Download backup', async () => {
    const isStale = isLeaderless();
    if (!isStale || await askForStale())
      run(start, status, (progress, signal) => download(isStale, progress, signal));
  }, { id: 'backup-download', class: 'primary' });
  return h('section', { class: 'card padded' }, h('h2', {}, 'Download'),
    h('p', {}, 'Writes go on meanwhile. The file is not encrypted, and holds every value and the ',
      'hashes of the tokens. ', h('code', {}, 'dkvctl snapshot verify'), ' checks it.'),
    h('div', { class: 'actions' }, start), status);
}

/** @param {{leases: number, leased_keys: number}} counts */
const leasesOf = ({ leases, leased_keys: keys }) =>
  `${plural(leases, 'lease')} with ${plural(keys, 'key')} or ${keys === 1 ? 'lock' : 'locks'}`;

/** @param {any} answer of PUT /snapshot */
const restored = ({ keys, revision, tokens, backup, replaced, ...counts }) => notice('good',
  `Restored ${plural(keys, 'key')} from the backup of ${backup.cluster} at ${date(backup.time)}. `,
  'The revision is now ', revisionText(revision), `, and the tokens were ${tokens}.`,
  replaced.leases > 0 &&
    ` Dropped the cluster's ${leasesOf(replaced)}; their holders are not told.`,
  counts.leases > 0 && ` Restored the backup's ${leasesOf(counts)}.`,
  ' To undo this, restore ', h('code', {}, replaced.file), ` from ${replaced.node}.`);

function restoreCard() {
  const status = h('div', { id: 'restore-status' });
  const picker = h('input', { id: 'restore-file', type: 'file', required: true });
  const tokens = select('restore-tokens', [
    ['', "Keep the cluster's"], ['keep', "Keep the cluster's, even if that opens closed keys"],
    ['backup', "Take the backup's"],
  ]);
  const locks = select('restore-locks', [
    ['', 'Refuse while a lock is held'], ['end', 'End them'],
  ]);
  const start = h('button', { id: 'restore', class: 'danger' }, 'Restore…');

  /** @param {Event} event */
  async function submit(event) {
    event.preventDefault();
    const [file] = picker.files || [];
    const keys = monitor.node && monitor.node.keys;
    if (await ask({
      title: 'Replace all data of the cluster?', confirm: 'Restore', isDangerous: true,
      body: [
        h('p', {}, `${keys ? `The ${plural(keys, 'key')}` : 'All keys'}, all leases and all locks `,
          'are replaced by those of ', h('code', {}, file.name), ` (${size(file.size)}). `,
          'Writes are refused for a moment, and watches end.'),
        h('p', {}, 'The leader first saves the current data, so that you can undo this.'),
        tokens.value === 'backup' && notice('warn', "The backup's tokens and users will open " +
          'this cluster. Revoked ones may return, and yours may go.'),
        locks.value !== '' && notice('warn', 'Others can take locks before their holders know.'),
      ],
    })) {
      const query = [tokens.value && `tokens=${tokens.value}`, locks.value && 'locks=end']
        .filter(Boolean).join('&');
      run(start, status, (progress, signal) =>
        api.upload(`snapshot${query && '?'}${query}`, file,
          sent => progress(sent, file.size), signal).then(restored));
    }
  }

  return h('form', { class: 'card padded', onsubmit: submit }, h('h2', {}, 'Restore'),
    h('p', {}, 'All members switch to the backup at once. A corrupted file changes nothing.'),
    field('Backup file', picker), field('Tokens, users and roles', tokens),
    field('Locks', locks), h('div', { class: 'actions' }, start), status);
}

/** @param {NodeStatus} node */
const schedule = ({ name, backup }) => [
  h('h2', {}, `Scheduled backups on ${name}`),
  backup.interval_s === 0 ?
    h('p', {}, 'This node has no schedule. Set ', h('code', {}, 'backup.interval'),
      ' in its dkv.conf; other members may have their own.') :
    facts([
      ['Interval', duration(backup.interval_s)],
      ['Last attempt', badge(backup.result, { ok: 'good', failed: 'bad' }[backup.result] || '')],
      ['Newest', backup.age_s === null ? 'none yet' : `${duration(backup.age_s)} ago`],
    ]),
  backup.error && notice('bad', backup.error),
];

const flush = () => ask({
  title: 'Upload to the archive now?', confirm: 'Upload',
  body: [h('p', {}, 'This waits until the archive has every write that has been acknowledged.')],
  async action() {
    const { revision } = await api.json('archive/flush',
      { method: 'POST', query: { wait: '60s' }, isRead: true, timeoutMs: 90000 });
    toast('The archive has revision ', revisionText(revision), '.');
  },
});

/** @param {NodeStatus} node */
const archiveState = ({ archive }) => [
  h('div', { class: 'toolbar' }, h('h2', {}, 'Archive'),
    archive && isAdmin() && button('Upload now…', flush, { id: 'flush', class: 'small' })),
  !archive ? h('p', {}, 'There is none. With ', h('code', {}, 'archive.url'), ', the leader ',
    'uploads all writes to S3 or a directory, for point-in-time recovery.') :
    facts([
      ['State', archive.error ? badge('failing', 'bad') :
        archive.recoverable === false ? badge('not recoverable', 'bad') :
          archive.behind ? badge('behind', 'warn') : badge('ok', 'good')],
      ['Revision', archive.revision === null ? 'unknown' : revisionText(archive.revision)],
      ['Lag', duration(archive.lag_ms / 1000)],
      ['Recovery', archive.recoverable === null ? 'not checked yet' :
        archive.recoverable ? badge('would work', 'good') : badge('would not work', 'bad')],
      ['Backlog', size(archive.backlog_bytes)],
      ['Newest base', archive.base_time && date(archive.base_time)],
    ]),
  archive && archive.error && notice('bad', archive.error),
  archive && archive.next_step && h('p', {}, archive.next_step),
  archive && h('small', {}, h('code', {}, 'dkvd --archive-extract'),
    ' makes a backup of any archived time, which you can restore here.'),
];

const fileStatus = h('div', { id: 'file-status' });

/** @param {BackupFile} backup */
function downloadFile({ name, size_bytes: total }) {
  if (fileStatus.querySelector('progress')) {
    toast('Another backup is being downloaded. Wait for it, or cancel it.');
    return;
  }
  run(null, fileStatus, async (progress, signal) => {
    const path = api.pathOf('backups', keyOfText(name));
    const blob = await receive(await api.open(path, { signal }),
      bytes => total && bytes < total && progress(bytes, total), `fetch /${path} with curl`);
    saveFile(blob, name);
    return notice('good', 'Downloaded ', h('code', {}, name), `, ${size(blob.size)}.`);
  });
  fileStatus.scrollIntoView({ block: 'nearest' });
}

/** @type {ListSpec<BackupFile>} */
const FILES = {
  id: 'backup-files', label: 'Backups on this node',
  whenEmpty: 'The schedule saves them, and the leader does before a restore.',
  async load({ after }) {
    const page = await api.json('backups', { query: { after, limit: PAGE_ROWS } });
    return { rows: page.backups, next: page.next };
  },
  idOf: backup => backup.name,
  columns: [
    ['Time', backup => date(backup.time), 'title nowrap'],
    ['Kind', backup => [backup.kind === 'replaced' ? 'before a restore' : backup.kind, ' ',
      backup.other_identity && badge('other cluster, or 0.3', 'warn')], 'wide'],
    ['Size', backup => backup.size_bytes === null ? badge('unreadable', 'bad') :
      size(backup.size_bytes), 'nowrap'],
    ['Revision', backup => revisionText(backup.revision), 'full'],
    ['File', backup => h('code', {}, backup.file), 'full'],
    ['Actions', backup => backup.size_bytes !== null && (!backup.other_identity || isAdmin()) &&
      h('div', { class: 'actions' }, button('Download', () => downloadFile(backup),
        { class: 'small', 'aria-label': `Download ${backup.name}` })), 'buttons'],
  ],
};

const [downloading, restoring] = [downloadCard(), restoreCard()];

/** @param {AbortSignal} signal @returns {View} */
export function backups(signal) {
  const [scheduled, archived] = ['schedule', 'archive'].map(id =>
    h('section', { id, class: 'card padded ages' }));
  observe(signal, () => {
    patch(scheduled, monitor.node && schedule(monitor.node));
    patch(archived, monitor.node && archiveState(monitor.node));
  });
  return { element: h('div', { class: 'stack' },
    heading('Backups', 'One file with all keys, leases, tokens and users at one revision.'),
    h('div', { class: 'pair' }, scheduled, archived),
    h('div', { class: 'pair' }, downloading, isAdmin() && restoring),
    liveList(signal, FILES), fileStatus) };
}

// Samples this node's /metrics, and keeps the recent history for the plots.
import * as api from './api.js';
import { monitor } from './monitor.js';
import { every } from './poll.js';

export const SAMPLE_MS = 2000;
export const HISTORY_MS = 600000;
const WINDOW_MS = 11000;

// The page's own polls, probes and backups would distort the latency of keys.
const OF_KEYS = /route="\/(kv|key|txn)|method="(Range|Put|DeleteRange|Txn)"/;

/** @type {Sample[]} */
export const samples = [];
/** @type {Scrape[]} */
let recent = [];

/** @param {string} text @returns {Scrape} */
function parse(text) {
  /** @type {Scrape} */
  const scrape = { time: Date.now(), gauges: new Map(), requests: new Map(), syncs: new Map() };
  for (const [, name, labels, value] of text.matchAll(/^dkv_(\w+)(\{.*\})? (\S+)$/gm)) {
    const histogram = name === 'wal_fsync_duration_seconds_bucket' ? scrape.syncs :
      name.endsWith('_request_duration_seconds_bucket') && OF_KEYS.test(labels) && scrape.requests;
    const le = histogram && /\ble="([^"]+)"/.exec(labels);
    if (histogram && le) {
      const bound = le[1] === '+Inf' ? Infinity : Number(le[1]);
      histogram.set(bound, (histogram.get(bound) || 0) + Number(value));
    } else if (!labels) {
      scrape.gauges.set(name, Number(value));
    }
  }
  return scrape;
}

/**
 * Interpolates within a bucket, as Prometheus does.
 * @param {number} q @param {Histogram} now @param {Histogram} before
 */
function quantile(q, now, before) {
  /** @param {number} bound */
  const added = bound => (now.get(bound) || 0) - (before.get(bound) || 0);
  const rank = q * added(Infinity);
  let lower = 0;
  if (rank <= 0) return NaN;
  for (const bound of now.keys()) {
    if (bound !== Infinity && added(bound) >= rank)
      return lower + (bound - lower) * (rank - added(lower)) / (added(bound) - added(lower));
    if (bound !== Infinity) lower = bound;
  }
  return lower;
}

/** @param {Scrape} now @param {Scrape} before @returns {Sample} */
function sampleOf(now, before) {
  /** @type {(scrape: Scrape, name: string) => number} */
  const gauge = (scrape, name) => Number(scrape.gauges.get(name));
  const commits = gauge(now, 'raft_commit_index') - gauge(before, 'raft_commit_index');
  const rates = monitor.node ? monitor.node.rates : { reads: NaN, writes: NaN };
  return {
    time: now.time,
    ...rates,
    commits: commits < 0 ? NaN : commits * 1000 / (now.time - before.time),
    requestMedian: quantile(0.5, now.requests, before.requests),
    requestTail: quantile(0.99, now.requests, before.requests),
    syncMedian: quantile(0.5, now.syncs, before.syncs),
    syncTail: quantile(0.99, now.syncs, before.syncs),
    storage: gauge(now, 'storage_size_bytes'),
    log: gauge(now, 'wal_size_bytes'),
  };
}

async function sample() {
  const text = !monitor.problem && await api.text('metrics', { timeoutMs: 5000 }).catch(() => '');
  if (!text) {
    // The node may restart, which resets its counters.
    recent = [];
    return;
  }
  const scrape = parse(text);
  recent = [...recent, scrape].filter(old => scrape.time - old.time < WINDOW_MS);
  samples.push(sampleOf(scrape, recent[0]));
  while (scrape.time - samples[0].time > HISTORY_MS) samples.shift();
}

/** @param {AbortSignal} signal */
export const startSampling = signal => every(SAMPLE_MS, signal, sample);

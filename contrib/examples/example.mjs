// This program uses dkv's REST API as docs/rest.md describes it, and outlasts the loss of a node.
// It needs only the standard library of Node.js. README.md has its commands.
import { randomUUID } from 'node:crypto';
import process from 'node:process';

const REQUEST_TIMEOUT_MS = 10000;
const RETRY_PERIOD_MS = 120000; // The cluster remembers an Idempotency-Key for five minutes.
const WATCH_SILENCE_MS = 15000; // A node sends a line every 5 s.
const LOCK_TTL_MS = 10000;
const LOCK_WAIT_MS = 5000; // It is shorter than REQUEST_TIMEOUT_MS.
const PAUSE_MS = 100;

/**
 * @typedef {{method?: string, body?: string, headers?: Record<string, string>,
 *   timeoutMs?: number}} Options The timeout is that of each attempt.
 * @typedef {{status: number, etag: string | null, body: string}} Answer
 * @typedef {{identity: string | null, revision: number}} Position
 *   Where a watch resumes. Revisions count only within one identity.
 * @typedef {{type: 'put' | 'delete', key?: string, key_b64?: string, value?: string,
 *   value_b64?: string}} Change
 * @typedef {{revision: number, events: Change[], reset?: string, synced?: boolean}} WatchLine
 * @typedef {{name: string, fence: number, lease: string}} Lock
 */

// Requests

const endpoints = (process.env.DKVCTL_ENDPOINTS || 'http://127.0.0.1:8500').split(',')
  .map(endpoint => endpoint.trim().replace(/\/+$/, ''));
/** @type {Record<string, string>} */
const credentials = process.env.DKVCTL_TOKEN ? { Authorization: `Bearer ${process.env.DKVCTL_TOKEN}` } : {};
let current = 0; // The program stays with one node until that fails.

/** An answer that the caller did not expect. */
class Refusal extends Error {
  /** @param {number} status @param {string} body */
  constructor(status, body) {
    super(`status ${status}: ${body.trim()}`);
    this.status = status;
  }
}

/**
 * Whether another attempt or another node may succeed.
 * @param {unknown} error @returns {boolean}
 */
function isTransient(error) {
  return !(error instanceof Refusal) || [429, 502, 503, 504].includes(error.status);
}

/**
 * fetch() keeps the reason of a failed connection in `cause`.
 * @param {unknown} error @returns {string}
 */
function describe(error) {
  return error instanceof Error ? String(error.cause || error.message) : String(error);
}

/** @param {number} ms @returns {Promise<void>} */
function sleep(ms) {
  return new Promise(resolve => setTimeout(resolve, ms));
}

/**
 * Asks one node, and fails unless the answer has one of the expected statuses.
 * @param {number} node @param {string} path @param {number[]} expected @param {Options} options
 * @returns {Promise<Answer>}
 */
async function attempt(node, path, expected, options = {}) {
  const { method, body, headers, timeoutMs = REQUEST_TIMEOUT_MS } = options;
  const stop = new AbortController();
  const timer = setTimeout(() => stop.abort(), timeoutMs);
  try {
    const response = await fetch(endpoints[node] + path,
      { method, body, headers: { ...credentials, ...headers }, signal: stop.signal });
    const text = await response.text();
    if (!expected.includes(response.status)) throw new Refusal(response.status, text);
    return { status: response.status, etag: response.headers.get('ETag'), body: text };
  } finally {
    clearTimeout(timer);
  }
}

/** @param {number} node @param {unknown} why @returns {Promise<void>} */
function leave(node, why) {
  console.error(`${endpoints[node]}: ${describe(why)}; trying again`);
  if (current === node) current = (node + 1) % endpoints.length;
  return sleep(5 * PAUSE_MS);
}

/**
 * Repeats the request until a node answers it, so a write needs an Idempotency-Key or a ticket.
 * @param {string} path @param {number[]} expected @param {Options} options
 * @returns {Promise<Answer>}
 */
async function request(path, expected, options = {}) {
  for (const deadline = Date.now() + RETRY_PERIOD_MS; ;) {
    const node = current;
    try {
      return await attempt(node, path, expected, options);
    } catch (error) {
      if (!isTransient(error) || Date.now() > deadline) throw error;
      await leave(node, error);
    }
  }
}

// Following a prefix

/** @param {string | undefined} text @param {string | undefined} base64 @returns {string} */
function show(text, base64) {
  return base64 ? `base64:${base64}` : JSON.stringify(text);
}

/** @param {WatchLine} line @returns {void} */
function printLine(line) {
  if (line.reset) console.log('reset');
  for (const e of line.events) {
    if (e.type === 'put') console.log('put', show(e.key, e.key_b64), show(e.value, e.value_b64));
    else console.log('delete', show(e.key, e.key_b64));
  }
  if (line.synced) console.log('synced');
}

/**
 * Yields the complete lines of a response, and fails after a silence.
 * @param {string} url @returns {AsyncGenerator<string>}
 */
async function* readLines(url) {
  const stop = new AbortController();
  let silence = setTimeout(() => stop.abort(), WATCH_SILENCE_MS);
  try {
    const response = await fetch(url, { headers: credentials, signal: stop.signal });
    if (!response.ok || !response.body) throw new Refusal(response.status, await response.text());
    // A chunk may end within a line, and within a character.
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let rest = '', chunk; !(chunk = await reader.read()).done;) {
      clearTimeout(silence);
      silence = setTimeout(() => stop.abort(), WATCH_SILENCE_MS);
      const lines = chunk.value.split('\n');
      lines[0] = rest + lines[0];
      rest = lines.pop() || '';
      yield* lines;
    }
  } finally {
    clearTimeout(silence);
    stop.abort();
  }
}

/**
 * Prints what one node sends, and throws why that has ended.
 * @param {number} node @param {string} prefix @param {Position} at @returns {Promise<never>}
 */
async function watch(node, prefix, at) {
  const { identity } = JSON.parse((await attempt(node, '/node', [200])).body);
  if (!identity) throw new Error('the node has no identity yet');
  // A cluster that was rebuilt from nothing has other revisions.
  if (identity !== at.identity) Object.assign(at, { identity, revision: 0 });
  const query = `prefix=${encodeURIComponent(prefix)}&initial=1&since=${at.revision}`;
  for await (const text of readLines(`${endpoints[node]}/watch?${query}`)) {
    const line = JSON.parse(text);
    if (!line.events) throw new Refusal(line.status, text);
    printLine(line);
    at.revision = line.revision;
  }
  throw new Error('the watch has ended');
}

/**
 * Prints the keys under the prefix, and then each change once.
 * @param {string} prefix @returns {Promise<never>}
 */
async function follow(prefix) {
  for (const at = { identity: null, revision: 0 }; ;) {
    const node = current;
    const why = await watch(node, prefix, at).catch(error => error);
    if (!isTransient(why)) throw why;
    await leave(node, why);
  }
}

// Compare and swap

/**
 * Gives 0 and no ETag for a key that does not exist.
 * @param {string} key @returns {Promise<{count: number, etag: string | null}>}
 */
async function readCounter(key) {
  const { status, etag, body } = await request(`/kv/${encodeURIComponent(key)}`, [200, 404]);
  if (status === 404) return { count: 0, etag: null };
  if (!/^-?\d{1,15}$/.test(body)) throw new Error(`the value of "${key}" is not a whole number`);
  return { count: Number(body), etag };
}

/**
 * Adds 1 to the key, and gives the new value.
 * @param {string} key @returns {Promise<number>}
 */
async function increment(key) {
  for (;;) {
    const { count, etag } = await readCounter(key);
    // Without this key, a repetition after a lost answer would get 412 from its own write.
    const headers = {
      'Idempotency-Key': randomUUID(), [etag ? 'If-Match' : 'If-None-Match']: etag || '*',
    };
    const { status } = await request(`/kv/${encodeURIComponent(key)}`, [201, 204, 412],
      { method: 'PUT', body: String(count + 1), headers });
    if (status !== 412) return count + 1;
  }
}

// Locks

/**
 * Waits for the lock. Each acquisition has its own ticket, and so its own lease.
 * @param {string} name @returns {Promise<Lock>}
 */
async function acquire(name) {
  const query = `ttl=${LOCK_TTL_MS}ms&wait=${LOCK_WAIT_MS}ms&ticket=${randomUUID()}&keep=1`;
  for (;;) {
    const { status, body } =
      await request(`/lock/${encodeURIComponent(name)}?${query}`, [200, 409], { method: 'POST' });
    if (status === 200) return { name, ...JSON.parse(body) };
  }
}

/**
 * Runs the work while it holds the lock. If a renewal fails, the fence stops the holder's writes.
 * @template T
 * @param {string} name @param {(held: Lock) => Promise<T>} work @returns {Promise<T>}
 */
async function withLock(name, work) {
  const held = await acquire(name);
  const renewals = setInterval(() => {
    request(`/leases/${held.lease}/renew`, [200], { method: 'POST', timeoutMs: LOCK_TTL_MS / 4 })
      .catch(() => clearInterval(renewals));
  }, LOCK_TTL_MS / 4);
  try {
    return await work(held);
  } finally {
    clearInterval(renewals);
    // 412 means that the lock is gone already. After a failure it ends with its TTL.
    await request(`/lock/${encodeURIComponent(name)}?fence=${held.fence}`, [204, 412],
      { method: 'DELETE' }).catch(error => console.error(`releasing "${name}": ${describe(error)}`));
  }
}

/**
 * Writes only if the lock is still held, and tells whether it was.
 * @param {Lock} held @param {string} key @param {string} value @returns {Promise<boolean>}
 */
async function putFenced(held, key, value) {
  const txn = { if: [{ key: held.name, created: held.fence }], then: [{ put: { key, value } }] };
  const { body } = await request('/txn', [200],
    { method: 'POST', body: JSON.stringify(txn), headers: { 'Idempotency-Key': randomUUID() } });
  return JSON.parse(body).succeeded;
}

/**
 * Is like increment(), but keeps others out with the lock KEY.lock.
 * @param {string} key @returns {Promise<number>}
 */
async function incrementLocked(key) {
  for (;;) {
    const written = await withLock(`${key}.lock`, async held => {
      const { count } = await readCounter(key);
      await sleep(PAUSE_MS); // This stands for the work that needs the lock.
      return await putFenced(held, key, String(count + 1)) ? count + 1 : null;
    });
    if (written !== null) return written;
  }
}

// The command line

/** @param {string[]} args @returns {Promise<void>} */
async function run(args) {
  const [command, key, times = '1'] = args;
  const step = new Map([['swap', increment], ['lock', incrementLocked]]).get(command);
  const bad = endpoints.find(endpoint => !/^https?:\/\//.test(endpoint));
  if (bad !== undefined)
    throw new Error(`DKVCTL_ENDPOINTS: "${bad}" does not begin with http:// or https://`);
  if (command === 'follow' && args.length === 2) await follow(key);
  if (!step || !key || args.length > 3 || !/^[1-9]\d*$/.test(times))
    throw new Error('usage: example.mjs follow PREFIX | swap KEY [TIMES] | lock KEY [TIMES]');
  for (let i = 0; i < Number(times); i++) {
    console.log(String(await step(key)));
    await sleep(PAUSE_MS);
  }
}

run(process.argv.slice(2)).catch(error => {
  console.error(describe(error));
  process.exitCode = 1;
});

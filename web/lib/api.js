// Requests to the node that served the page.
import { percentEncode } from './bytes.js';
import { sentence } from './format.js';

const TOKEN_ITEM = 'dkv.token';
const TIMEOUT_MS = 30000;
// The monitor asks more often, so reads seldom wait for a check of their own.
const CHECK_VALID_MS = 1000;
// The check needs a token, so it cannot come before signing in.
const UNCHECKED_PATHS = ['node', 'access/login', 'access/self'];
const UNKNOWN_OUTCOME = ' The change may have taken effect; check before you repeat it.';

export class ApiError extends Error {
  /** @param {string} message @param {string} code @param {number} status 0 without an answer */
  constructor(message, code, status) {
    super(message);
    this.code = code;
    this.status = status;
  }
}

/** @param {unknown} error */
export const codeOf = error => error instanceof ApiError ? error.code : '';

/** @type {(error: ApiError) => void} */
let onRefused = () => {};

/** @param {typeof onRefused} listener called when the node does not accept the token */
export function whenRefused(listener) {
  onRefused = listener;
}

/** @param {string | null} token kept until the tab closes */
export function setToken(token) {
  if (token === null) sessionStorage.removeItem(TOKEN_ITEM);
  else sessionStorage.setItem(TOKEN_ITEM, token);
}

export const getToken = () => sessionStorage.getItem(TOKEN_ITEM);

/** @param {Key[]} segments @throws {Error} for one that the browser would resolve */
export const pathOf = (...segments) => segments.map(segment => {
  if (segment === '.' || segment === '..')
    throw new Error(`A browser cannot send the name “${segment}” in a URL. Use dkvctl.`);
  return percentEncode(segment).replaceAll('/', '%2F');
}).join('/');

/** @param {boolean} isWrite */
const noAnswer = isWrite =>
  new ApiError(`The node does not answer.${isWrite ? UNKNOWN_OUTCOME : ''}`, 'no_answer', 0);

/** @param {any} problem a problem document @param {string | null} token that the request had */
function errorOf(problem, token) {
  const cause = sentence([problem.title, problem.detail].filter(Boolean).join(': '));
  const error = new ApiError(cause + (problem.outcome === 'unknown' ? UNKNOWN_OUTCOME : ''),
    problem.code, problem.status);
  if (error.status === 401 && token === getToken()) onRefused(error);
  return error;
}

/** @param {number} status @param {string} body which a proxy may have written */
function problemOf(status, body) {
  try {
    const problem = JSON.parse(body);
    if (typeof problem.code === 'string') return problem;
  } catch (_) {
    // The status is all that is known.
  }
  return { title: `The request failed with HTTP status ${status}`, code: 'http', status };
}

/** @param {ApiOptions} options */
const isWrite = ({ method, isRead }) => method !== undefined && !isRead;

/** The cluster that the page began with, and the one that its address has given last. */
const cluster = {
  first: { name: '', identity: '' }, last: { name: '', identity: '' }, checkedAt: 0,
};

// Most clusters have the default name, so only their identities tell them apart.
function requireFirstCluster() {
  const { first, last } = cluster;
  if (last.name === first.name && last.identity === first.identity) return;
  const other = last.name === first.name ? 'another one of that name' : `“${last.name}”`;
  throw new ApiError(`This page began with the cluster “${first.name}”, but its address now ` +
    `leads to ${other}. Reload it to work there.`, 'wrong_cluster', 0);
}

/** @param {ApiOptions} [options] @returns {Promise<NodeStatus>} */
async function node(options) {
  const status = await parse('node', options).finally(() => { cluster.checkedAt = Date.now(); });
  const { first, last } = cluster;
  // A node has no identity until it has joined its cluster.
  last.name = status.cluster_name || last.name;
  last.identity = status.identity || last.identity;
  first.name = first.name || last.name;
  first.identity = first.identity || last.identity;
  requireFirstCluster();
  return status;
}

/**
 * A tunnel or a load balancer can lead to another cluster at any time.
 * @param {boolean} isStrict an earlier check does not count @param {AbortSignal} [signal]
 */
async function checkCluster(isStrict, signal) {
  // A proxy may hide the route, and the request itself reports any other failure.
  if (isStrict || Date.now() - cluster.checkedAt > CHECK_VALID_MS)
    await node({ signal }).catch(() => {});
  requireFirstCluster();
}

/**
 * Resolves when the headers of a successful response have arrived. It has no time-out.
 * @param {string} path without the first slash @param {ApiOptions} options
 */
export async function open(path, options) {
  if (!UNCHECKED_PATHS.includes(path))
    await checkCluster(isWrite(options) || path === 'watch', options.signal);
  const { method, query = {}, body, signal } = options;
  const token = getToken();
  const search = Object.entries(query).filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name}=${percentEncode(String(value))}`).join('&');
  const headers = new Headers(token === null ? {} : { Authorization: `Bearer ${token}` });
  if (body !== undefined) headers.set('Content-Type', 'application/json');
  const response = await fetch(`../${path}${search && '?'}${search}`,
    { method, headers, signal, cache: 'no-store', body: JSON.stringify(body) })
    .catch(() => Promise.reject(noAnswer(isWrite(options))));
  if (response.ok) return response;
  throw errorOf(problemOf(response.status, await response.text().catch(() => '')), token);
}

/** @param {string} path @param {ApiOptions} [options] */
export async function text(path, options = {}) {
  const control = new AbortController();
  const abort = () => control.abort();
  const timer = setTimeout(abort, options.timeoutMs || TIMEOUT_MS);
  if (options.signal) options.signal.addEventListener('abort', abort);
  try {
    const response = await open(path, { ...options, signal: control.signal });
    return await response.text().catch(() => Promise.reject(noAnswer(isWrite(options))));
  } finally {
    clearTimeout(timer);
    if (options.signal) options.signal.removeEventListener('abort', abort);
  }
}

/** @param {string} path @param {ApiOptions} [options] @returns {Promise<any>} */
const parse = async (path, options) => JSON.parse(await text(path, options) || 'null');

/** @type {typeof parse} */
export const json = (path, options) => path === 'node' ? node(options) : parse(path, options);

/**
 * Uses XMLHttpRequest, because fetch does not report the progress of an upload.
 * @param {string} path @param {Blob} file @param {(sent: number) => void} onProgress
 * @param {AbortSignal} signal
 * @returns {Promise<any>}
 */
const send = (path, file, onProgress, signal) => new Promise((resolve, reject) => {
  const request = new XMLHttpRequest();
  const token = getToken();
  request.open('PUT', `../${path}`);
  if (token !== null) request.setRequestHeader('Authorization', `Bearer ${token}`);
  request.upload.onprogress = event => onProgress(event.loaded);
  request.onloadend = () => {
    if (request.status === 200) resolve(request.responseText);
    else if (request.status === 0) reject(noAnswer(true));
    else reject(errorOf(problemOf(request.status, request.responseText), token));
  };
  signal.addEventListener('abort', () => request.abort());
  request.send(file);
}).then(JSON.parse);

/** @type {typeof send} */
export async function upload(path, file, onProgress, signal) {
  await checkCluster(true, signal);
  if (signal.aborted) throw noAnswer(false);
  return send(path, file, onProgress, signal);
}

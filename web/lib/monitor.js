// Follows the state of this node and, through it, the leader's view of the members.
import * as api from './api.js';
import { every, isActive } from './poll.js';

const NODE_MS = 500;
const MEMBERS_MS = 900;
const SILENCE_MS = 1200;
const MEMBERS_VALID_MS = 3000;

export const monitor = {
  /** @type {NodeStatus | null} */
  node: null,
  /** When the node last answered. */
  nodeTime: 0,
  /** Why `node` is out of date, or "". */
  problem: '',
  /** @type {Member[] | null} null unless the present leader has answered recently */
  members: null,
};

const changes = new EventTarget();
const notify = () => changes.dispatchEvent(new Event('change'));

/** @type {Pending | null} */
let pending = null;
let membersTime = 0;

/** @param {AbortSignal} signal @param {() => void} f called now and after each poll */
export function observe(signal, f) {
  changes.addEventListener('change', f, { signal });
  f();
}

/**
 * A hung process keeps its connections.
 * @param {Peer} peer
 */
export const answers = peer => peer.connected && !peer.silent;

/** @param {NodeStatus} node */
export const hasLeader = node => node.leader !== null &&
  !node.peers.some(peer => peer.name === node.leader && !answers(peer));

export const isLeaderless = () => monitor.node !== null && !hasLeader(monitor.node);

/** Without a leader, what this node has is better than nothing. The banner says so. */
export const consistency = () => isLeaderless() ? 'stale' : undefined;

async function pollMembers() {
  const own = pending = { control: new AbortController(), time: Date.now() };
  const answer = await api.json('cluster/members', { signal: own.control.signal })
    .catch(() => null);
  if (pending !== own) return;
  pending = null;
  membersTime = own.time;
  monitor.members = answer && answer.members;
  notify();
}

/** @param {NodeStatus} node */
function accept(node) {
  const old = monitor.node;
  if (!hasLeader(node) || !old || old.leader !== node.leader || old.term !== node.term) {
    if (pending) pending.control.abort();
    pending = monitor.members = null;
    membersTime = 0;
  }
  if (pending && Date.now() - pending.time > MEMBERS_VALID_MS) monitor.members = null;
  Object.assign(monitor, { node, nodeTime: Date.now(), problem: '' });
  if (hasLeader(node) && !pending && Date.now() - membersTime > MEMBERS_MS) pollMembers();
}

async function pollNode() {
  // A hung node must show long before the request times out.
  const watchdog = setInterval(() => {
    if (!isActive()) return;
    monitor.problem = 'The node does not answer.';
    notify();
  }, SILENCE_MS);
  try {
    accept(await api.json('node', { timeoutMs: 10000 }));
  } catch (error) {
    // The sign-in form reports a refused token, and the next token must not inherit that.
    monitor.problem =
      api.codeOf(error) === 'token_needed' ? '' : /** @type {Error} */ (error).message;
  }
  clearInterval(watchdog);
  notify();
}

/** @param {AbortSignal} signal */
export const startMonitor = signal => every(NODE_MS, signal, pollNode);

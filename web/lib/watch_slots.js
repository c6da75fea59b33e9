// A browser opens only six HTTP/1.1 connections to a host, for all its windows together. So the
// windows tell each other of their watches, and only the newest ones keep a connection.
import { every } from './poll.js';

const SLOTS = 4;
const ANNOUNCE_MS = 1000;
const VALID_MS = 3000;

const channel = new BroadcastChannel('dkv.watches');
const changes = new EventTarget();
/** @type {Map<number, number>} when each watch was last announced; its id is its start time */
const announced = new Map();

/** @param {{id: number, hasEnded?: boolean}} message */
function note({ id, hasEnded }) {
  announced.set(id, Date.now());
  if (hasEnded) announced.delete(id);
  for (const [other, time] of announced) if (Date.now() - time > VALID_MS) announced.delete(other);
  changes.dispatchEvent(new Event('change'));
}

/** @type {typeof note} */
function announce(message) {
  channel.postMessage(message);
  note(message);
}

channel.onmessage = (/** @type {MessageEvent} */ event) => note(event.data);

/**
 * Asks for a slot until the signal aborts.
 * @param {AbortSignal} signal
 * @returns {WatchSlot}
 */
export function requestSlot(signal) {
  const id = Date.now() + Math.random();
  const isHeld = () => [...announced.keys()].filter(other => other > id).length < SLOTS;
  every(ANNOUNCE_MS, signal, () => announce({ id }));
  signal.addEventListener('abort', () => announce({ id, hasEnded: true }));
  return { isHeld,
    whenLost: (f, until) =>
      changes.addEventListener('change', () => isHeld() || f(), { signal: until }) };
}

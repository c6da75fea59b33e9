// A watch that resumes after a failure, and pauses while the tab is hidden.
import * as api from './api.js';
import { keyOf } from './bytes.js';
import { isLeaderless } from './monitor.js';
import { every, pause } from './poll.js';
import { requestSlot } from './watch_slots.js';

// The node sends a line at least every 5 s.
const SILENCE_MS = 12000;
// Beyond this many events a second, listing again is cheaper for the node and for the browser.
const FLOOD = 2000;

/**
 * Reads the lines of a stream until it ends, or `onLine` returns false.
 * @param {ApiOptions['query']} query @param {AbortSignal} signal
 * @param {WatchSlot} slot @param {(line: any) => boolean} onLine
 */
async function stream(query, signal, slot, onLine) {
  const control = new AbortController();
  const abort = () => control.abort();
  let timer = setTimeout(abort, SILENCE_MS);
  slot.whenLost(abort, control.signal);
  signal.addEventListener('abort', abort);
  document.addEventListener('visibilitychange', abort);
  try {
    const { body } = await api.open('watch', { query, signal: control.signal });
    const reader = /** @type {ReadableStream} */ (body).pipeThrough(new TextDecoderStream())
      .getReader();
    let rest = '';
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      clearTimeout(timer);
      timer = setTimeout(abort, SILENCE_MS);
      const lines = (rest + chunk.value).split('\n');
      rest = lines.pop() || '';
      if (!lines.every(line => onLine(JSON.parse(line)))) return;
    }
  } finally {
    abort();
    clearTimeout(timer);
    signal.removeEventListener('abort', abort);
    document.removeEventListener('visibilitychange', abort);
  }
}

/**
 * @param {KeyRange} range @param {AbortSignal} signal
 * @param {Watcher} watcher
 */
export function watch(range, signal, { onReset, onChanges, onState = () => {} }) {
  /** @type {number | undefined} */
  let since;
  let [second, seen] = [0, 0];
  const slot = requestSlot(signal);

  /** @param {any} line */
  function onLine(line) {
    // The next attempt finds out about a refused token, which may have been replaced by then.
    if (line.code) throw new api.ApiError(line.detail, line.code, line.status);
    if (since === undefined) onReset();
    since = line.revision;
    if (Date.now() - second > 1000) [second, seen] = [Date.now(), 0];
    seen += line.events.length;
    if (seen > FLOOD) return false;
    onState('live');
    onChanges(line.events.map((/** @type {any} */ e) => ({ type: e.type, key: keyOf(e) })));
    return true;
  }

  every(1000, signal, async () => {
    seen = 0;
    const error = isLeaderless() || !slot.isHeld() ||
      await stream({ ...range, keys: 1, since }, signal, slot, onLine).catch(e => e);
    if (signal.aborted) return;
    const state = seen > FLOOD ? 'busy' : slot.isHeld() ? 'broken' : 'crowded';
    if (state !== 'broken' || ['compacted', 'future_revision'].includes(api.codeOf(error)))
      since = undefined;
    onState(state);
    if (state !== 'broken') {
      onReset();
      await pause(2000, signal);
    }
  });
}

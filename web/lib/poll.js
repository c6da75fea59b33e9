// Timers that pause while the tab is hidden or nobody is signed in.
import { session } from './session.js';

export const isActive = () => !document.hidden && session.isOpen;

/**
 * Ends early if the tab is shown or hidden, or the signal aborts.
 * @param {number} ms @param {AbortSignal} signal @returns {Promise<void>}
 */
export const pause = (ms, signal) => new Promise(resolve => {
  const timer = setTimeout(done, ms);
  function done() {
    clearTimeout(timer);
    document.removeEventListener('visibilitychange', done);
    signal.removeEventListener('abort', done);
    resolve();
  }
  document.addEventListener('visibilitychange', done);
  signal.addEventListener('abort', done);
});

/**
 * Runs the task now, and again `ms` after each end, so that requests never pile up.
 * @param {number} ms @param {AbortSignal} signal @param {() => unknown} task
 */
export async function every(ms, signal, task) {
  while (!signal.aborted) {
    if (isActive()) await task();
    await pause(ms, signal);
  }
}

// Modal questions and brief confirmations.
import { button, byId, failure, fill, h } from './dom.js';
import { monitor } from './monitor.js';

/**
 * Asks before an action. If the action fails, the dialog stays open and shows why. If it
 * succeeds, the window gets the event "confirmed", so that lists show the result at once.
 * @param {Question} question
 * @returns {Promise<boolean>} whether it was confirmed and has succeeded
 */
export function ask({ title, body, confirm, cancel = 'Cancel', isDangerous, action, done }) {
  const dialog = h('dialog', { id: 'dialog', 'aria-labelledby': 'dialog-title' });
  const problem = h('div', { id: 'dialog-error' });
  const no = cancel !== null && button(cancel, () => dialog.close(), { id: 'dialog-cancel' });
  const yes = h('button', { id: 'dialog-confirm', class: isDangerous ? 'danger solid' : 'primary' },
    confirm);
  const cluster = (monitor.node && monitor.node.cluster_name) || '';
  const where = cluster !== '' &&
    h('p', { id: 'dialog-cluster' }, 'Cluster: ', h('strong', {}, cluster));
  const form = h('form', { onsubmit: submit }, h('h2', { id: 'dialog-title' }, title), where, body,
    problem, h('div', { class: 'actions' }, no, yes));
  let isBusy = false;
  let isDone = false;

  /** @param {Event} event */
  async function submit(event) {
    event.preventDefault();
    if (isBusy) return;
    setBusy(true);
    fill(problem);
    try {
      if (action) await action();
      isDone = true;
    } catch (error) {
      fill(problem, failure(error));
    }
    setBusy(false);
    if (isDone) dialog.close();
  }

  /** @param {boolean} value */
  function setBusy(value) {
    isBusy = value;
    yes.setAttribute('aria-busy', String(value));
    if (no) no.disabled = value;
  }

  dialog.append(form);
  document.body.append(dialog);
  dialog.showModal();
  return new Promise(resolve => {
    // A request that is under way cannot be cancelled, so its result must be seen.
    dialog.addEventListener('cancel', event => isBusy && event.preventDefault());
    dialog.addEventListener('close', () => {
      if (isBusy) return dialog.showModal();
      dialog.remove();
      if (isDone && done) toast(done);
      if (isDone && action) dispatchEvent(new Event('confirmed'));
      return resolve(isDone);
    });
  });
}

export const askToDiscard = () => ask({ title: 'Discard your changes?', body: [],
  confirm: 'Discard', cancel: 'Keep editing', isDangerous: true });

/** A dialog that is busy or shows a secret stays. */
export const cancelDialogs = () => document.querySelectorAll('dialog').forEach(dialog =>
  dialog.querySelector('[aria-busy="true"], #token-secret') || dialog.close());

let toastTimer = 0;

/** @param {Children} children */
export function toast(...children) {
  fill(byId('toast'), h('p', {}, ...children));
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => fill(byId('toast')), 6000);
}

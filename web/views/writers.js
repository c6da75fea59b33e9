// The clients that write most at this node, and the dialog that limits one.
import * as api from '../lib/api.js';
import { escapeKey, keyOfText } from '../lib/bytes.js';
import { ask } from '../lib/dialog.js';
import {
  badge, button, empty, failure, field, h, heading, input, keyText, patch, table,
} from '../lib/dom.js';
import { NONE, count, exact } from '../lib/format.js';
import { every } from '../lib/poll.js';

/** @param {number | null} [present] */
export function limitField(present) {
  const box = input({ id: 'max-writes', inputmode: 'numeric', value: String(present || '') });
  return {
    element: field('Writes a second', box, 'At most, on each node. Leave it empty for no limit.'),
    value() {
      const text = box.value.trim();
      if (!/^\d{0,15}$/.test(text)) throw new Error(`“${text}” is not a whole number of writes.`);
      return text === '' ? null : Number(text);
    },
  };
}

/** @param {number} [limit] */
export const limitNote = limit => !!limit && h('small', {}, ` at most ${exact(limit)} writes/s`);

/** @param {string} kind token or user @param {Key} name @param {number | null} [present] */
export function setLimit(kind, name, present) {
  const limit = limitField(present);
  ask({
    title: `Limit the ${kind} ${escapeKey(name)}`, confirm: 'Save',
    done: 'The limit has been saved.',
    body: [limit.element, h('p', {}, 'Its reads, renewals and unlocks always pass.')],
    action: () => api.json(api.pathOf('access', `${kind}s`, name, 'limit'), limit.value() === null ?
      { method: 'DELETE' } : { method: 'PUT', body: { max_writes: limit.value() } }),
  });
}

/** @param {Writer} writer */
const limitButton = ({ kind, name, max_writes: limit }) => ['token', 'user'].includes(kind) &&
  button('Limit', () => setLimit(kind, keyOfText(name), limit),
    { class: 'small', 'aria-label': `Limit ${name}` });

/** @param {Writer[]} all */
const writerTable = all => all.length === 0 ?
  empty('No writers', 'No client has written through this node since it started.') :
  table('writers', 'Writers', all, ({ kind, name }) => `${kind} ${name}`, [
    ['Client', ({ kind, name }) => [keyText(keyOfText(name)), h('small', {}, ` ${kind}`)], 'title'],
    ['Writes/s', writer => count(writer.writes_per_s), 'number'],
    ['Refused/s', ({ refused_per_s: rate }) => rate ? badge(count(rate), 'warn') : '0', 'number'],
    ['Limit', writer => writer.max_writes ? exact(writer.max_writes) : NONE, 'number'],
    ['Writes', writer => exact(writer.writes), 'number'],
    ['Actions', writer => h('div', { class: 'actions' }, limitButton(writer)), 'buttons'],
  ]);

/** @param {AbortSignal} signal @returns {View} */
export function writers(signal) {
  const problem = h('div');
  const list = h('section', { class: 'card ages' });
  every(2000, signal, () => api.json('writers', { signal }).then(answer => {
    patch(list, writerTable(answer.writers));
    patch(problem);
  }, error => patch(problem, failure(error))));
  return { element: h('div', { class: 'stack' }, heading('Writers',
    'Who writes most through this node. dkvctl writers adds up all nodes.'), problem, list) };
}

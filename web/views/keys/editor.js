// The form that writes a key, but only if nobody else has written it since it was read.
import { escapeKey, firstDifference, unescapeBytes } from '../../lib/bytes.js';
import { ask, askToDiscard, toast } from '../../lib/dialog.js';
import {
  button, facts, failure, field, fill, h, input, keyText, notice, select,
} from '../../lib/dom.js';
import { exact, size } from '../../lib/format.js';
import { jsonText } from '../../lib/json.js';
import { may } from '../../lib/session.js';
import * as store from '../../lib/store.js';
import { valueEditor, valueViewer } from './value.js';

const LINE_FEED = 0x0a;

/** @param {Uint8Array} value */
function isLineWithLineFeed(value) {
  const end = value.indexOf(LINE_FEED);
  return end >= 0 && value.subarray(end).every(byte => byte === LINE_FEED);
}

/**
 * Enter in a field of one line is mostly meant to save it, and leaves a byte that nobody sees.
 * @param {Uint8Array} before @param {Uint8Array} value
 */
const confirmLineFeed = (before, value) =>
  !isLineWithLineFeed(value) || before[before.length - 1] === LINE_FEED || ask({
    title: 'Save with a line feed at the end?', confirm: 'Save anyway', cancel: 'Keep editing',
    body: [h('p', {}, 'The value has one line, and now ends in a line feed. Programs get that ' +
      'byte as a part of the value.')],
  });

/** @param {Entry | null} entry */
function expiryFields(entry) {
  const kind = select('expiry', []);
  const ttl = input({ id: 'ttl', placeholder: '30s, 10m, 12h or 7d' });
  const ttlField = field('TTL', ttl);
  let chosen = '';
  /** @type {string | undefined} */
  let lease;

  /**
   * Unless the user has chosen otherwise, the key keeps the lease that it has now.
   * @param {Entry | null} base @param {boolean} [isConflict]
   */
  function follow(base, isConflict) {
    const isLost = isConflict && !base && !chosen && kind.value !== 'never';
    lease = base ? base.lease : undefined;
    fill(kind, isLost && h('option', { value: '' }, 'Choose: its lease is gone'),
      lease && h('option', { value: 'keep' }, 'With its present lease'),
      h('option', { value: 'never' }, 'Never'), h('option', { value: 'ttl' }, 'After a TTL'));
    if (chosen) kind.value = chosen;
  }

  kind.required = ttlField.hidden = true;
  kind.onchange = () => {
    chosen = kind.value === 'keep' ? '' : kind.value;
    ttl.required = chosen === 'ttl';
    ttlField.hidden = !ttl.required;
  };
  follow(entry);
  return {
    element: h('div', { class: 'row expiry' }, field('Expires', kind), ttlField),
    follow,
    get: () => chosen === 'ttl' ? { ttl: ttl.value.trim() } : chosen ? {} : { lease },
  };
}

/**
 * @param {string} id @param {string} title @param {Uint8Array} value @param {Uint8Array} other
 * @param {Node} expiry
 */
function side(id, title, value, other, expiry) {
  const viewer = valueViewer(id, title);
  viewer.show(value, other);
  return h('div', {}, h('h3', {}, title, h('small', {}, ` ${size(value.length)}`)), viewer.element,
    expiry);
}

/**
 * @param {Uint8Array} mine @param {Entry | null} theirs @param {boolean} isNew @param {Node} expiry
 */
function comparison(mine, theirs, isNew, expiry) {
  const at = theirs ? firstDifference(mine, theirs.value) : 0;
  return [
    notice('warn', h('strong', {}, 'Not saved. '), !theirs ?
      'The key was deleted or has expired while you were editing.' : [
        isNew ? 'This key exists already. ' : 'Another writer has changed this key meanwhile. ',
        at < 0 ? 'Both values are the same.' : `The values first differ at byte ${exact(at)}.`]),
    h('div', { class: 'pair' },
      theirs && side('conflict-theirs', `Stored, revision ${theirs.revision}`,
        theirs.value, mine,
        facts([['Expires', theirs.lease ? `by lease ${theirs.lease}` : 'never']])),
      side('conflict-mine', 'Yours', mine, theirs ? theirs.value : mine, expiry)),
  ];
}

/**
 * @param {Key} start the key, or with `isNew` the start of its name
 * @param {Entry | null} entry what the edit is based on
 * @param {boolean} isNew whether the form asks for the name
 * @param {(saved: Key | null) => void} onEnd
 */
export function editForm(start, entry, isNew, onEnd) {
  const before = entry ? entry.value : new Uint8Array();
  const name = input({ id: 'key-name', required: true, class: 'mono', value: escapeKey(start) });
  const editor = valueEditor(before);
  const expiry = expiryFields(entry);
  const problem = h('div', { id: 'edit-error' });
  const conflict = h('div', { id: 'conflict', class: 'stack', tabindex: -1 });
  const saveButton = h('button', { id: 'save', class: 'primary' }, 'Save');
  const fields = h('div', { class: 'stack' },
    isNew && field('Key', name, 'Write \\xNN for a byte that you cannot type.'),
    editor.element, expiry.element,
    h('div', { class: 'actions' }, saveButton, button('Cancel', cancel, { id: 'cancel' })));
  let isOver = false;
  let isSaving = false;
  const keyOf = () => isNew ? unescapeBytes(name.value) : start;
  const isAllowed = () => may('read', keyOf()) && may('write', keyOf());

  function draft() {
    try {
      return editor.get();
    } catch (_) {
      return null;
    }
  }

  function hasUnsaved() {
    const value = draft();
    return !isOver && (value === null || firstDifference(before, value) >= 0);
  }

  /** @param {Key | null} saved */
  function end(saved) {
    isOver = true;
    onEnd(saved);
  }

  async function cancel() {
    if (!hasUnsaved() || await askToDiscard()) end(null);
  }

  /** @param {Key} key @param {Uint8Array} mine */
  async function showConflict(key, mine) {
    if (!may('read', key)) throw new Error('This key exists, and your token may not read it.');
    const theirs = await store.get(key);
    const back = () => {
      expiry.follow(entry);
      editor.element.after(expiry.element);
      fill(conflict);
      fields.hidden = false;
      editor.focus();
    };
    fields.hidden = true;
    expiry.follow(theirs, true);
    fill(conflict, comparison(mine, theirs, !entry, expiry.element), h('div', { class: 'actions' },
      button('Back to editing', back, { id: 'conflict-back' }),
      button('Discard mine', () => end(null), { id: 'conflict-discard' }),
      button(theirs ? 'Overwrite with mine' : 'Create it again',
        () => element.reportValidity() && save(theirs),
        { id: 'conflict-overwrite', class: 'danger' })));
    conflict.focus();
  }

  /** @param {Entry | null} base what the key must still be */
  async function save(base) {
    if (isSaving) return;
    saveButton.ariaBusy = String(isSaving = true);
    fill(problem);
    try {
      const key = keyOf();
      const value = editor.get();
      if (await store.put(key, base ? base.revision : 0, value, expiry.get())) {
        toast('Saved ', keyText(key), '.');
        end(key);
      } else {
        await showConflict(key, value);
      }
    } catch (error) {
      fill(problem, failure(error));
      problem.scrollIntoView({ block: 'nearest' });
    }
    saveButton.ariaBusy = String(isSaving = false);
  }

  /** @param {Uint8Array} value */
  const confirmJson = value => !jsonText(before) || jsonText(value) || ask({
    title: 'Save invalid JSON?', confirm: 'Save anyway', cancel: 'Keep editing',
    body: [h('p', {}, 'The value was a JSON object or array, and no longer is.'),
      h('p', {}, editor.showJsonError())],
  });

  /** @param {Event} event */
  async function submit(event) {
    event.preventDefault();
    if (fields.hidden) return;
    const value = draft();
    if (!value || (await confirmJson(value) && await confirmLineFeed(before, value))) save(entry);
  }

  const element = h('form', { class: 'stack', onsubmit: submit }, fields, conflict, problem);
  fields.onkeydown = event => {
    if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey)) return;
    // Otherwise the same key would press the first button of a question that opens now.
    event.preventDefault();
    element.requestSubmit();
  };
  name.setSelectionRange(name.value.length, name.value.length);
  return { element, hasUnsaved, isAllowed, focus: editor.focus };
}

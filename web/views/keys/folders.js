// The folders that are open in the tree, each listed page by page and kept current by a watch.
import { messageOf } from '../../lib/dom.js';
import { every } from '../../lib/poll.js';
import { mayAll } from '../../lib/session.js';
import * as store from '../../lib/store.js';
import { watch } from '../../lib/watch.js';

const PAGE = 100;
const PAGE_MAX = 1000;
const REFRESH_MS = 400;
const HIGHLIGHT_MS = 1500;

/** @param {Key} prefix @param {Key} key @returns {Key} the folder's item that has the key */
export const childOf = (prefix, key) =>
  key.slice(0, key.indexOf('/', prefix.length) + 1 || key.length);

export class Folders {
  /** @param {Key} root @param {AbortSignal} signal @param {() => void} onChange */
  constructor(root, signal, onChange) {
    this.root = root;
    // The caller must have this object before it hears of a change.
    this.onChange = () => queueMicrotask(() => signal.aborted || onChange());
    /** @type {Map<Key, Folder>} */
    this.opened = new Map();
    /** @type {Map<Key, number>} when visible items last changed */
    this.changed = new Map();
    this.state = '';
    this.needsDrawing = false;
    if (!mayAll('list', root)) return;
    this.open(root);
    watch({ prefix: root }, signal, {
      onReset: () => this.opened.forEach(folder => Object.assign(folder, { isOutdated: true })),
      onChanges: changes => changes.forEach(change => this.note(change)),
      onState: state => {
        if (state !== this.state) this.needsDrawing = true;
        this.state = state;
      },
    });
    every(REFRESH_MS, signal, () => this.refresh());
  }

  /** @param {Key} prefix */
  open(prefix) {
    if (this.opened.has(prefix)) return;
    this.opened.set(prefix, { items: null, names: new Set(), wanted: PAGE,
      problem: '', isOutdated: false, isLoading: false });
    this.load(prefix);
  }

  /** @param {Key} prefix */
  close(prefix) {
    for (const other of this.opened.keys()) if (other.startsWith(prefix)) this.opened.delete(other);
  }

  /** @param {Key} prefix */
  showMore(prefix) {
    const folder = /** @type {Folder} */ (this.opened.get(prefix));
    folder.wanted += PAGE;
    folder.isOutdated = true;
    this.load(prefix);
  }

  /** @param {Key} prefix */
  async load(prefix) {
    const folder = this.opened.get(prefix);
    if (!folder || folder.isLoading) return;
    Object.assign(folder, { isLoading: true, isOutdated: false });
    try {
      const items = [];
      let next;
      do {
        const limit = Math.min(PAGE_MAX, folder.wanted - items.length);
        /** @type {{items: Item[], next?: Key}} */
        const page = await store.list(prefix, next, limit);
        items.push(...page.items);
        next = page.next;
      } while (next !== undefined && items.length < folder.wanted);
      Object.assign(folder, { items, next, names: new Set(items.map(i => i.key)), problem: '' });
      for (const other of this.opened.keys()) {
        if (next === undefined && other !== prefix && other.startsWith(prefix) &&
            !folder.names.has(childOf(prefix, other))) this.close(other);
      }
      folder.isLoading = false;
    } catch (error) {
      folder.problem = messageOf(error);
      setTimeout(() => Object.assign(folder, { isLoading: false, isOutdated: true }), 2000);
    }
    this.onChange();
  }

  /** @param {Change} change outdates a folder only if it can add or remove a visible item */
  note({ type, key }) {
    for (const [prefix, folder] of this.opened) {
      if (!key.startsWith(prefix)) continue;
      const child = childOf(prefix, key);
      const isListed = folder.names.has(child);
      if (!isListed && folder.next !== undefined && child > folder.next) continue;
      if (type === 'delete' || !isListed || folder.isLoading) folder.isOutdated = true;
      if (type === 'put' && this.changed.size < PAGE_MAX) this.changed.set(child, Date.now());
    }
  }

  async refresh() {
    if (this.changed.size > 0) this.needsDrawing = true;
    for (const [key, time] of this.changed)
      if (Date.now() - time > HIGHLIGHT_MS) this.changed.delete(key);
    if (this.needsDrawing) this.onChange();
    this.needsDrawing = false;
    for (const [prefix, folder] of [...this.opened]) if (folder.isOutdated) await this.load(prefix);
  }
}

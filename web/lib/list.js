// A table that refreshes itself, with a search field and pages.
import { unescapeBytes } from './bytes.js';
import { button, empty, failure, h, input, patch, table } from './dom.js';
import { exact } from './format.js';
import { every, pause } from './poll.js';

export const PAGE_ROWS = 25;
const REFRESH_MS = 2000;
const BACKOFF_MAX_MS = 10000;

/**
 * Cuts a page from a list that the node sends whole.
 * @template T
 * @param {T[]} all @param {ListQuery} query @param {(row: T) => Key[]} textsOf to search in
 * @returns {ListPage<T>}
 */
export function pageOf(all, { search, after }, textsOf) {
  const found = all.filter(row => textsOf(row).some(text => text.includes(search)));
  const end = Number(after || 0) + PAGE_ROWS;
  return { rows: found.slice(end - PAGE_ROWS, end), total: found.length,
    next: end < found.length ? String(end) : undefined };
}

/** @param {string} id @param {ListToggle} spec @param {() => void} redraw */
function toggleOf(id, { label, isOn, onChange }, redraw) {
  const box = h('input', { id, type: 'checkbox', role: 'switch', checked: isOn });
  box.onchange = () => {
    onChange(box.checked);
    redraw();
  };
  return h('label', { class: 'toggle' }, box, label);
}

/** @template T @param {AbortSignal} signal @param {ListSpec<T>} spec */
export function liveList(signal, spec) {
  const { id, label } = spec;
  const search = input({ id: `${id}-search`, type: 'search', placeholder: spec.search,
    'aria-label': spec.search, value: spec.searched, oninput: () => turnTo([]) });
  const toggle = spec.toggle && toggleOf(`${id}-toggle`, spec.toggle, redraw);
  const pager = h('div', { id: `${id}-pager`, class: 'actions' });
  const problem = h('div', { class: 'news' });
  const card = h('section', { class: 'card ages' }, empty('Loading…'));
  const element = h('div', { class: 'stack list' },
    h('div', { class: 'toolbar' }, spec.search ? search : h('h2', {}, label), toggle, pager),
    card, problem);
  /** @type {ListPage<T>[]} the pages before the one that is shown */
  let earlier = [];
  /** @type {ListPage<T> | undefined} */
  let drawn;
  let loads = 0;

  /** @param {ListPage<T>[]} pages */
  function turnTo(pages) {
    earlier = pages;
    refresh();
  }

  /** @param {ListPage<T>} page */
  function draw(page) {
    drawn = page;
    const { rows, next, total } = page;
    const skipped = earlier.reduce((sum, other) => sum + other.rows.length, 0);
    // A disabled button would lose the focus on the last page.
    /** @type {(text: string, pages: ListPage<T>[] | false) => HTMLElement} */
    const step = (text, pages) => button(text, () => pages && turnTo(pages),
      { class: 'small', 'aria-disabled': String(!pages) });
    patch(pager, (next || earlier.length > 0) && [
      h('small', {}, `${exact(skipped + 1)}–${exact(skipped + rows.length)}`,
        total !== undefined && ` of ${exact(total)}`),
      step('Previous', earlier.length > 0 && earlier.slice(0, -1)),
      step('Next', next !== undefined && [...earlier, page]),
    ]);
    patch(card, rows.length > 0 ? table(id, label, rows, spec.idOf, spec.columns) :
      search.value ? empty('Nothing matches') : empty(`No ${label.toLowerCase()}`, spec.whenEmpty));
  }

  // A switch must take effect even if the node does not answer.
  function redraw() {
    if (drawn) draw(drawn);
  }

  async function refresh() {
    const own = ++loads;
    const after = earlier.map(page => page.next).pop();
    try {
      const page = await spec.load({ search: unescapeBytes(search.value), after });
      if (own !== loads) return;
      if (page.rows.length === 0 && earlier.length > 0) turnTo(earlier.slice(0, -1));
      else draw(page);
      patch(problem);
    } catch (error) {
      if (own !== loads) return;
      patch(problem, failure(error));
      if (!card.querySelector('table')) patch(card);
    }
    element.classList.toggle('is-old', problem.hasChildNodes());
  }

  addEventListener('confirmed', refresh, { signal });
  every(REFRESH_MS, signal, async () => {
    const began = Date.now();
    await refresh();
    // A list that costs the node much is read less often.
    await pause(Math.min(4 * (Date.now() - began), BACKOFF_MAX_MS), signal);
  });
  return element;
}

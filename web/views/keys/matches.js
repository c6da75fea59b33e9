// Lists the keys whose names contain a text. The node searches a bounded range for each request.
import { button, empty, failure, fill, h, keyText, notice, patch } from '../../lib/dom.js';
import { plural } from '../../lib/format.js';
import { deniedPrefix, mayAll, wholeScopes } from '../../lib/session.js';
import * as store from '../../lib/store.js';
import { keyLink } from './links.js';

const PAGE = 100;

/** @param {Key} prefix @param {Key[]} searched */
function permissionNotice(prefix, searched) {
  if (mayAll('list', prefix)) return false;
  const denied = deniedPrefix('list', prefix);
  return notice('info', searched.length > 0 ? 'Only the prefixes that you may list are searched. ' :
    'Nothing was searched. Type a prefix that you may list as a whole. ', denied !== undefined &&
    ['The rule “deny list ', keyText(denied || '*'), '” refuses each prefix that overlaps it.']);
}

/** @param {AbortSignal} signal */
export function keyMatches(signal) {
  const list = h('div',
    { id: 'matches', role: 'group', 'aria-label': 'Matching keys', onkeydown: onKey });
  const [message, footer] = [h('div'), h('div')];
  const status = h('div', { id: 'match-status', class: 'status', role: 'status' });
  let control = new AbortController();
  let selected = '';

  /** @param {KeyboardEvent} event */
  function onKey(event) {
    const link = /** @type {Element} */ (event.target);
    const to = event.key === 'ArrowDown' ? link.nextElementSibling :
      event.key === 'ArrowUp' && link.previousElementSibling;
    if (!(to instanceof HTMLElement)) return;
    event.preventDefault();
    to.focus();
  }

  /** @param {Key} key */
  function select(key) {
    selected = key;
    for (const link of list.children)
      link.setAttribute('aria-current', String(link.getAttribute('href') === keyLink(key)));
  }

  /** @param {KeySearch} search which moves on with each page */
  async function load(search) {
    const own = control.signal;
    const wanted = list.children.length + PAGE;
    const found = () => `${plural(list.children.length, 'key')} found`;
    fill(footer);
    try {
      while (search.prefixes.length > 0 && list.children.length < wanted) {
        patch(status, `${found()}, searching… `, search.after && keyText(search.after));
        const page = await store.find(search, wanted - list.children.length, own);
        if (own.aborted) return;
        list.append(...page.keys.map(key => h('a', { href: keyLink(key) }, keyText(key))));
        select(selected);
        search.after = page.next;
        if (page.next === undefined) search.prefixes.shift();
      }
    } catch (error) {
      if (own.aborted) return;
      fill(footer, failure(error));
    }
    const isComplete = search.prefixes.length === 0;
    patch(status, found(), isComplete ? '.' : ' so far.');
    if (!isComplete)
      footer.append(button('Search further', () => load(search), { id: 'more-matches' }));
    else if (list.children.length === 0)
      fill(footer, empty('No such keys', 'No name contains ', keyText(search.text), '.'));
  }

  signal.addEventListener('abort', () => control.abort());
  return {
    element: h('div', { class: 'scroller' }, message, list, footer),
    status,
    select,

    /** @param {Key} prefix @param {Key} text which ends the search if it is empty */
    search(prefix, text) {
      const prefixes = wholeScopes('list', prefix);
      control.abort();
      control = new AbortController();
      for (const part of [list, footer, status]) fill(part);
      fill(message, text !== '' && permissionNotice(prefix, prefixes));
      if (text !== '' && prefixes.length > 0) load({ prefixes, text });
    },
  };
}

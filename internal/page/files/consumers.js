// The consumers of the store, with their lag.

import {el, fill, given, visible} from './dom.js';
import {count, lasting} from './words.js';

const most = 200; // rows
const state = (c) => c.stopped ? el('strong', null, `Stopped: ${c.stopped}`)
  : [c.active ? 'Active' : 'Not running', c.stalled ? el('strong', null, ', stalled') : null];
const row = (c) => el('tr', null, el('th', {scope: 'row'}, given(c.name)), el('td', null, state(c)),
  el('td.number', null, c.lag_seconds ? lasting(c.lag_seconds) : '0'), el('td.number', null, count(c.gaps)),
  el('td', null, c.names ? visible(c.names.join(', ')) || 'None yet' : 'All', c.hold ? ' (holds back retention)' : ''));

/** Fills a section from the response to v1/store, or hides it. Stalled consumers come first. */
export function showConsumers(node, consumers = []) {
  node.hidden = !consumers.length;
  const shown = consumers.toSorted((a, b) => b.stalled - a.stalled).slice(0, most);
  const heads = ['Consumer', 'State', 'Lag', 'Gaps', 'Streams']
    .map((h, i) => el(i === 2 || i === 3 ? 'th.number' : 'th', {scope: 'col'}, h));
  const next = fill(el('div'), node.hidden ? null : [el('h2', null, 'Consumers'),
    el('div.scroll', {tabindex: 0, role: 'region', 'aria-label': 'Table of consumers'},
      el('table', null, el('thead', null, el('tr', null, heads)), el('tbody', null, shown.map(row)))),
    el('p.small', null, 'Lag is the age of the oldest record that a consumer has not handled.',
      consumers.length > most ? ` ${most} of ${count(consumers.length)} consumers are shown.` : '')]);
  if (next.textContent !== node.textContent) fill(node, [...next.childNodes]); // keeps a selection otherwise
}

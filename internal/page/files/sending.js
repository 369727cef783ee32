// How far sending has come: to the servers that this store sends to, and from the stores that send here.

import {el, fill, given, visible} from './dom.js';
import {ago, count, many, size} from './words.js';

const seqs = (g) => g.first === g.last ? `record ${count(g.first)}` : `records ${count(g.first)} to ${count(g.last)}`;
const stream = (name) => name ? el('a', {href: `#/stream/${encodeURIComponent(name)}`}, given(name)) : 'a deleted stream';
const list = (items, more) => items.length ? el('ul', null, items.map((i) => el('li', null, i)), more > 0 ? el('li', null, `And ${count(more)} more.`) : null) : null;

/** Fills a section from the answers to v1/store and v1/senders, or hides it. */
export function showSending(node, sends = [], senders = []) {
  node.hidden = !sends.length && !senders.length;
  const parts = [sends.length ? [el('h2', null, 'Sends to'), sends.map(server)] : null, senders.length ? [el('h2', null, 'Stores that send here'), table(senders), troubles(senders)] : null];
  const next = fill(el('div'), parts);
  if (next.textContent !== node.textContent) fill(node, [...next.childNodes]); // or what is selected would not stay so
}

function server(to) {
  const far = to.unsent_records ? [el('strong', null, many(to.unsent_records, 'record')), to.unsent_records === 1 ? ' is not sent yet' : ' are not sent yet']
    : to.kept_records ? `all records are sent, but it has yet to upload ${many(to.kept_records, 'record')}`
      : 'all records are sent';
  return [
    el('p', null, given(to.server), ': ', far,
      to.reached ? `. It last responded ${ago(to.reached)}.` : '. It has never responded.'),
    to.failure ? el('p.small', null, `The last attempt failed: ${visible(to.failure)}`) : null,
    to.stopped ? el('p', null, el('strong', null, 'Stopped'), ` ${ago(to.stopped_since)}: ${visible(to.stopped)}`) : null,
    to.names ? el('p.small', null, `Only these streams are sent: ${visible(to.names.join(', '))}`) : null,
    list([
      ...(to.gaps ?? []).map((g) => ['The server lacks ', seqs(g), ' of ', stream(g.stream),
        ', which this store can no longer supply.']),
      ...(to.parted ?? []).map((p) => ['The server has a different history of ', stream(p.stream),
        `. Records after ${count(p.after)} are stored in `, given(p.into), ' there.']),
    ], to.more),
  ];
}

const named = (s) => given(s.name || s.caller || s.store);
const most = 200; // rows, and a tenth of that for gaps and partings

function table(senders) {
  const silent = senders.toSorted((a, b) => Date.parse(a.seen) - Date.parse(b.seen));
  const row = (s) => el('tr', null, el('th', {scope: 'row'}, named(s)), el('td.number', null, count(s.records)), el('td.number', null, size(s.bytes)),
    el('td', null, s.newest ? ago(s.newest) : '–'), el('td', null, ago(s.seen), s.behind ? ' (more to send)' : ''));
  const shown = senders.length > most ? silent.slice(0, most) : senders;
  return [el('div.scroll', {tabindex: 0, role: 'region', 'aria-label': 'Stores that send here'}, el('table', null,
    el('thead', null, el('tr', null, ['Sender', 'Records', 'Size', 'Newest record', 'Last seen']
      .map((h, i) => el(i === 1 || i === 2 ? 'th.number' : 'th', {scope: 'col'}, h)))),
    el('tbody', null, shown.map(row)))), senders.length > most ? el('p.small', null, `These are the ${most} of ${count(senders.length)} that have been silent longest.`) : null];
}

function troubles(senders) {
  const all = senders.flatMap((s) => [
    ...(s.gaps ?? []).map((g) => [stream(g.stream), ' lacks ', seqs(g), ' of ', named(s),
      ', which can no longer supply them.']),
    ...(s.parted ?? []).map((p) => [named(s), ` has diverged after its record ${count(p.after)}. `,
      'Its later records are stored in ', stream(p.stream), '.']),
  ]);
  const total = senders.reduce((n, s) => n + (s.gap_count ?? 0) + (s.parted_count ?? 0), 0), shown = all.slice(0, most / 10);
  return list(shown, total - shown.length);
}

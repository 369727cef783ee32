// One line of the records screen: a record with those that continue it, in one row that unfolds.

import {send, streamPath} from './api.js';
import {el, fill, given, visible} from './dom.js';
import {brief, hex, oneRow, parsed, textOf, tree, withoutTime} from './content.js';
import {count, day, many, moment, size} from './words.js';

const whole = 1 << 20; // bytes of a record that somebody wants to see more of

/** How an address names a line. */
export const idOf = (line) => `${line.stream}.${line.first}`;

/**
 * Makes the row of a line of GET /v1/lines.
 * @param {{text: string, isHit: boolean, named: boolean, columns: number, around: function, act: function}} view
 *   text: to be marked; isHit: the line has that text; named: with its stream; columns: how many characters fit; around: gives the address of a line among its neighbours
 */
export function rowOf(line, view) {
  const name = view.named ? [el('bdi.from', null, visible(line.name)), ' '] : null;
  const when = el('a.when', {href: view.around(line), title: 'Show surrounding lines'}, shortTime(line.time));
  const more = line.records?.length > 1 ? [el('span.folded', null, `+${line.records.length - 1}`, el('span.away', null, ' more')), ' '] : null;
  const box = line.damaged
    ? el('p.text', null, name, `${line.first === line.last ? `Record ${count(line.first)} is` : `Records ${count(line.first)} to ${count(line.last)} are`} damaged, and cannot be read.`)
    : el('details', {ontoggle: () => box.open && box.children.length === 1 && box.append(unfolded(line, view))},
      el('summary.text', null, name, more, el('bdi.said', {dir: 'ltr'}, marked(summary(line, view), view.text))));
  return Object.assign(el(`li.${line.damaged ? 'error' : line.level ?? 'plain'}`, {tabindex: -1}, when, box), {line});
}

// The time of day, behind the date unless that is today.
function shortTime(time) {
  const [clock, part] = moment(time, true).split(' ')[1].split('.');
  return Number.isNaN(Date.parse(time)) ? time : [day(time), clock, el('span.wide', null, `.${part}`)];
}

// The text of the row. If the hit would lie beyond the row or in a later record, the row skips to it. So it does to a crash behind a harmless line.
function summary(line, {text, isHit, columns}) {
  const rows = line.records.map((r) => textOf(r) === null ? `(${size(r.bytes ?? atob(r.data_base64).length)}, binary)`
    : textOf(r));
  const [first] = line.records;
  const head = oneRow([first.type, brief(rows[0], line.time) ?? withoutTime(rows[0], line.time)].filter(Boolean).join(' ')) || (first.null ? '(null)' : '(empty)');
  const find = (row) => text ? row.search(pattern(text)) : -1;
  const row = [head, ...rows.slice(1).map(oneRow)].find((r) => find(r) >= 0);
  if (!row && isHit && line.records.some((r) => r.bytes)) {
    return `(the hit is later in the record) ${head.slice(0, 400)}`;
  }
  const crash = !row && line.level === 'error' && !/err|fatal|crit|severe|panic|exception/i.test(head) && rows.slice(1).findLast((r) => /^\S*(Error|Exception)\b/.test(r));
  if (crash) return `${head.slice(0, Math.floor(columns * 0.4))} … ${oneRow(crash).slice(0, 400)}`;
  if (!row || row === head && find(row) + text.length < columns) return head.slice(0, 400);
  const keep = Math.floor(columns * 0.4), from = Math.max(row === head ? keep : 0, find(row) - Math.floor(columns * 0.2));
  return `${head.slice(0, keep)} … ${row.slice(from, from + 400)}`;
}

const pattern = (text) => new RegExp(`(${visible(text).replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&')})`, 'iu');

function marked(shown, text) {
  if (!text) return shown;
  const parts = shown.split(pattern(text), 2000); // one letter may be in a large record a million times
  return [parts.map((part, i) => i % 2 ? el('mark', null, part) : part), shown.slice(parts.join('').length)];
}

function unfolded(line, view) {
  const [first] = line.records, content = el('div.content');
  let asBytes = false;
  const draw = () => fill(content, line.records.map((r) => {
    const json = asBytes || r.bytes ? undefined : parsed(textOf(r) ?? '');
    const shown = asBytes || textOf(r) === null ? hex(r) : visible(textOf(r));
    return [json ? tree(json, (t) => marked(t, view.text)) : el('pre', {dir: 'auto'}, marked(shown || ' ', view.text)), r.bytes ? rest(line, r, view, draw) : null];
  }));
  draw();
  const bytes = el('button.link', {type: 'button', 'aria-pressed': 'false', onclick: () => {
    asBytes = !asBytes;
    bytes.setAttribute('aria-pressed', String(asBytes));
    draw();
  }}, 'Bytes');
  const total = line.records.reduce((sum, r) => sum + (r.bytes ?? lengthOf(r)), 0);
  const which = line.first === line.last ? `Record ${count(line.first)}` : `Records ${count(line.first)} to ${count(line.last)}`;
  return el('div.unfolded', null, el('p.small.about', null,
    el('a', {href: view.around(line)}, 'Show surrounding lines'),
    el('span', null, `${which} of `, el('a', {href: `#/stream/${encodeURIComponent(line.name)}`}, given(line.name))),
    el('span', null, `appended ${moment(first.time, true)}`),
    first.event_time ? el('span', null, `event time ${moment(first.event_time, true)}`) : null,
    el('span', null, size(total)), bytes),
  labels(first), content);
}

const lengthOf = (r) => r.data_base64 === undefined ? new TextEncoder().encode(r.data ?? '').length : atob(r.data_base64).length;

// What is said of a record of which only the beginning is shown.
function rest(line, r, view, draw) {
  const button = (text, what) => el('button.link', {type: 'button', onclick: () => view.act(what)}, text);
  const more = button('Show more', async () => {
    const answer = await send(streamPath(line.name, '/records', {from: r.seq, to: r.seq, cut: whole}), {headers: {Accept: 'application/x-ndjson'}});
    Object.assign(r, {data: undefined, data_base64: undefined, bytes: undefined, opened: true}, await answer.json());
    draw();
  });
  const save = button('Download', async () => {
    const answer = await send(streamPath(line.name, `/records/${r.seq}`), {signal: new AbortController().signal});
    const link = el('a', {href: URL.createObjectURL(await answer.blob()), download: `record-${r.seq}`});
    link.click();
    URL.revokeObjectURL(link.href);
  });
  return el('p.small', null, `The first ${size(lengthOf(r))} of ${size(r.bytes)}. `, r.opened ? null : [more, ' · '], save);
}

// The type, key and headers of a record, or null if it has none of them.
function labels(r) {
  const headers = Object.entries(r.headers ?? {});
  const key = r.key_base64 === undefined ? r.key : r.key_base64, name = r.key_base64 === undefined ? 'Key' : 'Key in base64';
  if (!r.type && !headers.length && key === undefined && !r.null) return null;
  const oneLine = (text) => given(text.replaceAll('\n', '\u240a'));
  const header = ([name, value]) => el('span', null, given(name), ': ', oneLine(value));
  const keyed = key === undefined ? null : el('span', null, el('em', null, key ? `${name} ` : 'Empty key'), key ? oneLine(key) : null);
  const all = el('p.small.labels', null, r.type ? el('strong', null, given(r.type)) : null, keyed,
    r.null ? el('em', null, 'Null value') : null, headers.map(header));
  const long = headers.length > 8 || headers.flat().join('').length + (key?.length ?? 0) > 400;
  if (!long) return all;
  return el('details', null, el('summary.small', null, r.type ? [given(r.type), ', '] : null, keyed ? 'key, ' : null, many(headers.length, 'header')), all);
}

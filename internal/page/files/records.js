// The records of a stream: what was in it at 14:05?

import {ask, send, streamPath} from './api.js';
import {copier, el, fill, given, say, visible} from './dom.js';
import {command, count, indented, many, moment, now, parseTime, quoted, size} from './words.js';

const page = 50;      // records at a time
const most = 500;     // that a live list shows
const preview = 2000; // bytes of each
const whole = 1 << 20; // of one that was opened

export class Records {
  constructor(app, params, name) {
    this.app = app;
    this.name = name;
    this.title = `Records of ${name}`;
    this.params = params;
    this.form = 'text';
    const button = (text, what, key) => el('button', {type: 'button', onclick: () => app.act(() => this.go(what)), title: key}, text);
    this.where = el('input', {type: 'text', id: 'filter', placeholder: '1200, 14:05, yesterday 10:00, 2h', 'aria-label': 'Go to a record by its number, or to a time', autocomplete: 'off', spellcheck: 'false'});
    this.text = el('input', {type: 'search', placeholder: 'Text in records', 'aria-label': 'Find records with this text', autocomplete: 'off', spellcheck: 'false', maxlength: 300, value: params.get('contains') ?? ''});
    this.older = button('Older', 'older');
    this.newer = button('Newer', 'newer');
    this.live = el('button', {type: 'button', 'aria-pressed': 'false', onclick: () => app.act(() => this.go(this.following ? 'newest' : 'live'))}, 'Live');
    this.list = el('ol.records', {'aria-label': 'Records'});
    this.told = el('p.small', {role: 'status'});
    this.more = el('button', {type: 'button', hidden: true, onclick: () => app.act(() => this.search(this.searched + 1))}, 'Go on looking');
    const forms = el('select', {'aria-label': 'Show records as', onchange: () => { this.form = forms.value; this.draw(); }}, ['text', 'json', 'hex'].map((f) => el('option', {value: f}, {text: 'Text', json: 'JSON', hex: 'Hex'}[f])));
    this.node = el('div', null, el('p.small', null, el('a', {href: `#/stream/${encodeURIComponent(name)}`}, 'About the stream')), el('h1', null, given(name)),
      el('div.tools', null,
        el('form.inline', {onsubmit: (e) => { e.preventDefault(); app.act(() => this.jump()); }}, this.where, el('button', {type: 'submit'}, 'Go')),
        el('form.inline', {onsubmit: (e) => { e.preventDefault(); app.act(() => this.text.value ? this.search() : this.go('newest')); }}, this.text, el('button', {type: 'submit'}, 'Find')), forms),
      el('div.buttons', null, button('Oldest', 'oldest'), this.older, this.newer, button('Newest', 'newest'), this.live),
      this.told, this.list, this.more, el('div.buttons', null, copier('Copy as aof cat', () => this.asCommand()), copier('Copy as curl', () => this.asCurl())));
    this.records = [];
    this.gap = '';
  }

  async begin() {
    const p = this.params;
    if (p.has('live')) return this.go('live');
    if (p.has('contains')) return this.search(Number(p.get('from') ?? 1));
    return p.has('from') ? this.load({from: Math.max(1, Number(p.get('from')))}) : this.go('newest');
  }

  /** Only a live list asks for more by itself. */
  async look() {
    if (!this.following) return this.app.lookAtStore();
    let got;
    try {
      got = await this.fetch(this.cursor ? {after: this.cursor, limit: most} : {last: page});
    } catch (e) {
      if (e.kind !== 'diverged' && e.kind !== 'trimmed') throw e;
      this.gap = e.kind === 'trimmed' ? ' Records before them were removed.' : ' The stream was deleted, and these are of a new one of its name.';
      this.records = [];
      fill(this.list);
      got = await this.fetch({last: page});
    }
    if (!got.records.length) return undefined;
    const last = this.records.at(-1)?.seq;
    if (last && got.records.length === most) { // more come than can be read
      got = await this.fetch({last: most, limit: most});
      const left = got.records[0].seq - last - 1;
      this.gap = left > 0 ? ` They come so fast that ${many(left, 'record')} before them ${left === 1 ? 'was' : 'were'} left out.` : '';
      this.records = [];
      fill(this.list);
    }
    const atEnd = this.isAtEnd();
    this.records = [...this.records, ...got.records].slice(-most);
    this.list.append(...got.records.map((r) => this.row(r))); // the others stay, with what is selected in them
    while (this.list.children.length > this.records.length) this.list.firstElementChild.remove();
    say(this.told, `Live: the newest ${many(this.records.length, 'record')}.${this.gap}`);
    if (atEnd) this.list.lastElementChild?.scrollIntoView({block: 'end'});
    return undefined;
  }

  isAtEnd() { return window.innerHeight + window.scrollY >= document.documentElement.scrollHeight - 160; }

  async fetch(params) {
    const answer = await send(streamPath(this.name, '/records', {limit: page, cut: preview, ...params}), {headers: {Accept: 'application/x-ndjson'}});
    const lines = (await answer.text()).split('\n').filter(Boolean).map((l) => JSON.parse(l));
    this.cursor = answer.headers.get('Aof-Cursor') ?? this.cursor;
    const broken = lines.at(-1)?.problem ? lines.pop().problem : null;
    return {records: lines, searched: Number(answer.headers.get('Aof-Searched')), broken};
  }

  follow(on) {
    this.following = on;
    this.found = null;
    this.live.setAttribute('aria-pressed', String(on));
  }

  async load(params, keepPlace) {
    this.follow(false);
    this.more.hidden = true;
    try {
      const got = await this.fetch(params);
      this.records = got.records;
      this.draw();
      const [first, last] = [got.records[0], got.records.at(-1)];
      say(this.told, got.broken ? got.broken.detail : first ? `Records ${count(first.seq)} to ${count(last.seq)}, ${moment(first.time)} to ${moment(last.time)}.` : 'There are no records here.');
      if (first && !keepPlace) history.replaceState(null, '', `#/records/${encodeURIComponent(this.name)}?from=${first.seq}`);
    } catch (e) {
      if (e.kind === 'trimmed') return this.load({from: e.first});
      if (e.kind === 'invalid' && e.next) return this.load({last: page});
      fill(this.list);
      this.fail(e);
    }
    return undefined;
  }

  // Damage can be passed over: again says how to go on, which for a search is to look on.
  fail(e, again = (from) => this.load({from})) {
    if (!e.status || [401, 404].includes(e.status) || e.status >= 500 && !['corrupt', 'unavailable', 'fenced'].includes(e.kind)) throw e; // which is not about these records
    this.records = [];
    fill(this.told, el('span.wrong', null, e.message), e.kind === 'corrupt' && e.last ? [' ', el('button.link', {type: 'button', onclick: () => this.app.act(() => again(e.last + 1))}, 'Go on behind it')] : null);
  }

  async go(where) {
    const first = this.records[0]?.seq, last = this.records.at(-1)?.seq;
    if (where === 'live') {
      this.follow(true);
      this.records = [];
      this.cursor = undefined;
      this.gap = '';
      fill(this.list);
      say(this.told, 'Live: nothing has come yet.');
      history.replaceState(null, '', `#/records/${encodeURIComponent(this.name)}?live`);
      return this.look();
    }
    if (where === 'older' && first) return first > 1 ? this.load({from: Math.max(1, first - page), to: first - 1}) : undefined;
    if (where === 'newer' && last) {
      const next = {from: last + 1};
      const got = await this.fetch(next);
      return got.records.length ? this.load(next) : say(this.told, `Record ${count(last)} is the newest.`);
    }
    return this.load(where === 'oldest' ? {} : {last: page}, where === 'newest');
  }

  jump() {
    const text = this.where.value.trim().replace(/^#/, '');
    if (/^\d+$/.test(text)) return this.load({from: Math.max(1, Number(text))});
    const at = parseTime(text);
    if (Number.isNaN(at)) {
      say(this.told, `"${text}" is neither the number of a record nor a time. Times are such as 14:05, 2026-12-15 10:00, yesterday or 2h.`);
      return undefined;
    }
    if (at > now()) return say(this.told, 'That time has not come yet.');
    return this.load({since: new Date(at).toISOString()});
  }

  async search(from = 1) {
    const text = this.text.value;
    this.follow(false);
    say(this.told, `Looking for "${text}"…`);
    try {
      const info = await ask(streamPath(this.name)); // before the search: records may come faster than it looks at them
      const got = await this.fetch({contains: text, from});
      this.searched = got.searched;
      this.found = {contains: text, from, to: got.searched};
      this.records = got.records;
      this.draw();
      const over = got.searched >= info.durable;
      this.more.hidden = over;
      say(this.told, `${got.records.length ? many(got.records.length, 'record') : 'No record'} with "${text}" ${over ? `from ${count(from)} on` : `in ${count(from)} to ${count(got.searched)}, which took as long as one look may (64 MiB or 10 s), or found ${page}`}.`);
      history.replaceState(null, '', `#/records/${encodeURIComponent(this.name)}?${new URLSearchParams({contains: text, from})}`);
    } catch (e) {
      if (e.kind === 'trimmed') return this.search(e.first);
      fill(this.list);
      this.more.hidden = true;
      this.fail(e, (next) => this.search(next));
    }
    return undefined;
  }

  draw() { fill(this.list, this.records.map((r) => this.row(r))); }

  row(r) {
    const content = el('pre', {dir: 'auto'}, shown(r, this.form));
    const length = r.bytes ?? bytesOf(r).length;
    const rest = r.bytes ? el('p.small', null, `The first ${size(bytesOf(r).length)} of ${size(length)}. `,
      el('button.link', {type: 'button', onclick: () => this.app.act(() => this.open(r, content, rest))}, 'Show more'), ' · ', this.saver(r)) : null;
    const event = r.event_time ? el('time', {datetime: r.event_time}, `event ${moment(r.event_time, true)}`) : null;
    return el('li', {tabindex: -1}, el('div.head', null, el('a', {href: `#/records/${encodeURIComponent(this.name)}?from=${r.seq}`}, count(r.seq)), el('time', {datetime: r.time}, moment(r.time, true)), event), el('div', null, labels(r), content, rest), el('span.small', null, size(length)));
  }

  saver(r) {
    return el('button.link', {type: 'button', onclick: () => this.app.act(async () => {
      const answer = await send(streamPath(this.name, `/records/${r.seq}`), {signal: new AbortController().signal});
      const link = el('a', {href: URL.createObjectURL(await answer.blob()), download: `record-${r.seq}`});
      link.click();
      URL.revokeObjectURL(link.href);
    })}, 'Save it');
  }

  async open(r, content, rest) {
    const got = await this.fetch({from: r.seq, to: r.seq, cut: whole});
    Object.assign(r, {data: undefined, data_base64: undefined, bytes: undefined}, got.records[0]);
    content.textContent = shown(r, this.form);
    if (r.bytes) fill(rest, `The first ${size(bytesOf(r).length)} of ${size(r.bytes)}. `, this.saver(r));
    else rest.remove();
  }

  // What is shown, as parameters of a request: for a search all that it looked at.
  range() {
    const first = this.records[0]?.seq ?? 1, last = this.records.at(-1)?.seq;
    return this.following ? null : this.found ?? {from: first, to: last};
  }

  asCommand() {
    const r = this.range();
    const cat = command('cat', r ? ['--from', String(r.from), ...(r.to ? ['--to', String(r.to)] : [])] : ['--follow', '--last', '10'], this.name);
    return r?.contains ? `${cat} | grep -aiF -e ${quoted(r.contains)}` : cat;
  }

  asCurl() {
    const r = this.range();
    const url = new URL(streamPath(this.name, '/records', r ?? {last: 10, follow: 'true'}), document.baseURI);
    return `curl ${r ? '' : '-N '}-H "Authorization: Bearer $AOF_TOKEN" ${quoted(url.href.replace(/#.*/, ''))}`;
  }
}

// The type and the headers of a record, or null if it has neither.
function labels(r) {
  const headers = Object.entries(r.headers ?? {});
  if (!r.type && !headers.length) return null;
  const oneLine = (text) => given(text.replaceAll('\n', '\u240a'));
  const header = ([name, value]) => el('span', null, given(name), ': ', oneLine(value));
  const all = el('p.small.labels', null, r.type ? el('strong', null, given(r.type)) : null, headers.map(header));
  const long = headers.length > 8 || headers.flat().join('').length > 400;
  if (!long) return all;
  return el('details', null, el('summary.small', null, r.type ? [given(r.type), ', '] : null, many(headers.length, 'header')), all);
}

function bytesOf(r) {
  return r.data_base64 === undefined ? new TextEncoder().encode(r.data ?? '') : Uint8Array.from(atob(r.data_base64), (c) => c.charCodeAt(0));
}

function shown(r, form) {
  if (form === 'hex') return hex(bytesOf(r));
  if (r.data_base64 !== undefined) return form === 'text' && readable(bytesOf(r)) || hex(bytesOf(r));
  if (form === 'json') {
    try {
      return visible(indented(r.data));
    } catch { // it is no JSON, or only its beginning
    }
  }
  return r.data === '' ? '(empty)' : visible(r.data);
}

// Text in another encoding than UTF-8 is shown with a sign for each byte that is none; what is mostly such bytes is no text.
function readable(bytes) {
  const text = new TextDecoder().decode(bytes);
  const strange = text.match(/[\ufffd\u0000-\u0008\u000e-\u001f]/g)?.length ?? 0;
  return strange * 10 < text.length ? visible(text) : '';
}

function hex(bytes) {
  const lines = [];
  for (let i = 0; i < bytes.length; i += 16) {
    const part = [...bytes.slice(i, i + 16)];
    lines.push(`${i.toString(16).padStart(6, '0')}  ${part.map((b) => b.toString(16).padStart(2, '0')).join(' ').padEnd(47)}  ${part.map((b) => b >= 32 && b < 127 ? String.fromCharCode(b) : '·').join('')}`);
  }
  return lines.join('\n') || '(empty)';
}

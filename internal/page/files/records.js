// The records of streams: what went wrong last night, and what happened around it?
//
// The address says all that is shown:
//   #/records/NAME, or streams=   which streams; all without either
//   q=, errors, since=, until=    which lines
//   line=ID.SEQ, at=TIME          the place in the middle; the time counts if the line has gone. Without both, the newest or the oldest
//   mark=ID.SEQ                   a line that is marked among all its neighbours, whatever q, errors, since and until say
//   live

import {ask, query} from './api.js';
import {Counts} from './counts.js';
import {copier, el, fill, given, say} from './dom.js';
import {idOf} from './line.js';
import {Lines} from './lines.js';
import {command, count, many, moment, now, parseSpan, quoted} from './words.js';

const nowhere = {line: '', at: '', mark: '', live: '', oldest: ''};
const iso = (ms) => Number.isFinite(ms) ? new Date(ms).toISOString().replace('.000', '') : '';

export class Records {
  constructor(app, params, name) {
    Object.assign(this, {app, title: name ? `Records of ${name}` : 'Records'});
    const flag = (key) => params.has(key) ? '1' : '', text = (key) => params.get(key) ?? '', time = (key) => iso(Date.parse(text(key)));
    const line = (id) => /^\d{1,9}\.[1-9]\d{0,17}$/.test(id) ? id : '';
    this.state = {
      name, streams: text('streams'), q: text('q') || text('contains'), errors: flag('errors'), since: time('since'), until: time('until'),
      line: line(text('line') || `0.${text('from')}`), at: time('at'), mark: line(text('mark')), live: flag('live'), oldest: flag('oldest'),
    };
    const field = (label, placeholder, more) => el('input', {type: 'search', 'aria-label': label, placeholder, autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...more});
    const toggle = (label, change) => el('button', {type: 'button', onclick: () => this.submit(change())}, label);
    this.text = field('Find', 'Find text', {id: 'filter', maxlength: 300});
    this.time = field('Time', 'Time: yesterday 19:50', {title: 'Such as 14:05, yesterday 9pm, last night, since 2h, or yesterday 18:00 to 22:00'});
    this.streams = field('Streams', innerWidth > 640 ? 'All streams, or web* db1' : 'All streams');
    this.errors = toggle('Errors', () => ({errors: this.state.errors ? '' : '1', mark: '', line: ''}));
    this.live = toggle('Live', () => this.state.live ? {live: ''} : {...nowhere, until: '', live: '1'});
    this.told = el('span.told', {role: 'status'});
    this.spoken = el('span.away', {'aria-live': 'polite'}); // the marked line, for a screen reader
    this.ways = el('span.ways');
    [this.above, this.below] = [el('div'), el('div.below')];
    this.node = el('div.browser', null, el('h1.away', null, name ? given(name) : 'Records'),
      el('form.finder', {onsubmit: (e) => { e.preventDefault(); this.submit({}); }}, this.text, this.time, this.streams, el('span.press', null, el('button', {type: 'submit'}, 'Find'), this.errors, this.live)),
      this.above, el('p.state.small', null, this.told, this.ways), this.spoken, this.below);
    this.node.addEventListener('click', (e) => this.clicked(e));
    this.showState();
  }

  /** The stream that the page waits for, if the server does not have it. */
  get name() { return this.state.name || undefined; }

  begin() { return this.loading ? undefined : this.load(); }

  leave() {
    this.lines?.leave();
    this.counts?.leave();
    clearTimeout(this.later);
  }

  async look() {
    if (this.broken) return this.load();
    if (!this.state.live || !this.lines.begun) return this.app.lookAtStore();
    const came = await this.lines.follow();
    if (came === false) return this.load('Lines are arriving too fast to display, so some were skipped. ');
    if (!this.counts.follow(came)) this.newCounts().count();
    return undefined;
  }

  names() { return [...this.state.streams.matchAll(/"((?:[^"\\]|\\.)*)"|[^\s,]+/g)].map(([word, inner]) => inner === undefined ? word : unquoted(word)); }

  // The parameters that say which lines are meant: all of the streams, or only those that were asked for.
  asked(all) {
    const {name, q, errors, since, until} = this.state, names = this.names();
    const streams = name ? {stream: name} : {names: names.length ? JSON.stringify(names) : ''};
    return all ? streams : {...streams, contains: q, errors: errors && 'true', since, until};
  }

  address(change) {
    const {name, ...rest} = {...this.state, ...change};
    return `#/records${name ? `/${encodeURIComponent(name)}` : ''}${query(rest).replaceAll('%3A', ':').replace(/\b(errors|live|oldest)=1\b/g, '$1')}`;
  }

  // Shows something else. The browser's Back returns to what was shown.
  go(change, keepsTime) {
    this.follows();
    if (!keepsTime) this.time.value = '';
    Object.assign(this.state, change);
    history.pushState(null, '', this.address());
    this.showState();
    return this.app.act(() => this.load());
  }

  // A link to a line keeps the counts, which a new screen would read again.
  async clicked(e) {
    const row = e.target.closest('a[href*="mark="]')?.closest('.records > li');
    if (!row || e.ctrlKey || e.metaKey || e.shiftKey) return;
    e.preventDefault();
    await this.go(around(row.line), true);
    if (document.activeElement === document.body) this.marked?.querySelector('summary')?.focus({preventScroll: true}); // the link has gone with its list
  }

  showState() {
    const {name, streams, q, errors, live, since, until} = this.state;
    this.text.value = q;
    this.streams.value = name ? /[\s,"\\]|[\u0000-\u001f]/.test(name) ? JSON.stringify(name) : name : streams;
    const full = (t) => moment(t, true).replace(/(:00)?\.000$/, '');
    if (since || until) this.time.value = since && until ? `${full(since)} to ${full(until).replace(full(since).slice(0, 11), '')}` : since ? `since ${full(since)}` : `before ${full(until)}`;
    else if (this.spanShown || live) this.time.value = '';
    this.spanShown = Boolean(since || until);
    this.typed = {time: this.time.value, streams: this.streams.value};
    this.errors.setAttribute('aria-pressed', String(Boolean(errors)));
    this.live.setAttribute('aria-pressed', String(Boolean(live)));
  }

  // Takes over what the fields say. A text is looked for from the newest on, or around the time that the field has.
  submit(change) {
    const {state} = this, next = {...nowhere, q: this.text.value, live: state.live};
    const streams = this.streams.value.trim(), [newStreams, newTime] = ['streams', 'time'].map((key) => this[key].value !== this.typed[key]);
    if (newStreams) Object.assign(next, {name: '', streams});
    if (newTime || !this.spanShown) {
      const {wrong, ...place} = placeOf(this.time.value.trim(), (next.name ?? state.name) || /^[^\s,*]+$/.test(streams));
      if (wrong) return fill(this.told, el('span.wrong', null, wrong));
      Object.assign(next, place);
      if (place.mark) this.time.value = ''; // the number means nothing in other streams
      this.spanShown = false;
    }
    if (!newTime && next.q === state.q && (newStreams || 'errors' in change && !state.live || 'live' in change)) Object.assign(next, this.place(newStreams));
    if (newStreams && !newTime && state.mark && next.q === state.q && this.marked) Object.assign(next, around(this.marked.line)); // more streams around the same line
    if (matchMedia('(pointer: coarse)').matches) document.activeElement.blur(); // or the keyboard of a phone hides the lines
    return this.go({...next, ...change}, true);
  }

  // The place that somebody is reading at, which a change of Errors, Live or the streams keeps. At the newest line, there is none to keep.
  place(onlyTime) {
    const {lines, state} = this, line = lines?.begun && lines.middle()?.line;
    if (!line || lines.newer.ended && lines.atEnd && !state.mark || onlyTime && state.live) return {};
    return {at: line.time, line: onlyTime ? '' : idOf(line)};
  }

  async load(note = '') {
    const {line, at, mark, oldest, live, q, name} = this.state, asked = this.asked();
    this.lines?.leave();
    const lines = this.lines = new Lines(mark ? this.asked(true) : asked, {
      text: q, isHit: Boolean(q && !mark), live, columns: (innerWidth > 640 ? innerWidth : 2 * innerWidth) / 7.6 - 36, named: (got) => !name && (got.streams > 1 || this.names().length !== 1),
      around: (l) => this.address(around(l)), act: (what) => this.app.act(what), onChange: () => this.changed(),
    });
    Object.assign(this, {note, marked: null, broken: false, loading: true, wanted: line ? '' : at});
    fill(this.below, lines.node);
    say(this.told, q ? 'Searching…' : '');
    this.showWays();
    const stale = JSON.stringify(asked) !== JSON.stringify(this.counts?.asked) || !line && !at && !oldest || !this.counts.step;
    if (stale) this.newCounts();
    const counts = this.counts;
    try {
      await lines.begin({line, at}, Boolean(oldest));
      if (lines !== this.lines) return;
      if (mark && mark === line && !this.marked) this.note = 'That line was not found in these streams. ';
      this.changed();
      this.follows();
      if (stale) counts.count().then(() => counts.showTime(lines.middle()?.line.time));
    } catch (e) {
      if (lines !== this.lines) return;
      this.broken = name && e.status === 404 || ![400, 403, 404].includes(e.status) && !['corrupt', 'unavailable'].includes(e.kind);
      if (this.broken) throw e; // which is not about these lines
      fill(this.above);
      fill(this.told, el('span.wrong', null, e.message),
        e.status === 404 ? '. Use * to match a prefix, as in web*.' : '');
    } finally {
      if (lines === this.lines) this.loading = false;
    }
  }

  newCounts() {
    this.counts?.leave();
    this.counts = new Counts(this.asked(), {
      go: (at, toErrors) => this.go({...nowhere, at: iso(at), ...toErrors ? {errors: '1'} : {}}),
      choose: (since, until) => this.go({...nowhere, since: iso(since), until: iso(until)}),
    });
    fill(this.above, this.counts.node);
    return this.counts;
  }

  showWays() {
    const {q, errors, mark, name} = this.state, way = (text, what) => el('button.link', {type: 'button', onclick: what}, text);
    const hits = mark && (q || errors) ? [way('Older hit', () => this.hop(false)), way('Newer hit', () => this.hop(true)), way('All hits', () => this.go({...nowhere, line: mark, at: this.marked?.line.time}))] : null;
    const had = [...this.ways.children].find((n) => n === document.activeElement)?.textContent;
    fill(this.ways, hits, way('Oldest', () => this.go({...nowhere, oldest: '1'})), way('Newest', () => this.go(nowhere)),
      name ? el('a', {href: `#/stream/${encodeURIComponent(name)}`}, 'Stream details') : null,
      el('span.wide', null, copier('Copy as aof cat', () => this.asCommand()), ' ', copier('Copy as curl', () => this.asCurl())));
    [...this.ways.children].find((n) => n.textContent === had)?.focus();
  }

  // Marks the next hit in a direction.
  hop(newer) {
    const {mark} = this.state, lines = this.lines;
    return this.app.act(async () => {
      let start = {line: mark, at: this.marked?.line.time}, got;
      for (let tries = 0; tries < 8 && !got?.ended && lines === this.lines; tries++, start = {cursor: got.next}) {
        got = await ask(`v1/lines${query({...this.asked(), ...start, newer: newer || undefined, limit: newer ? 2 : 1})}`);
        const hit = got.lines.find((l) => idOf(l) !== mark);
        if (hit && lines === this.lines) return this.go(around(hit), true);
      }
      this.note = got.ended ? `There is no ${newer ? 'newer' : 'older'} hit. `
        : `No hit as far as ${moment(got.reached)}. Choose All hits to search further. `;
      return this.changed();
    });
  }

  // Rows have come, or the list was scrolled.
  changed() {
    const {lines, state: {mark, q, errors, live}} = this, rows = lines.rows;
    if (mark) this.marked = lines.rowAt(mark) ?? this.marked;
    this.marked?.setAttribute('aria-current', 'true');
    say(this.spoken, this.marked ? `Marked: ${moment(this.marked.line.time)} ${this.marked.querySelector('.text').textContent}` : '');
    if (this.state.name && rows.length && rows[0].line.stream !== rows.at(-1).line.stream) {
      this.note = 'The stream was deleted and recreated; the newer lines belong to the new stream. ';
    }
    const searches = !mark && (q || errors), left = lines.last?.streams_left_out;
    const what = `${errors ? 'error' : 'line'}${rows.length === 1 ? '' : 's'}${q ? ` with "${q}"` : ''}`;
    const all = lines.older.ended && lines.newer.ended, busy = !lines.begun || lines.older.busy || lines.newer.busy;
    const nearest = Math.min(...rows.map((r) => Math.abs(Date.parse(r.line.time) - Date.parse(this.wanted))));
    say(this.told, this.note + (live ? 'Live. ' : '') + (!busy && rows.length && nearest > 600_000 ? `Nothing at ${moment(this.wanted)}: these are the nearest. ` : '')
      + (!rows.length ? busy ? 'Searching…' : lines.last?.streams === 0 ? 'Your token can read no such stream.'
        : `No ${searches ? what : 'lines'}${all ? '' : ' so far'}.`
        : searches ? `${count(rows.length)} ${what}${all ? '' : ' listed'}.`
          + (innerWidth > 640 ? ' Click a timestamp to see the surrounding lines.' : '') : '')
      + (searches && !busy ? advice(q, rows.length) : '')
      + (left ? ` Showing the ${lines.last.streams} most recently active streams; ${count(left)} omitted.` : ''));
    const middle = lines.middle();
    if (middle) this.counts.showTime(middle.line.time);
    clearTimeout(this.later);
    this.later = setTimeout(() => this.follows(), 200); // browsers limit how often an address may change
  }

  // The address follows the line in the middle.
  follows() {
    clearTimeout(this.later);
    const middle = this.lines?.begun && !this.state.live && this.node.isConnected && this.lines.middle();
    if (!middle || !location.hash.startsWith('#/records')) return;
    Object.assign(this.state, {line: idOf(middle.line), at: middle.line.time, oldest: ''});
    history.replaceState(null, '', this.address());
  }

  // The same lines in a terminal: all hits, or else the times that the list has.
  asCommand() {
    const {name, q, errors, live, mark, since, until} = this.state, times = this.lines.rows.map((r) => Date.parse(r.line.time));
    const [from, to] = (q || errors) || live || !times.length ? [since, until] : [iso(Math.min(...times)), iso(Math.max(...times) + 1)];
    const flags = [...q ? ['--find', q] : [], ...errors ? ['--errors'] : [], ...mark && (q || errors) ? ['--around', '20'] : [], ...live ? ['--follow', ...from ? [] : ['--last', '100']] : [],
      ...from || to ? ['--event-time'] : [], ...from ? ['--since', from] : [], ...to ? ['--before', to] : []];
    return command('cat', flags, ...name ? [name] : this.names().length ? this.names() : ['*']);
  }

  asCurl() {
    const url = new URL(`v1/lines${query(this.asked())}`, document.baseURI);
    return `curl -H "Authorization: Bearer $AOF_TOKEN" ${quoted(url.href)}`;
  }
}

// The part of the state that the field for the time gives, or why it is wrong.
function placeOf(text, isOneStream) {
  const none = {since: '', until: ''}, [, seq] = /^#?(\d{1,18})$/.exec(text) ?? [], span = text ? parseSpan(text) : {};
  const line = `0.${Math.max(1, seq)}`;
  if (seq) return isOneStream ? {...none, line, mark: line, live: ''}
    : {wrong: 'A sequence number requires a single stream. For a time, enter 22:00 or 10pm.'};
  if (!span) return {wrong: `"${text}" is not a valid time. Try 14:05, yesterday 9pm, 2026-12-15 10:00 or 2h, `
    + 'or a range such as last night, since 2h or 18:00 to 22:00.'};
  if (span.since >= span.until) return {wrong: 'That range ends before it begins.'};
  if (span.at > now() + 86_400_000) return {wrong: 'That time is in the future.'};
  return {since: iso(span.since), until: iso(span.until), at: iso(span.at), ...span.at || span.until ? {live: ''} : {}};
}

// A text is looked for as a whole and as it was stored, but a row shows the fields of JSON as name=value.
function advice(text, found) {
  const [, value] = /^[\w.@-]+=(\S+)$/.exec(text) ?? [];
  return value ? ` To find it in JSON too, search for ${value} alone.`
    : !found && /\S\s+\S/.test(text) ? ' The search matches the exact phrase: try a single word.' : '';
}

const around = (line) => ({...nowhere, line: idOf(line), at: line.time, mark: idOf(line)});

function unquoted(word) {
  try {
    return JSON.parse(word);
  } catch { // it has a backslash that means nothing
    return word.slice(1, -1);
  }
}

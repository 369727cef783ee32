// All streams: which ones matter?

import {ask, query} from './api.js';
import {el, fill, given, say} from './dom.js';
import {ago, count, many, rate, size} from './words.js';

const page = 100;
const troubles = {
  damage: ['bad', 'damaged'], full: ['bad', 'trim to free space'], surge: ['notice', 'unusually high volume'],
  silent: ['notice', 'silent'], held: ['notice', 'retention held'],
};
const columns = [['rate', 'Records/s'], ['records', 'Records'], ['size', 'Size'], ['newest', 'Last record']];

export class Streams {
  title = 'Streams';

  constructor(app, params) {
    this.app = app;
    this.sort = params.get('sort') ?? 'trouble'; // and those without by their rate
    this.skip = Number(params.get('skip') ?? 0);
    this.filter = el('input', {type: 'search', id: 'filter', value: params.get('q') ?? '',
      placeholder: 'Filter by name', 'aria-label': 'Filter streams by name', autocomplete: 'off', spellcheck: 'false',
      oninput: () => { this.skip = 0; clearTimeout(this.later); this.later = setTimeout(() => this.again(), 150); }});
    this.heads = columns.map(([key, title]) => el('th.number', {scope: 'col'}, el('button.sort', {type: 'button', onclick: () => { this.sort = key; this.skip = 0; this.again(); }}, title)));
    this.nameHead = el('th', {scope: 'col'}, el('button.sort', {type: 'button', onclick: () => { this.sort = 'name'; this.skip = 0; this.again(); }}, 'Stream'));
    this.body = el('tbody');
    this.told = el('p.small', {role: 'status'});
    this.first = el('button.link', {type: 'button', hidden: true,
      onclick: () => { this.sort = 'trouble'; this.skip = 0; this.again(); }},
      'Show problems first');
    this.back = el('button', {type: 'button', onclick: () => { this.skip = Math.max(0, this.skip - page); this.again(); }}, 'Previous');
    this.on = el('button', {type: 'button', onclick: () => { this.skip += page; this.again(); }}, 'Next');
    this.rows = new Map();
    this.node = el('div', null, el('h1', null, 'Streams'), el('div.tools', null, this.filter, this.told, this.first),
      el('div.scroll', null, el('table.streams', null, el('thead', null, el('tr', null, this.nameHead, this.heads)), this.body)), el('div.buttons.pager', null, this.back, this.on));
  }

  begin() { return this.look(); }

  again() {
    const params = new URLSearchParams({sort: this.sort, ...(this.filter.value ? {q: this.filter.value} : {}), ...(this.skip ? {skip: this.skip} : {})});
    history.replaceState(null, '', `#/streams?${params}`);
    this.app.now();
  }

  async look() {
    const asked = {sort: this.sort, contains: this.filter.value, skip: this.skip || undefined, limit: page};
    let got;
    try {
      got = await ask(`v1/streams${query(asked)}`);
    } catch (e) {
      if (e.kind !== 'too-large') throw e;
      got = {...await ask(`v1/streams${query({prefix: this.filter.value, limit: page})}`), byName: true}; // by name is all there is
    }
    if (asked.contains !== this.filter.value || asked.sort !== this.sort || (asked.skip ?? 0) !== this.skip) return undefined;
    if (!got.streams.length && got.total) { // there are fewer than there were
      this.skip = Math.floor((got.total - 1) / page) * page;
      return this.look();
    }
    return this.show(got);
  }

  show({streams, total = 0, troubled = 0, next, byName}) {
    [['name', this.nameHead], ...columns.map(([key], i) => [key, this.heads[i]])].forEach(([key, head]) =>
      key === (this.sort === 'trouble' ? 'rate' : this.sort) ? head.setAttribute('aria-sort', key === 'name' ? 'ascending' : 'descending') : head.removeAttribute('aria-sort'));
    const rows = new Map(streams.map((s) => [s.id, this.row(s)]));
    this.rows = rows;
    const nodes = [...rows.values()].map((r) => r.node);
    if (nodes.length !== this.body.children.length || nodes.some((n, i) => this.body.children[i] !== n)) this.place(nodes);
    const last = this.skip + streams.length;
    say(this.told, byName ? `Listed by name: there are too many to sort. ${next ? 'Type a prefix to find more.' : ''}`
      : total === 0 ? (this.filter.value ? 'No stream name contains this text.'
        : 'No streams are visible to your token.')
        : `${total > page ? `${count(this.skip + 1)} to ${count(last)} of ` : ''}${many(total, 'stream')}`
          + (troubled ? `, ${count(troubled)} with problems` : ''));
    this.first.hidden = !troubled || this.sort === 'trouble';
    this.back.parentElement.hidden = !(total > page);
    this.back.disabled = this.skip === 0;
    this.on.disabled = last >= total;
  }

  // Rows change places without losing the focus.
  place(nodes) {
    const focused = this.body.contains(document.activeElement) ? document.activeElement : null;
    fill(this.body, nodes);
    if (focused?.isConnected) focused.focus({preventScroll: true});
  }

  row(s) {
    const had = this.rows.get(s.id);
    const row = had ?? {cells: columns.map(() => el('td.number'))};
    row.marks ??= el('span.marks');
    row.node ??= el('tr', null, el('th', {scope: 'row'}, el('a', {href: `#/records/${encodeURIComponent(s.name)}`}, given(s.name)), row.marks), row.cells);
    const trouble = s.trouble ?? [];
    if (row.trouble !== trouble.join()) {
      row.trouble = trouble.join();
      fill(row.marks, trouble.map((kind) => [' ', el(`span.mark.${troubles[kind]?.[0] ?? 'notice'}`, null, troubles[kind]?.[1] ?? kind)]));
    }
    [s.rate === undefined ? '…' : rate(s.rate), count(s.records), size(s.size), s.newest ? ago(s.newest) : '–'].forEach((text, i) => say(row.cells[i], text));
    row.cells[1].classList.toggle('one', s.records === 1);
    return row;
  }
}

// The list of the records screen: a window on the lines, which grows at the end that somebody scrolls to.

import {ask, query} from './api.js';
import {el, fill, say} from './dom.js';
import {idOf, rowOf} from './line.js';
import {moment, size} from './words.js';

const page = 100;       // lines at a time
const mostRows = 1000;  // beyond them, the far end is given up
const burst = 500;      // lines that a live list takes at a time

/** How much a search or a count reads before it asks whether to go on. */
export const mostRead = 2 ** 30;

export class Lines {
  /**
   * @param {object} asked the parameters of GET /v1/lines that say which lines are meant
   * @param {object} view of rowOf, and onChange, which is called when rows have come or were scrolled
   */
  constructor(asked, view) {
    Object.assign(this, {asked, view});
    this.batches = []; // answers, the oldest first, each with its rows and the cursors at both its ends
    this.older = this.end(false);
    this.newer = this.end(true);
    this.list = el('ol.records', {'aria-label': 'Records'});
    this.node = el('div.lines', {tabindex: 0, role: 'region', 'aria-label': 'Lines, the oldest first', onscroll: () => this.scrolled(), onkeydown: (e) => this.key(e)},
      this.older.node, this.list, this.newer.node);
  }

  end(isNewer) {
    const end = {isNewer, said: el('span'), ended: false, read: 0};
    end.button = el('button.quiet', {type: 'button', hidden: true, onclick: () => this.view.act(() => this.grow(end, page))});
    end.node = el('p.end.small', null, end.said, ' ', end.button);
    return end;
  }

  /** Gives up the requests that are under way. */
  leave() { this.left = true; }

  get rows() { return [...this.list.children]; }

  /** Whether the list is scrolled to its last row. */
  get atEnd() { return this.node.scrollHeight - this.node.scrollTop - this.node.clientHeight < 60; }

  // Tab enters the list in the middle. Its first row is far above, and would make it load older ones.
  key(e) {
    const link = e.key === 'Tab' && !e.shiftKey && e.target === this.node && this.node.scrollTop > 0 && this.middle()?.firstChild;
    if (!link) return;
    e.preventDefault();
    link.focus();
  }

  /** Shows the lines from an end on, or around a start: {line, at}. */
  async begin(start, fromOldest) {
    const centred = Boolean(start.line || start.at), [first, second] = fromOldest || centred ? [this.newer, this.older] : [this.older, this.newer];
    const got = await this.fetch({...start, newer: first.isNewer || undefined, limit: page});
    if (this.left) return;
    this.centred = centred;
    Object.assign(second, {cursor: got.began, ended: !centred});
    this.take(first, got);
    this.say(second);
    if (centred) await this.grow(second, page / 2);
    if (this.rows.length < page) await this.grow(first, page - this.rows.length, true);
    this.begun = true;
  }

  async fetch(params) {
    const got = await ask(`v1/lines${query({...this.asked, ...params})}`);
    this.last = got;
    return got;
  }

  /** Adds about so many lines at an end. A search goes on until it has them, or has read what it may. */
  async grow(end, wanted, goesOn) {
    if (end.busy || goesOn && end.ended) return;
    if (!goesOn) Object.assign(end, {read: 0, ended: false});
    end.busy = true;
    try {
      while (wanted > 0 && !end.ended && end.read < mostRead && !this.left) {
        this.say(end);
        const cursor = end.cursor, got = await this.fetch({cursor, newer: end.isNewer || undefined, limit: wanted});
        if (this.left || cursor !== end.cursor) return;
        this.take(end, got);
        wanted -= got.lines.length;
      }
    } finally {
      end.busy = false;
      this.say(end);
      if (!this.left) this.view.onChange();
    }
  }

  /** Adds what has come. It returns those lines, and false if there are more than anybody can read. */
  async follow() {
    const end = this.newer, cursor = end.cursor, got = await this.fetch({cursor, newer: true, limit: burst});
    if (this.left || cursor !== end.cursor) return [];
    if (!got.ended && got.lines.length === burst) return false;
    const lines = [...got.lines];
    got.lines = got.lines.filter((line) => !this.joined(line));
    const atEnd = this.atEnd;
    this.take(end, got);
    this.say(end);
    if (atEnd) this.node.scrollTop = this.node.scrollHeight;
    return lines.filter((line) => !line.continues);
  }

  // The rest of a stack trace may come later than its first line.
  joined(line) {
    const row = line.continues && this.rows.findLast((r) => r.line.stream === line.stream);
    if (!row?.line.records || row.line.last + 1 !== line.first || line.last - row.line.first >= 200) return false;
    Object.assign(row.line, {last: line.last, records: [...row.line.records, ...line.records]});
    const open = row.lastChild.open;
    fill(row, [...rowOf(row.line, this.view).children]);
    row.lastChild.open = open;
    return true;
  }

  // Puts an answer at an end. The rows that somebody looks at stay where they are on the screen.
  take(end, got) {
    const other = end.isNewer ? this.older : this.newer, fixed = this.middle(), before = fixed?.getBoundingClientRect().top;
    Object.assign(end, {cursor: got.next, ended: got.ended, reached: got.reached, read: end.read + got.bytes});
    const rows = got.lines.map((line) => rowOf(line, {...this.view, named: this.view.named(got)}));
    if (this.centred && end.isNewer) this.centre ??= rows[0];
    if (rows.length) {
      this.list[end.isNewer ? 'append' : 'prepend'](...rows);
      this.batches[end.isNewer ? 'push' : 'unshift']({rows, older: end.isNewer ? got.began : got.next, newer: end.isNewer ? got.next : got.began});
    }
    while (this.list.children.length > mostRows) {
      const gone = this.batches[end.isNewer ? 'shift' : 'pop']();
      for (const row of gone.rows) row.remove();
      Object.assign(other, {cursor: end.isNewer ? gone.newer : gone.older, ended: false, read: 0});
      this.say(other);
    }
    this.say(end);
    this.view.onChange();
    if (this.begun && fixed?.isConnected) this.node.scrollTop += fixed.getBoundingClientRect().top - before;
    else if (!this.begun) this.settle(end);
  }

  // While the first lines come, the list shows the place that was asked for.
  settle(end) {
    const row = this.centre ?? (this.older.ended && end.isNewer ? this.rows[0] : this.rows.at(-1));
    if (row) this.show(row);
  }

  /** Scrolls a row into the middle. */
  show(row) {
    const box = this.node.getBoundingClientRect(), at = row.getBoundingClientRect();
    this.node.scrollTop += at.top + Math.min(at.height, box.height / 2) / 2 - box.top - box.height / 2;
  }

  /** The row in the middle of the list, if there are any. */
  middle() {
    const box = this.node.getBoundingClientRect(), rows = this.rows;
    return rows.find((row) => row.getBoundingClientRect().bottom > box.top + box.height / 2) ?? rows.at(-1);
  }

  /** The row of a line that an address names. */
  rowAt(id) {
    const [stream, seq] = id.split('.').map(Number);
    return this.rows.find(({line}) => idOf(line) === id || [0, line.stream].includes(stream) && line.first <= seq && seq <= line.last);
  }

  say(end) {
    const searches = this.asked.contains || this.asked.errors, way = end.isNewer ? 'newer' : 'older';
    const far = end.reached ? `${end.isNewer ? 'up' : 'back'} to ${moment(end.reached)}` : '';
    const spent = end.read >= mostRead && !end.ended,
      span = this.asked[end.isNewer ? 'until' : 'since'] ? ' in this time range' : '';
    say(end.said, end.busy && searches ? `Searching ${far}…` : spent ? `Searched ${size(end.read)}, ${far}.`
      : end.ended ? `No ${way} ${searches ? 'hits' : 'lines'}${span}.` : '');
    say(end.button, spent ? 'Search further' : end.isNewer ? end.ended ? 'Check again' : 'Newer' : 'Older');
    end.button.hidden = end.ended && (!end.isNewer || Boolean(this.view.live || span));
  }

  scrolled() {
    if (!this.begun) return;
    const {scrollTop, scrollHeight, clientHeight} = this.node;
    for (const [end, room] of [[this.older, scrollTop], [this.newer, scrollHeight - scrollTop - clientHeight]]) {
      if (room < 300 && !end.ended && !end.busy && end.read < mostRead) this.view.act(() => this.grow(end, page));
    }
    this.view.onChange();
  }
}

// How many lines there were over time, with the errors apart. A click goes to a time, and a drag chooses a span.

import {ask, query} from './api.js';
import {el, fill, say} from './dom.js';
import {mostRead} from './lines.js';
import {count, day, exactly, many, moment, now, size} from './words.js';

const mostBars = 400;
const reach = 12; // pixels by which a finger may miss a red bar; it trembles by half of that

export class Counts {
  /** @param {{go: function, choose: function}} screen go gets a time and whether its errors are meant, and choose two times */
  constructor(asked, screen) {
    Object.assign(this, {asked, screen, bars: new Map(), read: 0, others: 0, damaged: 0, at: -1});
    this.picture = el('svg', {preserveAspectRatio: 'none', 'aria-hidden': 'true'});
    this.chosen = el('div.chosen', {hidden: true});
    this.here = el('div.here', {hidden: true});
    this.frame = el('div.bars', {role: 'slider', tabindex: 0,
      'aria-label': 'Lines over time. Press Enter to go to a time, or Shift and an arrow key to select a range',
      'aria-valuenow': 0,
      onpointerdown: (e) => this.press(e), onpointermove: (e) => this.point(this.under(e)), onpointerup: (e) => this.lift(e), onkeydown: (e) => this.key(e),
      onpointercancel: () => this.rest(), onpointerleave: () => this.rest(), onblur: () => this.rest()}, this.picture, this.chosen, this.here);
    [this.from, this.said, this.to] = [el('span'), el('span.sum', null, 'Counting…'), el('span')];
    this.further = el('button.link', {type: 'button', hidden: true, onclick: () => this.count()}, 'Count further');
    this.node = el('section.counts', {'aria-label': 'Line counts'}, this.frame,
      el('p.axis', null, this.from, el('span', null, this.said, ' ', this.further), this.to));
  }

  leave() { this.left = true; }

  /** Counts from the newest back, until all is counted or it has read what it may. It never fails: the list goes on without it. */
  async count() {
    this.further.hidden = true;
    this.busy = true;
    const zone = -new Date(now()).getTimezoneOffset() * 60;
    let failed;
    try {
      for (const until = this.read + mostRead; !this.ended && this.read < until && !this.left;) {
        const got = await ask(`v1/lines/counts${query({...this.asked, zone, step: this.step && this.step / 1000, cursor: this.cursor})}`);
        if (!this.step) this.lay(got, zone * 1000);
        for (const bar of got.bars) this.add(bar.time, bar.lines, bar.errors ?? 0);
        Object.assign(this, {cursor: got.next, ended: got.ended, reached: got.reached, read: this.read + got.bytes, others: this.others + (got.others ?? 0), damaged: this.damaged + (got.damaged ?? 0)});
        this.draw();
      }
    } catch (e) {
      failed = e;
    }
    this.busy = false;
    this.draw();
    if (failed) say(this.said, `The counts are incomplete: ${failed.status ? failed.message : 'no response'}.`);
  }

  // The first answer says where the bars begin and how many there are.
  lay(got, zone) {
    const oldest = Date.parse(got.oldest ?? new Date(now()).toISOString());
    this.step = got.step_seconds * 1000;
    this.begins = Math.floor((oldest + zone) / this.step) * this.step - zone;
    this.length = Math.floor(((Date.parse(got.newest) || oldest) - this.begins) / this.step) + 1;
  }

  add(time, lines, errors) {
    const i = Math.floor((Date.parse(time) - this.begins) / this.step);
    if (i >= this.length && i < mostBars && Date.parse(time) < now() + this.step) this.length = i + 1;
    if (!(i >= 0 && i < this.length)) {
      this.others += lines;
      return;
    }
    const bar = this.bars.get(i) ?? {lines: 0, errors: 0};
    this.bars.set(i, {lines: bar.lines + lines, errors: bar.errors + errors});
  }

  /** Counts lines that a live list has got. It returns false if they lie beyond all bars. */
  follow(lines) {
    if (!this.step || this.busy) return true;
    for (const line of lines) this.add(line.time, 1, line.level === 'error' ? 1 : 0);
    if (lines.length) this.draw();
    return !lines.length || Math.min(Date.parse(lines.at(-1).time), now()) < this.timeOf(mostBars);
  }

  timeOf(i) { return this.begins + i * this.step; }

  // Errors have a row and a scale of their own: among all lines, a few of them would not be seen.
  draw() {
    this.further.hidden = this.busy || Boolean(this.ended);
    if (!this.step) return;
    const all = [...this.bars], row = (key, bottom, height) => {
      const most = Math.max(1, ...all.map(([, bar]) => bar[key]));
      return el(`path.${key}`, {d: all.map(([i, bar]) => bar[key] ? `M${i + 0.08} ${bottom}h.84v-${Math.max(1.5, bar[key] / most * height).toFixed(1)}h-.84z` : '').join('')});
    };
    const unknown = this.ended ? 0 : Math.min(this.length, Math.max(0, (Date.parse(this.reached) - this.begins) / this.step || this.length));
    this.picture.setAttribute('viewBox', `0 0 ${this.length} 40`);
    fill(this.picture, el('rect.unknown', {width: unknown, height: 40}), this.asked.errors ? row('errors', 40, 38) : [row('lines', 22, 21), row('errors', 40, 16)]);
    const end = (ms) => `${day(ms)}${moment(ms, true).split(' ')[1].slice(0, this.step < 60_000 ? 8 : 5)}`;
    say(this.from, end(this.begins));
    say(this.to, end(this.timeOf(this.length)));
    this.frame.setAttribute('aria-valuemax', this.length - 1);
    this.tell();
  }

  words(from, to) {
    const bars = [...this.bars].filter(([i]) => i >= from && i <= to), sum = (key) => bars.reduce((n, [, bar]) => n + bar[key], 0);
    return `${this.asked.errors ? '' : `${many(sum('lines'), this.asked.contains ? 'hit' : 'line')}, `}${many(sum('errors'), 'error')}`;
  }

  tell() {
    if (!this.step) return;
    const [from, to] = this.span(), is = this.at >= 0;
    const far = this.ended ? '' : `, ${this.busy ? 'counting' : `${size(this.read)} counted`}${this.reached ? ` back to ${moment(this.reached)}` : ''}`;
    const text = is ? `${moment(this.timeOf(from))}, ${exactly((to + 1 - from) * this.step / 1000)}: ${this.words(from, to)}`
      : `${this.words(0, this.length)}${far}${this.others ? `; ${count(this.others)} more outside the chart` : ''}`
        + (this.damaged ? `; ${count(this.damaged)} damaged` : '');
    say(this.said, text);
    this.frame.setAttribute('aria-valuetext', text);
    this.frame.setAttribute('aria-valuenow', Math.max(0, this.at));
    this.chosen.hidden = !is;
    Object.assign(this.chosen.style, {left: `${from / this.length * 100}%`, width: `${(to + 1 - from) / this.length * 100}%`});
  }

  /** Shows which time the list is at. */
  showTime(time) {
    const share = (Date.parse(time) - this.begins) / (this.length * this.step);
    this.here.hidden = !(share >= 0 && share <= 1);
    this.here.style.left = `${share * 100}%`;
  }

  span() { return [Math.min(this.at, this.held ?? this.at), Math.max(this.at, this.held ?? this.at)]; }

  under(e) {
    const box = this.frame.getBoundingClientRect();
    return Math.floor((e.clientX - box.left) / box.width * this.length);
  }

  point(i) {
    this.at = this.step ? Math.max(0, Math.min(this.length - 1, i)) : -1;
    this.tell();
  }

  press(e) {
    if (e.button) return;
    this.frame.setPointerCapture(e.pointerId);
    this.point(this.under(e));
    [this.held, this.pressedAt] = [this.at, e.clientX];
  }

  // A pointer that has hardly moved has clicked. In the row of the errors, it means the nearest red bar within reach.
  lift(e) {
    if (this.held === undefined || Math.abs(e.clientX - this.pressedAt) > reach / 2) return this.release();
    const box = this.frame.getBoundingClientRect(), apart = (i) => Math.abs(i - this.held);
    const inRow = this.asked.errors || e.clientY > box.top + box.height * 0.55;
    const [red] = [...this.bars.keys()].filter((i) => inRow && this.bars.get(i).errors && apart(i) * box.width / this.length <= reach).sort((a, b) => apart(a) - apart(b));
    this.point(this.held = red ?? this.held);
    return this.release(red !== undefined);
  }

  release(toErrors) {
    const [from, to] = this.span(), held = this.held;
    this.held = undefined;
    if (held === undefined || from < 0) return;
    if (from === to) this.screen.go(this.timeOf(from), toErrors);
    else this.screen.choose(this.timeOf(from), this.timeOf(to + 1));
  }

  rest() {
    [this.at, this.held] = [-1, undefined];
    this.tell();
  }

  key(e) {
    const at = this.at < 0 ? this.length : this.at, to = {ArrowLeft: at - 1, ArrowRight: at + 1, Home: 0, End: this.length - 1}[e.key];
    if (to === undefined && e.key !== 'Enter') return;
    e.preventDefault();
    this.held = e.shiftKey || e.key === 'Enter' ? this.held ?? Math.min(at, this.length - 1) : undefined;
    this.point(to ?? at);
    if (e.key === 'Enter') this.release();
  }
}

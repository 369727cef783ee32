// Plots of the last hour. The server has a sample for every ten seconds in which something changed: where there is none, nothing was appended,
// and everything stood as before. What was while no program had the store open is not known.

import {asTable, el, say} from './dom.js';
import {moment, now} from './words.js';

const hour = 3_600_000;

/** The samples of the last hour, each at its place in it; the places between them are empty. */
export class Hour {
  constructor(seconds) {
    this.step = seconds * 1000;
    this.slots = Math.round(hour / this.step);
    this.samples = [];
    this.gaps = [];
  }

  /** Adds samples. What was before since is not known, nor what was in the gaps. */
  add(samples, since, gaps) {
    if (since) this.since = Date.parse(since);
    if (gaps) this.gaps = gaps.map((g) => [Date.parse(g.from), Date.parse(g.to)]);
    const oldest = now() - hour;
    this.samples = [...this.samples, ...samples].filter((s) => s.id / 1000 > oldest);
  }

  // The time of the last place. Places are counted from the newest sample, so that each has one of its own. The next sample is a little late: its
  // place comes when it must be there.
  get end() {
    const last = this.samples.length ? this.samples.at(-1).id / 1000 : now();
    return last + Math.max(0, Math.floor((now() - last) / this.step) - 1) * this.step;
  }

  /** The newest sample that measured something: there is none of it while nothing happens. */
  newestWith(field) { return this.samples.findLast((s) => s[field]); }

  /**
   * The values of one number, from the oldest place to the newest. Between samples it is 0 if it counts what happened, unknown if it measures
   * what happened, and as before if it tells how something stands.
   */
  values(pick, between) {
    const values = this.watched().map((is) => between === 'none' && is ? 0 : null);
    for (const s of this.samples) {
      const i = this.slotOf(s);
      if (i in values) values[i] = pick(s);
    }
    if (between === 'same') {
      for (let i = 1; i < values.length; i++) values[i] ??= values[i - 1];
    }
    return values;
  }

  /** Which places are known: somebody watched for the whole of their time, or there is a sample. */
  watched() {
    const since = this.since ?? this.samples[0]?.id / 1000, sampled = new Set(this.samples.map((s) => this.slotOf(s)));
    return Array.from({length: this.slots}, (_, i) => {
      const time = this.timeOf(i);
      return sampled.has(i) || time >= since && !this.gaps.some(([from, to]) => time > from && time - this.step < to);
    });
  }

  slotOf(sample) { return this.slots - 1 - Math.round((this.end - sample.id / 1000) / this.step); }

  timeOf(slot) { return this.end - (this.slots - 1 - slot) * this.step; }
}

/** One plot with a heading, the newest value, and a line for each series. */
export class Plot {
  /**
   * @param {string} title
   * @param {(n: number) => string} text writes a value
   * @param {{name: string, pick: (s: object) => number, between: 'none'|'unknown'|'same'}[]} series
   */
  constructor(title, text, series) {
    this.title = title;
    this.text = text;
    this.series = series;
    this.value = el('strong.value');
    this.note = el('p.axis', {hidden: true});
    this.top = el('span.top');
    this.lines = series.map((_, i) => el(`path.line.s${i}`, {'vector-effect': 'non-scaling-stroke'}));
    this.area = el('path.area');
    this.unknown = el('path.unknown');
    this.cross = el('line.cross', {y1: 0, y2: 100, 'vector-effect': 'non-scaling-stroke'});
    this.picture = el('svg', {viewBox: '0 0 1000 100', preserveAspectRatio: 'none', role: 'img',
      onpointermove: (e) => this.point(e), onpointerleave: () => this.leave()}, this.unknown, this.area, this.lines, this.cross);
    this.table = asTable(`${title}, as a table`, ['Time', ...series.map((s) => s.name)], () => this.rows());
    this.node = el('figure.plot', null, el('figcaption', null, el('span', null, title), this.value),
      el('div.frame', null, this.top, this.picture), el('div.axis', {'aria-hidden': 'true'}, el('span', null, '1 h ago'), el('span', null, '30 min'), el('span', null, 'now')), this.note, this.table);
  }

  /** Draws what the hour has. The value is what is so at this moment, and a note says what else there is to see. */
  draw(hourOf, value, note) {
    this.note.hidden = !note;
    say(this.note, note ?? '');
    this.hour = hourOf;
    this.current = value;
    this.data = this.series.map((s) => hourOf.values(s.pick, s.between));
    this.watched = hourOf.watched();
    const most = Math.max(...this.data.flat().filter((v) => v !== null), 0);
    const x = (i) => (i * 1000 / (hourOf.slots - 1)).toFixed(1), y = (v) => (98 - (most ? v / most : 0) * 92).toFixed(1);
    this.data.forEach((values, i) => this.lines[i].setAttribute('d', path(values, x, y)));
    this.area.setAttribute('d', areaOf(this.data[0], x, y));
    this.unknown.setAttribute('d', this.watched.map((is, i) => is ? '' : `M${x(i)} 0V100H${x(Math.max(0, i - 1))}V0Z`).join(''));
    say(this.top, most ? this.text(most) : '');
    if (!this.pointed) say(this.value, value);
    this.picture.setAttribute('aria-label',
      `${this.title} over the last hour: ${value} now, ${this.text(most)} at peak`);
  }

  point(event) {
    if (!this.hour) return;
    const box = this.picture.getBoundingClientRect();
    const slot = Math.max(0, Math.min(this.hour.slots - 1, Math.round((event.clientX - box.left) / box.width * (this.hour.slots - 1))));
    this.pointed = true;
    const at = slot * 1000 / (this.hour.slots - 1);
    this.cross.setAttribute('x1', at);
    this.cross.setAttribute('x2', at);
    this.node.classList.add('pointed');
    const values = this.data.map((d) => d[slot] === null ? '–' : this.text(d[slot])).join(' / ');
    say(this.value, `${moment(this.hour.timeOf(slot)).slice(0, -3)} · ${this.watched[slot] ? values : 'no data'}`);
  }

  leave() {
    this.pointed = false;
    this.node.classList.remove('pointed');
    say(this.value, this.current);
  }

  // The newest first; places in which nothing happened are left out, and those of which nothing is known stand together.
  rows() {
    const rows = [], {hour: h} = this;
    for (let i = h.slots - 1; i >= 0; i--) {
      if (this.data.some((d) => d[i])) rows.push([moment(h.timeOf(i)), ...this.data.map((d) => d[i] === null ? '–' : this.text(d[i]))]);
      if (this.watched[i]) continue;
      const last = i;
      while (i > 0 && !this.watched[i - 1]) i--;
      rows.push([`${moment(h.timeOf(i))} to ${moment(h.timeOf(last))}`, ...this.data.map(() => 'no data')]);
    }
    return rows.length ? rows : [['The last hour', ...this.data.map(() => 'none')]];
  }
}

function path(values, x, y) {
  let d = '', drawing = false;
  values.forEach((v, i) => {
    if (v !== null) d += `${drawing ? 'L' : 'M'}${x(i)} ${y(v)}${!drawing && (values[i + 1] ?? null) === null ? 'h.1' : ''}`;
    drawing = v !== null;
  });
  return d;
}

function areaOf(values, x, y) {
  const line = path(values.map((v) => v ?? 0), x, y);
  return line ? `${line}V98H0Z` : '';
}

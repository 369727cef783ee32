// One stream: where are its records, and what keeps them?

import {ask, streamPath} from './api.js';
import {asTable, el, fill, given, say} from './dom.js';
import {streamActions} from './actions.js';
import {ago, count, exactly, many, moment, rate, size} from './words.js';

const tiers = [['hot', 'Journal'], ['warm', 'Pack on the disk'], ['cold', 'Only in the bucket'], ['damaged', 'Damaged']];
const scales = {records: (p) => p.last - p.first + 1, bytes: (p) => p.bytes, time: (p) => p.took};

export class Stream {
  constructor(app, params, name) {
    this.app = app;
    this.name = name;
    this.title = name;
    this.scale = 'records';
    this.facts = el('dl.facts');
    this.notes = el('div');
    this.map = new Places(this);
    this.actions = el('div');
    const link = (text, more) => el('a.button', {href: `#/records/${encodeURIComponent(name)}${more}`}, text);
    this.node = el('div', null, el('p.small', null, el('a', {href: '#/streams'}, 'All streams')), el('h1', null, given(name)), this.notes,
      el('div.buttons', null, link('Newest records', ''), link('Live', '?live'), link('Oldest records', '?oldest')), this.facts, this.map.node, this.actions);
  }

  async begin() {
    const [info, rights] = await Promise.all([ask(streamPath(this.name)), this.app.rightsOn(this.name)]);
    this.rights = rights;
    this.show(info);
    await this.map.load();
    fill(this.actions, streamActions(() => this.info, () => this.map.all, (right) => rights.has(right), () => this.app.act(() => this.whole())));
  }

  async look() {
    this.turns = (this.turns ?? 0) + 1;
    if (this.turns % 5 === 0 && !this.map.from) await this.map.load();
    else this.show(await ask(streamPath(this.name)));
  }

  // All of it, after something was changed.
  async whole() {
    this.show(await ask(streamPath(this.name)));
    await this.map.load();
  }

  show(s) {
    if (this.info && s.id !== this.info.id) {
      fill(this.notes, el('p.wrong', null, `The stream was deleted and recreated ${ago(s.created)}.`));
    }
    const seconds = this.info ? (performance.now() - this.seen) / 1000 : 0;
    const speed = seconds > 0.5 && this.info.id === s.id ? `${rate((s.next - this.info.next) / seconds)} records/s` : '…';
    this.info = s;
    this.seen = performance.now();
    const pins = this.app.store?.pinned_by.includes(this.name);
    const facts = [['Records', s.records ? `${count(s.records)} (${s.first} to ${s.durable})`
      : `none; the next will be ${s.next}`],
      ['Append rate', speed], ['Size', size(s.size)],
      ['Last record', s.newest ? `${moment(s.newest)}, ${ago(s.newest)}` : '–'], ['Created', moment(s.created)],
      ['Retention', limits(s.limits)],
      ['Disk space', pins ? 'Its oldest records keep the oldest file from being removed.' : '']];
    if (!this.values) {
      this.values = facts.map(() => el('dd'));
      fill(this.facts, facts.map(([name], i) => el('div', null, el('dt', null, name), this.values[i])));
    }
    facts.forEach(([, text], i) => {
      say(this.values[i], text);
      this.values[i].parentElement.hidden = !text;
    });
  }
}

function limits(l) {
  const parts = [l.max_age_seconds ? `records for ${exactly(l.max_age_seconds)}` : '', l.max_bytes ? `the newest ${size(l.max_bytes)}` : '', l.max_records ? `the newest ${many(l.max_records, 'record')}` : ''].filter(Boolean);
  return parts.length ? parts.join(', and at most ') + (l.own ? '' : ' (store default)') : 'unlimited';
}

/** The strip from the oldest record to the newest. */
class Places {
  constructor(stream) {
    this.stream = stream;
    this.places = [];
    this.all = []; // the places of the whole stream
    this.at = -1;
    this.strip = el('div.strip', {role: 'slider', tabindex: 0, 'aria-label': 'Record ranges, oldest first',
      onclick: (e) => this.choose([...this.strip.children].indexOf(e.target.closest('.cell'))),
      onpointermove: (e) => this.choose([...this.strip.children].indexOf(e.target.closest('.cell')), true), onkeydown: (e) => this.key(e)});
    this.told = el('div.told');
    this.legend = el('p.legend');
    const radio = (key, text) => el('label.check', null, el('input', {type: 'radio', name: 'scale', checked: key === 'records', onchange: () => { this.scale = key; this.draw(); }}), text);
    this.scale = 'records';
    this.table = asTable('Ranges, as a table', ['Records', 'Newest', 'Size', 'Tier', 'Bucket'],
      () => this.places.map((p) => [`${p.first} to ${p.last}`, moment(p.newest), size(p.bytes), where(p),
        p.only_here ? 'not fully uploaded' : 'uploaded']));
    this.whole = el('button', {type: 'button', hidden: true, onclick: () => stream.app.act(() => this.load())}, 'Show the whole stream');
    this.node = el('section', {'aria-label': 'Storage tiers'}, el('h2', null, 'Storage tiers'),
      el('div.tools', null, radio('records', 'by number'), radio('time', 'by time'), radio('bytes', 'by size'),
        this.whole),
      this.strip, el('div.ends', {'aria-hidden': 'true'}, el('span', null, 'oldest'), el('span', null, 'newest')), this.legend, this.told, this.table);
  }

  async load(from, to) {
    const cells = Math.max(60, Math.min(400, Math.floor((this.strip.clientWidth || 800) / 4)));
    const got = await ask(streamPath(this.stream.name, '/places', {cells, from, to}));
    this.from = from;
    this.whole.hidden = !from;
    let before = Date.parse(this.stream.info.created);
    this.places = got.places.map((p) => {
      const end = Math.max(before, Date.parse(p.newest));
      const took = end - before;
      before = end;
      return {...p, took};
    });
    if (!from) this.all = this.places;
    this.draw();
  }

  draw() {
    const weigh = scales[this.scale], all = this.places.reduce((sum, p) => sum + weigh(p), 0) || 1;
    const noBucket = this.places.every((p) => p.only_here === p.last - p.first + 1);
    fill(this.strip, this.places.map((p) => el(`div.cell${p.only_here && !noBucket ? '.only' : ''}`, {style: {'flex-grow': Math.max(weigh(p) / all, 1e-6), background: colours(p)}})));
    this.strip.hidden = !this.places.length;
    const has = (tier) => this.places.some((p) => p[tier]);
    fill(this.legend, this.places.length ? tiers.filter(([t]) => has(t)).map(([t, text]) => el('span', null, el('i', {style: {background: `var(--${t})`}}), text)) : 'The stream has no records.',
      has('only_here') && !noBucket ? el('span', null, el('i.only'), 'Not yet uploaded') : null);
    this.choose(Math.min(this.at < 0 ? this.places.length - 1 : this.at, this.places.length - 1));
  }

  choose(i, passing) {
    if (i < 0 || !this.places[i] || passing && i === this.at) return;
    this.strip.children[this.at]?.classList.remove('chosen');
    this.at = i;
    const p = this.places[i], last = this.places.length - 1;
    this.strip.children[i].classList.add('chosen');
    for (const [name, value] of [['valuemin', 0], ['valuemax', last], ['valuenow', i], ['valuetext', `Records ${p.first} to ${p.last}, ${where(p)}`]]) this.strip.setAttribute(`aria-${name}`, value);
    const files = [p.path && `read from ${p.path}`, p.pack && `pack ${p.pack}`, p.key && `object ${p.key}`, p.damage].filter(Boolean);
    fill(this.told, el('p', null, el('strong', null, `Records ${count(p.first)} to ${count(p.last)}`), ` · ${size(p.bytes)} · up to ${moment(p.newest)} · ${where(p)}`),
      files.length ? el('p.small', null, files.join(' · ')) : null,
      el('p', null, el('a', {href: `#/records/${encodeURIComponent(this.stream.name)}?from=${p.first}`},
        'Show records'),
        p.ranges ? [` · ${many(p.ranges, 'adjacent range')}: `,
          el('button.link', {type: 'button', onclick: () => this.stream.app.act(() => this.load(p.first, p.last))},
            'zoom in')] : null));
  }

  key(e) {
    const to = {ArrowLeft: this.at - 1, ArrowRight: this.at + 1, Home: 0, End: this.places.length - 1}[e.key];
    if (to === undefined) return;
    e.preventDefault();
    this.choose(Math.max(0, Math.min(this.places.length - 1, to)));
  }
}

function where(p) {
  const parts = tiers.filter(([t]) => p[t]);
  if (parts.length === 1) return parts[0][1].toLowerCase();
  return parts.map(([t, text]) => `${count(p[t])} ${text.toLowerCase()}`).join(', ');
}

// One colour, or the shares of several.
function colours(p) {
  const parts = tiers.filter(([t]) => p[t]);
  if (parts.length === 1) return `var(--${parts[0][0]})`;
  const all = p.last - p.first + 1;
  let at = 0;
  const stops = parts.map(([t]) => {
    const from = at;
    at += Math.max(p[t] / all * 100, 5);
    return `var(--${t}) ${from.toFixed(1)}% ${at.toFixed(1)}%`;
  });
  return `linear-gradient(to top, ${stops.join(', ')})`;
}

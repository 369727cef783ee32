// What the store did and came across, the newest first, with what to do about it.

import {ask, query} from './api.js';
import {el, fill, say, visible} from './dom.js';
import {eventAdvice, inline} from './manual.js';
import {local, many, moment} from './words.js';

const most = 1000;

export class Events {
  title = 'Store events';

  constructor(app, params) {
    this.app = app;
    this.after = 0;
    this.all = [];
    this.only = el('input', {type: 'checkbox', checked: params.has('todo'), onchange: () => this.show()});
    this.filter = el('input', {type: 'search', id: 'filter', placeholder: 'Kind, file or text',
      'aria-label': 'Filter events',
      autocomplete: 'off', oninput: () => this.show()});
    this.list = el('ol.events');
    this.told = el('p.small', {role: 'status'});
    this.node = el('div', null, el('h1', null, 'Store events'), el('div.tools', null, this.filter,
      el('label.check', null, this.only, 'Only events that need attention'), this.told), this.list);
  }

  async begin() {
    [this.advice] = await Promise.all([eventAdvice().catch(() => new Map()), this.fetch()]);
    this.show();
  }

  async look() {
    const store = this.app.store;
    if (!store || store.newest_event > this.after) {
      await this.fetch();
      this.show();
    }
    else await this.app.lookAtStore();
  }

  async fetch() {
    const got = await ask(`v1/events${query({after: this.after || undefined})}`);
    this.all = [...got.events.reverse(), ...this.all].slice(0, most);
    this.after = got.next;
  }

  show() {
    const text = this.filter.value.toLowerCase();
    const todo = (e) => this.advice?.get(e.event)?.todo ?? '';
    const matters = (e) => e.error || !/^nothing/i.test(todo(e));
    const shown = this.all.filter((e) => (!this.only.checked || matters(e)) && (!text || JSON.stringify(e).toLowerCase().includes(text)));
    say(this.told, shown.length || !this.all.length
      ? `${many(shown.length, 'event')}${shown.length < this.all.length ? ` of ${many(this.all.length, 'event')}` : ''}`
      : `None of the last ${many(this.all.length, 'event')} needs attention.`);
    fill(this.list, joined(shown).map(({e, times}) => el(`li${e.error ? '.error' : ''}`, null,
      el('time', {datetime: e.time}, moment(e.time)), el('strong', null, e.event, times > 1 ? ` × ${times}` : ''), el('span.about', null, [e.file ? `file ${e.file}` : '', e.pack ? `pack ${e.pack}` : ''].filter(Boolean).join(', ')),
      el('div.text', null, e.error ? el('p.wrong', null, visible(local(e.why))) : null, e.detail ? el('p', null, visible(local(e.detail))) : null,
        matters(e) && todo(e) ? el('p.todo', null, 'What to do: ', inline(todo(e).replace('`Err`', 'the error'))) : null))));
  }
}

// What happened again and again stands there once, with the time of the last.
function joined(events) {
  const rows = [];
  for (const e of events) {
    const before = rows.at(-1);
    if (before && e.error && before.e.event === e.event && before.e.error === e.error) before.times++;
    else rows.push({e, times: 1});
  }
  return rows;
}

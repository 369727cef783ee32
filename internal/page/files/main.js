// The page: which screen is shown, when the server is asked, and what is said when it does not answer.

import {ask, hasToken, query, signIn, signOut, tokenFromAddress} from './api.js';
import {Events} from './events.js';
import {el, fill, given, say} from './dom.js';
import {Now} from './now.js';
import {Records} from './records.js';
import {Stream} from './stream.js';
import {Streams} from './streams.js';
import {clock, many, moment, now, zone} from './words.js';

const every = 2000;     // milliseconds between requests while the page is seen
const slowest = 15_000; // between those that fail
const holds = 60_000;   // for which it counts that all was well

// The text and the class of each role of a machine in a pair.
const roles = {
  leads: ['Leader', 'good'], follows: ['Follower', ''],
  lapsed: ['Leader (lease expired)', 'bad'], unknown: ['Role unknown', 'notice'],
};

const screens = {now: Now, streams: Streams, events: Events, stream: Stream, records: Records};

class App {
  store = null; // how it was last
  rights = new Set();
  failures = 0;

  constructor() {
    this.main = document.querySelector('main');
    this.state = document.querySelector('#state');
    this.nav = document.querySelector('nav');
    this.silence = document.querySelector('#silence');
    const {offset, name} = zone();
    fill(document.querySelector('#zone'), el('span.away', null, 'All times are in '), offset, name === offset ? null : el('span.wide', null, ` ${name}`));
    addEventListener('hashchange', () => this.route());
    addEventListener('keydown', (e) => this.key(e));
    document.addEventListener('visibilitychange', () => {
      if (isSeen()) return this.now();
      clearTimeout(this.timer);
      return this.doubtRole();
    });
  }

  may(right) { return this.rights.has(right); }

  /** What the caller may do with a stream. */
  async rightsOn(stream) { return new Set((await ask(`v1/caller${query({stream})}`)).may); }

  async start() {
    tokenFromAddress();
    clearTimeout(this.timer);
    this.asksToken?.remove();
    this.asksToken = null;
    try {
      const who = await ask('v1/caller');
      if (who.refused) return this.askToken(who.refused);
      this.rights = new Set(who.may);
      this.showRole(who.role);
      this.answered();
    } catch (e) {
      this.failed(e);
      if (!this.asksToken && isSeen()) this.timer = setTimeout(() => this.start(), this.pause());
      return undefined;
    }
    this.drawNav();
    return this.route();
  }

  drawNav() {
    const all = [...(this.may('watch') ? [['now', 'Overview']] : []), ['records', 'Records'], ['streams', 'Streams'],
      ...(this.may('watch') ? [['events', 'Events']] : [])];
    this.tabs = new Map(all.map(([key, text]) => [key, el('a', {href: `#/${key}`}, text)]));
    fill(this.nav, el('strong.wide', {'aria-hidden': 'true'}, 'aof'), [...this.tabs.values()], hasToken() ? el('button.quiet', {type: 'button', onclick: () => { signOut(); location.reload(); }}, 'Sign out')
      : el('button.quiet', {type: 'button', onclick: () => this.askToken('', true)}, 'Sign in'));
  }

  /** Shows the screen that the address names. */
  async route() {
    if (/^#token=/.test(location.hash)) this.forget();
    if (!this.tabs) return this.start();
    const [path, params] = location.hash.slice(2).split('?');
    const [key, name] = path.split('/');
    const chosen = screens[key] && (this.may('watch') || !['now', 'events'].includes(key)) ? key : this.may('watch') ? 'now' : 'streams';
    for (const [k, tab] of this.tabs) k === (chosen === 'stream' ? 'streams' : chosen) ? tab.setAttribute('aria-current', 'page') : tab.removeAttribute('aria-current');
    clearTimeout(this.timer);
    const screen = new screens[chosen](this, new URLSearchParams(params), decodeName(name));
    const first = !this.screen;
    this.screen?.leave?.();
    this.screen = screen;
    document.title = `${screen.title} · aof`;
    fill(this.main, screen.node);
    if (!first) {
      this.main.focus({preventScroll: true});
      scrollTo(0, 0);
    }
    await this.turn(() => this.begin());
    return undefined;
  }

  // What a screen needs first, again until the server has given it.
  async begin() {
    const screen = this.screen;
    await Promise.all([screen.begin(), this.store || screen instanceof Now ? null : this.lookAtStore()]);
    screen.begun = true;
  }

  // What belongs to one caller is not shown to another.
  forget() {
    this.screen?.leave?.();
    this.tabs = null;
    this.screen = null;
    this.store = null;
  }

  /** Asks at once instead of in a while. */
  now() {
    if (this.screen) this.act(() => this.screen.begun ? this.screen.look() : this.begin());
    else if (!this.asksToken) this.start();
  }

  /** Does something that the server is needed for, instead of the next request. If it fails, the page says so. */
  act(what) {
    clearTimeout(this.timer);
    return this.turn(what);
  }

  // One turn: a request, and the next one in a while. A screen that was left does not go on.
  async turn(look) {
    const turn = this.turns = (this.turns ?? 0) + 1;
    try {
      await look();
      if (turn === this.turns) this.answered();
    } catch (e) {
      if (turn === this.turns) this.failed(e);
    }
    if (turn !== this.turns || !this.screen) return;
    clearTimeout(this.timer);
    if (isSeen() && !this.asksToken) this.timer = setTimeout(() => this.turn(() => this.next()), this.pause());
  }

  // Every fifth request asks how the store is, so that each screen says when something is wrong.
  next() {
    this.count = (this.count ?? 0) + 1;
    if (!this.screen.begun) return this.begin();
    return this.count % 5 === 0 || this.role === 'unknown' ? this.lookAtStore() : this.screen.look();
  }

  // Those who come back after a restart of the server do not come at once.
  pause() { return this.failures ? Math.min(slowest, every * 1.5 ** this.failures) * (0.7 + 0.6 * Math.random()) : every; }

  async lookAtStore() {
    if (!this.may('watch')) { // every caller may learn the role
      if (this.role) this.showRole((await ask('v1/caller')).role);
      return;
    }
    const store = await ask('v1/store');
    clock(store.time);
    this.store = store;
    this.showRole(store.pair?.role);
    this.answered();
    this.screen?.onStore?.(store);
  }

  /** Shows the machine's role in the header. A server that is not part of a pair has none. */
  showRole(role) {
    this.role = role;
    const badge = document.querySelector('#role'), [text, kind] = roles[role] ?? ['', ''];
    badge.className = kind;
    say(badge, text);
  }

  // A failover may happen while the server is unreachable or the tab is hidden.
  doubtRole() { if (this.role) this.showRole('unknown'); }

  answered() {
    this.failures = 0;
    this.silentSince = null;
    const found = this.store?.findings ?? [], urgent = found.some((f) => f.urgent);
    this.tell(found.length ? (urgent ? 'bad' : 'notice') : 'good', found.length ? many(found.length, 'problem') : this.store && now() - Date.parse(this.store.time) < holds ? 'All is well' : '');
    this.silence.hidden = true;
    fill(this.silence);
    document.body.classList.remove('silent');
  }

  failed(e) {
    if (e.status === 401) return this.askToken(e.message);
    if (e.status && e.status < 500 && e.kind !== 'foreign') return this.refused(e);
    this.failures++;
    this.doubtRole();
    this.silentSince ??= now();
    const why = e.status ? e.message : 'The server is not responding.';
    this.tell('bad', `${why} Since ${moment(this.silentSince)}. Retrying.`);
    document.body.classList.add('silent');
    this.silence.hidden = !this.screen;
    fill(this.silence, el('p.what', null, why),
      el('p', null, 'Check that the server is running. The data below is out of date. Reconnecting automatically.'));
    if (!this.main.children.length || this.main.querySelector('noscript')) {
      fill(this.main, el('h1', null, 'The server is not responding'), el('p', null, 'Reconnecting automatically.'));
    }
    return undefined;
  }

  // The server answers, and not with this. A stream that is made again is shown again.
  refused(e) {
    const name = this.screen?.name, missing = e.status === 404 && name !== undefined;
    fill(this.main, el('h1', null, missing ? ['There is no stream ', given(name)] : 'This cannot be shown'),
      missing ? el('p', null, 'It was deleted or never created. It will appear here once it exists.')
        : el('p.wrong', null, e.message),
      el('p', null, el('a', {href: '#/streams'}, 'All streams')));
    this.screen = {name, begun: true, look: async () => {
      const [found] = missing ? (await ask(`v1/streams${query({prefix: name, limit: 1})}`)).streams : [];
      if (found?.name === name) await this.route();
      else if (!missing) await this.lookAtStore();
    }};
  }

  tell(kind, text) {
    this.state.className = kind;
    if (this.state.textContent === text) return; // so that it is read aloud once
    fill(this.state, this.store?.findings.length && this.may('watch') ? el('a', {href: '#/now'}, text) : text);
  }

  /** Asks for a token, and goes on where the page was. Only guests who were let in can do without. */
  askToken(why, isGuest) {
    if (this.asksToken) return;
    const input = el('input', {type: 'password', id: 'token', required: true, autocomplete: 'current-password', autofocus: true});
    const keep = el('input', {type: 'checkbox'});
    const box = el('dialog', {'aria-labelledby': 'sign-in', oncancel: (e) => { if (!isGuest) e.preventDefault(); }, onclose: () => {
      if (!isGuest) return box.isConnected && box.showModal();
      box.remove();
      this.asksToken = null;
      return this.now();
    }}, el('form', {onsubmit: (e) => {
      e.preventDefault();
      signIn(input.value, keep.checked);
      this.forget();
      this.start();
    }}, el('h2', {id: 'sign-in'}, 'Sign in'), hasToken() ? el('p.wrong', null, why) : null,
    el('p', null, el('code', null, 'aof serve'), ' writes the first token to ', el('code', null, 'first.token'),
      " in the store's directory. Create more with ", el('code', null, 'aof token create NAME --allow GRANT'), '.'),
    el('label', {for: 'token'}, 'Token'), input, el('label.check', null, keep, 'Remember in this browser'),
    el('div.buttons', null, el('button.go', {type: 'submit'}, 'Continue'))));
    this.asksToken = box;
    document.body.append(box);
    box.showModal();
  }

  key(e) {
    if (e.ctrlKey || e.metaKey || e.altKey || e.target.closest('input, select, textarea, dialog, [role=slider]')) {
      if (e.key === 'Escape') e.target.blur?.();
      return;
    }
    const items = [...this.main.querySelectorAll('tbody a, .records > li, .events > li')];
    const move = (by) => {
      const at = items.findIndex((n) => n.contains(document.activeElement));
      const to = at < 0 ? this.screen?.lines?.middle() ?? items[0] : items[Math.max(0, Math.min(items.length - 1, at + by))];
      to?.setAttribute('tabindex', to.matches('a') ? '0' : '-1');
      (to?.querySelector('summary.text') ?? to)?.focus();
    };
    const act = {'/': () => document.querySelector('#filter')?.focus(), j: () => move(1), k: () => move(-1), '?': help}[e.key];
    if (!act) return;
    e.preventDefault();
    act();
  }
}

const isSeen = () => document.visibilityState === 'visible';

function decodeName(text) {
  try {
    return decodeURIComponent(text ?? '');
  } catch { // it was typed
    return text;
  }
}

function help() {
  const keys = [['/', 'focus the search field'], ['j, k', 'next and previous row'], ['Enter', 'expand a record'],
    ['← →', 'previous and next bar or range; with Shift, select a time range'],
    ['Esc', 'leave a field or close a dialog'], ['?', 'show this help']];
  const box = el('dialog', {'aria-labelledby': 'help', onclose: () => box.remove()},
    el('h2', {id: 'help'}, 'Shortcuts'),
    el('dl.facts', null, keys.map(([k, what]) => el('div', null, el('dt', null, el('kbd', null, k)), el('dd', null, what)))), el('form', {method: 'dialog'}, el('button.go', null, 'Close')));
  document.body.append(box);
  box.showModal();
}

new App().start();

// The first screen: is it all right, and if not, what is to be done?

import {ask, query} from './api.js';
import {el, fill, given, say, visible} from './dom.js';
import {inline, section} from './manual.js';
import {Hour, Plot} from './plot.js';
import {ago, aheadOfHere, count, lasting, local, many, moment, now, rate, size} from './words.js';
import {storeActions} from './actions.js';
import {showConsumers} from './consumers.js';
import {showSending} from './sending.js';

const queues = {
  prepare: ['file to prepare', 'files to prepare'], seal: ['file to seal', 'files to seal'], cut: ['file to compress', 'files to compress'],
  upload: ['pack to upload', 'packs to upload'], merge: ['pack to merge', 'packs to merge'], erase: ['object to delete', 'objects to delete'],
  hydrate: ['pack to hydrate', 'packs to hydrate'],
};

const ofStreams = ['damage', 'full', 'fills-up', 'surge', 'silent', 'held']; // findings that the list of streams marks
const growthTold = 600_000; // records come in for so long before anybody can tell when it is full
const startHolds = 3_600_000; // for how long a start is told
const sendersHold = 6000; // until the list of senders is asked for again
const clocksDiffer = 60_000; // by more than that is told

export class Now {
  title = 'Overview';

  constructor(app) {
    this.app = app;
    this.verdict = el('section.verdict', {'aria-label': 'Health'});
    this.bucket = el('p.bucket', {hidden: true});
    this.lease = el('p.lease.small', {hidden: true});
    this.start = el('p', {hidden: true});
    this.clocks = el('p.clocks.notice', {hidden: true});
    const plot = (title, text, ...series) => new Plot(title, text, series);
    const counted = (name, field) => ({name, between: 'none', pick: (s) => s[field] / this.seconds});
    this.plots = {
      records: plot('Records/s', rate, counted('Records/s', 'records')),
      bytes: plot('Write rate', (n) => `${size(n)}/s`, counted('Bytes/s', 'bytes')),
      latency: plot('Latency', lasting, {name: 'Append p50', between: 'unknown', pick: (s) => s.append_p50_seconds},
        {name: 'Append p99', between: 'unknown', pick: (s) => s.append_p99_seconds}),
      syncs: plot('Fsyncs/s', rate, counted('Fsyncs/s', 'syncs')),
      waiting: plot('Waiting appends', count, {name: 'Waiting for space', between: 'none', pick: (s) => s.waiting}),
    };
    this.room = el('section.room', {'aria-label': 'Disk space'});
    this.rest = el('section.rest', {'aria-label': 'Uploads and background work'});
    this.consumers = el('section.consumers', {'aria-label': 'Consumers', hidden: true});
    this.sending = el('section.sending', {'aria-label': 'Store-and-forward', hidden: true});
    this.noHistory = el('p.small', {hidden: true},
      'This program records no history (see aofhttp.History), so the charts cover only this visit.');
    this.unknown = el('p.small', {hidden: true},
      'Grey areas have no data: the server was not running, or was killed before it saved its statistics.');
    this.node = el('div', null, el('h1.away', null, 'Overview'), this.clocks, this.bucket, this.lease, this.verdict,
      this.start, el('section.plots', {'aria-label': 'The last hour'}, Object.values(this.plots).map((p) => p.node)),
      this.noHistory, this.unknown, el('div.halves', null, this.room, this.rest), this.consumers, this.sending, app.may('admin') || app.may('watch') ? storeActions(app) : null);
    this.seconds = 10;
    this.hour = new Hour(this.seconds);
    this.after = 0;
    this.sendersAt = 0;
  }

  /** One request: the samples that are new, or else how the store is. */
  async look() {
    const store = this.app.store;
    if (store && !this.own && (store.newest_sample > this.after || store.started !== this.started)) return this.history();
    if (store?.has_senders && Date.now() - this.sendersAt >= sendersHold) return this.askSenders();
    await this.app.lookAtStore();
  }

  async begin() {
    await Promise.all([this.app.lookAtStore(), this.history()]);
    if (this.app.store?.has_senders) await this.askSenders();
  }

  async askSenders() {
    this.sendersAt = Date.now();
    this.senders = (await ask('v1/senders')).senders;
    showSending(this.sending, this.app.store.sends, this.senders);
  }

  async history() {
    try {
      const started = this.app.store?.started, anew = started !== this.started; // a program that was started again knows of a gap, and a clock that was set has moved the hour
      const got = await ask(`v1/history${query({after: !anew && this.after || undefined})}`);
      if (anew) this.hour.samples = [];
      this.seconds = got.seconds;
      this.hour.add(got.samples, got.since, got.gaps);
      this.after = got.next;
      this.started = started ?? this.app.store?.started;
    } catch (e) {
      if (e.status !== 404) throw e;
      this.own = true;
      this.noHistory.hidden = false;
    }
    if (this.app.store) this.onStore(this.app.store);
  }

  /** Shows how the store is. */
  onStore(s) {
    this.showVerdict(s);
    if (this.before?.started !== s.started) { // or what it counts began anew
      this.before = s;
      this.current = {...s.per_second};
    }
    const before = this.before, seconds = (Date.parse(s.time) - Date.parse(before.time)) / 1000;
    if (seconds >= 1) { // two answers that are nearer tell nothing
      const changed = (field) => (s[field] - before[field]) / seconds;
      this.current = {records: changed('records'), bytes: changed('bytes'), syncs: changed('syncs')};
      if (this.own && seconds >= this.seconds * 0.9) this.sample(s, before);
      if (!this.own || seconds >= this.seconds * 0.9) this.before = s;
    }
    const {records, bytes, syncs} = this.current, took = this.hour.newestWith('append_p50_seconds');
    const speed = (n, text) => n === undefined ? '–' : text(n);
    this.plots.records.draw(this.hour, speed(records, rate));
    this.plots.bytes.draw(this.hour, speed(bytes, this.plots.bytes.text));
    this.plots.syncs.draw(this.hour, speed(syncs, rate));
    this.plots.waiting.draw(this.hour, count(s.waiting));
    this.plots.latency.draw(this.hour, took ? `p50 ${lasting(took.append_p50_seconds)}` : '–',
      took && `p99 ${lasting(took.append_p99_seconds)} (dashed)`);
    this.unknown.hidden = this.own || !this.hour.watched().includes(false);
    this.showRoom(s);
    this.showRest(s);
    showConsumers(this.consumers, s.consumers);
    showSending(this.sending, s.sends, this.senders);
  }

  // What the server would have kept, from two answers.
  sample(s, before) {
    const differs = (field) => s[field] - before[field];
    this.hour.add([{id: Date.parse(s.time) * 1000, records: differs('records'), bytes: differs('bytes'), syncs: differs('syncs'), waiting: s.waiting}]);
  }

  showVerdict(s) {
    const key = JSON.stringify(s.findings.map((f) => [f.kind, f.do])) + s.findings.length;
    if (this.verdictKey !== key) {
      this.verdictKey = key;
      this.whats = s.findings.map(() => el('p.what'));
      this.whys = s.findings.map(() => el('p.why'));
      const boxes = s.findings.map((f, i) => el(`article.finding.${f.urgent ? 'urgent' : 'notice'}`, null, this.whats[i], this.whys[i], el('p', null, inline(f.do)), steps(f.runbook),
        el('p.more', null, ofStreams.includes(f.kind) ? el('a', {href: '#/streams'}, 'Affected streams') : null,
          el('a', {href: '#/events?todo'}, 'Recent events'))));
      this.well = el('p.well');
      fill(this.verdict, s.findings.length ? boxes : el('div.finding.good', null, el('p.what', null, 'All is well.'), this.well));
    }
    s.findings.forEach((f, i) => {
      say(this.whats[i], f.what);
      say(this.whys[i], f.why ? visible(local(f.why)).replace(/[^.]$/, '$&.') : '');
    });
    if (!s.findings.length) say(this.well, wellText(s, this.hour));
    const ahead = aheadOfHere();
    this.clocks.hidden = Math.abs(ahead) < clocksDiffer;
    say(this.clocks, `The server's clock is ${lasting(Math.round(Math.abs(ahead) / 60_000) * 60)} `
      + `${ahead > 0 ? 'ahead of' : 'behind'} this browser's. Record timestamps come from the server.`);
    this.start.hidden = now() - Date.parse(s.started) > startHolds;
    say(this.start, `The server started ${ago(s.started)}, at ${moment(s.started)}.`
      + (s.killed ? ' The previous run did not shut down cleanly, for example after a crash or a power loss.' : ''));
  }

  showRoom(s) {
    const rows = [];
    const bar = (name, used, needed, limit, note) => rows.push(el('div.budget', null, el('div.label', null, el('span', null, name), el('span', null, `${size(used)} of ${size(limit)}`)),
      el('meter', {min: 0, max: limit, high: limit * 0.95, low: limit * 0.85, optimum: 0, value: Math.min(needed, limit), 'aria-label': `${name}: ${size(needed)} of ${size(limit)} are needed`}),
      note ? el('p.small', null, note) : null));
    const needed = (r) => r.used > r.needed ? `${size(r.needed)} is needed; the rest is freed on demand.` : null;
    if (s.hot_room.limit) {
      const isFull = s.short && !s.disk_lacks;
      bar('Journal', s.hot_room.used, isFull ? s.hot_room.limit : s.hot_room.needed, s.hot_room.limit,
        isFull ? 'The remaining space is too small for another file.' : needed(s.hot_room));
    }
    if (s.warm_room.limit) bar('Packs', s.warm_room.used, s.warm_room.needed, s.warm_room.limit, needed(s.warm_room));
    if (s.disk_bytes) {
      const own = s.hot_room.used + s.warm_room.used;
      const free = s.disk_free ?? 0; // it is left out where nothing is free
      const lacks = s.disk_lacks ? `, but appends need ${size(free + s.disk_lacks)}` : '';
      bar('Disk', s.disk_bytes - free, s.disk_lacks ? s.disk_bytes : s.disk_bytes - free, s.disk_bytes,
        `${size(free)} free${lacks}. This store uses ${size(own)}${s.hot_room.limit ? '' : ' and has no size limit'}.`);
    }
    const full = s.full_in_seconds;
    const isTight = s.findings.some((f) => ['disk', 'fills-up'].includes(f.kind));
    const isNew = now() - (this.hour.samples[0]?.id ?? 0) / 1000 < growthTold;
    fill(this.room, el('h2', null, 'Disk space'), rows,
      el('p', null, s.short ? 'There is no space for another journal file.'
        : full !== undefined ? `Full in ${full > 400 * 86400 ? 'more than a year' : lasting(full)} at the current rate.`
          : isTight ? 'The disk is nearly full.'
            : isNew ? 'The disk forecast needs ten minutes of data.' : 'Disk usage is not growing.'));
  }

  showRest(s) {
    const alone = s.only_here_records;
    const sentence = (text) => `${text[0].toUpperCase()}${text.slice(1)}.`;
    const line = [s.bucket_has, s.pair?.says].filter(Boolean).join('; ');
    this.bucket.hidden = !line;
    fill(this.bucket, s.bucket_has ? sentence(visible(line)) : line ? `${visible(line)}.` : null); // a name keeps its case
    this.lease.hidden = !s.pair;
    const role = { leads: 'the leader', lapsed: 'the leader, whose lease has expired' }[s.pair?.role] ?? 'a follower';
    say(this.lease, s.pair ? `This is ${visible(s.pair.name)}, ${role}. ${sentence(s.pair.warns)}` : '');
    const lost = s.findings.some((f) => f.kind === 'kept') ? 'Only the rolled-back records' : 'No records';
    const copies = s.pair?.role === 'follows' ? [`${lost} would be lost: this follower replicates from the bucket.`]
      : !s.bucket ? [`This store has no bucket, so all ${s.sends ? 'unsent ' : ''}records are only on this disk. `,
        el('strong', null, 'Make backups'), ': ', el('code', null, 'aof backup DIR')]
      : alone ? [el('strong', null, many(alone, 'record')), ` (${size(s.only_here_bytes)}) would be lost with this disk.`]
        : s.upload_error ? ['Nothing would be lost with this disk, provided that the bucket is intact.']
          : ['Nothing would be lost with this disk.'];
    const waiting = Object.entries(s.queues).filter(([, q]) => q.waiting);
    fill(this.rest, el('h2', null, 'If the disk is lost'), el('p', null, copies), s.bucket ? el('p.small', null, `The bucket ${s.upload_error ? 'should have' : 'has'} ${many(s.bucket_packs, 'pack')}, ${size(s.bucket_bytes)}.`) : null,
      el('h2', null, 'Background work'),
      waiting.length ? el('ul.plain', null, waiting.map(([name, q]) => el('li', null, many(q.waiting, ...queues[name] ?? [name]), q.oldest_seconds ? `, for ${lasting(q.oldest_seconds)}` : ''))) : el('p', null, 'None.'),
      s.pinned_by.length ? el('p', null, 'The oldest records of ', s.pinned_by.flatMap((n, i) => [i ? ', ' : '', el('a', {href: `#/stream/${encodeURIComponent(n)}`}, given(n))]), ' keep files from being removed.') : null);
  }
}

function wellText(s, hour) {
  const took = hour.newestWith('append_p50_seconds'), last = hour.newestWith('records');
  const came = s.per_second?.records || last && now() - last.id / 1000 < 20_000 ? 'records are arriving'
    : last ? `the last record arrived ${lasting((now() - last.id / 1000) / 1000)} ago`
      : now() - Date.parse(s.started) < 3_600_000 ? 'no appends since the server started'
        : 'no appends in the last hour';
  if (s.pair?.role === 'follows') return `${many(s.streams, 'stream')}. This machine serves readers; appends go to ${visible(s.pair.leader ?? 'the leader')}.`;
  const parts = [s.streams ? `${many(s.streams, 'stream')}; ${came}` : 'The store is ready, and has no streams yet'];
  if (took) parts.push(`p50 append latency is ${lasting(took.append_p50_seconds)}`);
  const at = (time) => moment(Date.parse(time)).slice(0, -3);
  return `${parts.join('; ')}. ` + (s.verified ? `All data on the disk was verified as intact at ${at(s.verified)}.`
    : `No damage has been detected since ${at(s.watched)}. To check all data, run aof verify.`);
}

// The steps of the runbook, fetched when they are opened.
function steps(heading) {
  const box = el('details', {ontoggle: async () => {
    if (!box.open || box.children.length > 1) return;
    try {
      box.append(el('div.manual', null, await section(heading)));
    } catch (e) {
      box.append(el('p', null, `The runbook cannot be loaded: ${e.message}`));
    }
  }}, el('summary', null, 'What to do, step by step'));
  return box;
}


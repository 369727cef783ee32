// What can be changed from the page. Each action first shows what it would do, and the same as a command for the shell.

import {ask, send, streamPath, work} from './api.js';
import {copier, el, fill, given, visible} from './dom.js';
import {command, count, exactly, lasting, many, moment, now, size} from './words.js';

/**
 * An action.
 * @typedef {object} Action
 * @property {string} name on the button
 * @property {string} needs the right
 * @property {string} about what it does, in a sentence
 * @property {{name: string, label: string, hint?: string, value?: string, required?: boolean}[]=} fields
 * @property {(v: Object<string, string>) => Promise<any>} plan says what would happen, as children of an element
 * @property {(v: Object<string, string>) => string} command
 * @property {((v: Object<string, string>, progress: (p: object) => void) => Promise<any>)=} run says what happened
 * @property {boolean=} danger whether it cannot be undone
 */

/** Buttons for what the caller may do, and a hint where that is nothing. The actions are made anew when one is opened, from what is so then. */
function buttons(heading, actions, may, done) {
  const allowed = actions().filter((a) => a.needs === null || may(a.needs));
  return el('section.actions', {'aria-label': heading}, el('h2', null, heading),
    el('div.buttons', null, allowed.map((a) => el(`button${a.danger ? '.danger' : ''}`, {type: 'button', onclick: () => open(actions().find((b) => b.name === a.name), done)}, `${a.name}…`))),
    allowed.some((a) => a.needs) ? null : el('p.small', null,
      'To make changes here, you need a token with the permission, and a server started with ',
      el('code', null, '--remote-admin'), '. You can also run ', el('code', null, 'aof'), " on the store's machine."));
}

function open(action, done) {
  const fields = (action.fields ?? []).map((f) => ({...f, input: el('input', {type: 'text', value: f.value ?? '', required: f.required, autocomplete: 'off', spellcheck: 'false', oninput: () => changed()})}));
  const values = () => Object.fromEntries(fields.map((f) => [f.name, f.input.value.trim()]));
  const plan = el('div.plan', {role: 'status'}), line = el('pre', {tabindex: 0});
  const go = action.run && el(`button.go${action.danger ? '.danger' : ''}`, {type: 'submit', disabled: true}, action.name);
  const close = el('button', {type: 'button', onclick: () => box.close()}, 'Cancel');
  const stop = new AbortController();
  let asked = 0;
  const look = async () => {
    const turn = ++asked;
    try {
      line.textContent = action.command(values());
      const said = await action.plan(values());
      if (turn !== asked) return;
      fill(plan, said);
      if (go) go.disabled = false;
    } catch (e) {
      if (turn === asked) fill(plan, el('p.wrong', null, e.message));
    }
  };
  let later;
  const changed = () => {
    asked++; // a plan that is still to come is for what stood there before
    if (go) go.disabled = true;
    line.textContent = action.command(values());
    fill(plan);
    clearTimeout(later);
    later = setTimeout(look, 300);
  };
  const run = async (event) => {
    event.preventDefault();
    if (!go || go.disabled) return;
    go.disabled = true;
    for (const f of fields) f.input.disabled = true; // until it is known what became of it
    close.textContent = 'Stop';
    fill(plan, el('p', null, 'Working…'));
    try {
      const said = await action.run(values(), (p) => fill(plan, el('p', null, progress(p))), stop.signal);
      fill(plan, el('p.done', null, said));
      go.hidden = true;
    } catch (e) {
      fill(plan, el('p.wrong', null, e.name === 'AbortError' ? 'Stopped. Completed work is not undone.' : e.message));
      for (const f of fields) f.input.disabled = false;
    }
    close.textContent = 'Close';
    done?.(action);
  };
  const box = el('dialog', {'aria-labelledby': 'action', onclose: () => { stop.abort(); box.remove(); }},
    el('form', {onsubmit: run}, el('h2', {id: 'action'}, action.name), el('p', null, action.about),
      fields.map((f) => el('label', null, f.label, f.input, f.hint ? el('span.small', null, f.hint) : null)),
      plan, el('p.small', null, "Equivalent command (add --dir, or set AOF_DIR to the store's directory):"),
      el('div.commands', null, line, copier('Copy', () => line.textContent)),
      el('div.buttons', null, close, go)));
  document.body.append(box);
  box.showModal();
  look();
}

function progress(p) {
  const parts = [];
  if (p.of_bytes) parts.push(`${size(p.bytes ?? 0)} of ${size(p.of_bytes)}`);
  else if (p.bytes) parts.push(size(p.bytes));
  if (p.left) parts.push(`${many(p.left, 'file')} left`);
  return `Working for ${lasting(p.seconds)}${parts.length ? `: ${parts.join(', ')}` : ''}…`;
}

/** What can be done with the whole store. */
export function storeActions(app) {
  const store = () => app.store;
  return buttons('Maintenance', () => [
    {
      name: 'Upload', needs: 'admin', about: 'Uploads all remaining records, including those in the open journal file.',
      plan: async () => store().bucket ? `${many(store().only_here_records, 'record')} (${size(store().only_here_bytes)}) would be uploaded.` : Promise.reject(new Error('This store has no bucket.')),
      command: () => command('upload', []), run: async (_, tell, stop) => {
        const r = await work('v1/store/upload', undefined, tell, stop);
        return `The bucket has everything: ${many(r.bucket_packs, 'pack')}, ${size(r.bucket_bytes)}.`;
      },
    },
    {
      name: 'Apply retention', needs: 'admin', danger: true,
      about: 'Removes records that exceed their retention limits.',
      plan: async () => {
        const due = await work('v1/store/retention', {dry_run: true}, () => {});
        return [el('p', null, due.records ? `${many(due.records, 'record')} (${size(due.bytes)}) would be removed.`
          : 'No records exceed their limits.'),
          el('ul.plain', null, due.expiries.slice(0, 10).map((e) => el('li', null, given(e.stream), `: ${many(e.records, 'record')}${e.held ? ', held back' : ''}`))),
          due.expiries.length > 10 ? `and ${many(due.expiries.length - 10 + (due.more_expiries ?? 0), 'more group')}` : null];
      },
      command: () => command('retention', [], 'run'), run: async (_, tell, stop) => {
        const r = await work('v1/store/retention', {}, tell, stop);
        return `${many(r.records, 'record')} removed.`;
      },
    },
    {
      name: 'Seal', needs: 'admin', about: 'Closes the open journal file, so that it can be compressed and uploaded.',
      plan: async () => 'Nothing is removed; appends continue in the next file.', command: () => command('seal', []),
      run: async (_, tell, stop) => `${many((await work('v1/store/seal', undefined, tell, stop)).sealed.length, 'file')} sealed.`,
    },
    {
      name: 'Verify', needs: 'admin', about: 'Checks all data on the disk against its checksums.',
      plan: async () => `${size(store().hot_room.used + store().warm_room.used)} would be read. Nothing is changed.`, command: () => command('verify', []),
      run: async (_, tell, stop) => {
        const r = await work('v1/store/verify', {}, tell, stop);
        if (r.ok) return `${many(r.records, 'record')} are intact.`;
        await new Promise((done) => setTimeout(done, 2000)); // the store puts in place of it what it can
        await app.lookAtStore();
        return damaged(r, !store().findings.some((f) => f.kind === 'damage'));
      },
    },
    {
      name: 'Back up', needs: null, about: 'Run this command to back up the store while it is in use.',
      fields: [{name: 'dir', label: 'Directory', hint: 'a new directory, preferably on another disk'}],
      plan: async () => store().pair?.role === 'follows' ? 'A follower has no records on its disk: run this on the leader.'
        : `${size(store().hot_room.needed + store().warm_room.used)} would be copied`
          + (store().bucket ? ', as well as the packs that are only in the bucket.' : '.'),
      command: ({dir}) => command('backup', store().bucket ? ['--all'] : [], dir || 'DIR'),
    },
  ], (right) => app.may(right), () => app.act(() => app.lookAtStore()));
}

const most = 20; // ranges of damage that are shown

// Whose records are damaged, and where. The command names all. What had another copy may be whole again by now.
function damaged(r, isMended) {
  const all = r.damage.length + (r.more_damage ?? 0), is = isMended ? ['was', 'were'] : ['is', 'are'];
  return [`${many(all, 'range')} ${is[all === 1 ? 0 : 1]} damaged. `
    + (isMended ? 'The store has repaired the damage from another copy.' : 'All other records can be read.'),
    el('ul.plain', null, r.damage.slice(0, most).map((d) => el('li', null, d.first ? [given(d.stream), `, records ${count(d.first)} to ${count(d.last)}: `] : null, visible(`${d.file}: ${d.problem}`)))),
    all > most ? `and ${many(all - most, 'more range')}` : null];
}

const seqField = (name, label, hint, value) => ({name, label, hint, value, required: true});

function whole(text, what) {
  if (!/^\d+$/.test(text) || Number(text) < 1) throw new Error(`${what} must be a sequence number of 1 or more.`);
  return Number(text);
}

/** What can be done with a stream, of which current tells how it is. */
export function streamActions(current, places, may, done) {
  return buttons('Manage this stream', () => streamActionsOf(current(), places()), may, done);
}

function streamActionsOf(info, places) {
  const name = info.name;
  const inTier = (tier) => places.reduce((sum, p) => sum + (p[tier] ?? 0), 0);
  return [
    {
      name: 'Trim', needs: 'trim', danger: true, about: 'Permanently removes the oldest records.',
      fields: [seqField('before', 'Remove all records before', 'the first sequence number to keep',
        String(info.first))],
      plan: async ({before}) => {
        const r = await ask(streamPath(name, '/trim'), {method: 'POST', body: {before: whole(before, 'Before'), dry_run: true}});
        return r.records ? `${many(r.records, 'record')} would be removed, about ${size(info.size * Math.min(1, r.records / info.records))}.` : 'Nothing would be removed.';
      },
      command: ({before}) => command('trim', ['--before', before || 'SEQ'], name),
      run: async ({before}) => `${many((await ask(streamPath(name, '/trim'), {method: 'POST', body: {before: whole(before, 'Before')}})).records, 'record')} removed.`,
    },
    {
      name: 'Set retention', needs: 'trim', danger: true,
      about: 'The store automatically removes old records that exceed any limit. An empty field means no limit.',
      fields: [{name: 'age', label: 'Keep for', hint: 'such as 30d or 12h', value: age(info.limits.max_age_seconds)},
        {name: 'bytes', label: 'Keep at most', hint: 'bytes', value: info.limits.max_bytes ? String(info.limits.max_bytes) : ''},
        {name: 'records', label: 'Keep at most', hint: 'records', value: info.limits.max_records ? String(info.limits.max_records) : ''}],
      plan: async (v) => {
        if (!v.age && !v.bytes && !v.records) return 'Everything is kept.';
        const due = await beyond(info, places, v);
        return due ? `About ${many(due, 'record')} of ${count(info.records)} exceed these limits, and will be removed.`
          : 'No records exceed these limits yet.';
      },
      command: (v) => command('retention', v.age || v.bytes || v.records ? ['age', 'bytes', 'records'].flatMap((l) => v[l] ? [`--max-${l}`, v[l]] : []) : ['--keep-all'], 'set', name),
      run: async (v) => {
        const {limits} = await ask(streamPath(name));
        if (JSON.stringify(limits) !== JSON.stringify(info.limits)) {
          throw new Error('The limits have changed since this dialog was opened. Close it and review them.');
        }
        await ask(streamPath(name, '/retention'), {method: 'PUT', body: limitsOf(v)});
        return 'The limits are set.';
      },
    },
    {
      name: 'Hydrate', needs: 'admin', about: 'Downloads records that are only in the bucket, for faster reads.',
      plan: async () => inTier('cold') ? `${many(inTier('cold'), 'record')} would be downloaded.`
        : 'All records are already on the disk.', command: () => command('hydrate', [], name),
      run: async (_, tell, stop) =>
        `${many((await work(streamPath(name, '/hydrate'), {}, tell, stop)).packs, 'pack')} downloaded.`,
    },
    {
      name: 'Evict', needs: 'admin', about: 'Removes uploaded packs from the disk. Reads then use the bucket.',
      plan: async () => `${many(inTier('warm'), 'record')} are in packs on the disk. Uploaded packs would be evicted.`,
      command: () => command('evict', [], name),
      run: async (_, tell, stop) => {
        const r = await work(streamPath(name, '/evict'), {}, tell, stop);
        return `${size(r.bytes)} freed${r.kept.length
          ? `; ${many(r.kept.length + (r.more_kept ?? 0), 'pack')} kept: ${r.kept[0].why}` : ''}.`;
      },
    },
    {
      name: 'Delete', needs: 'delete', danger: true, about: 'Permanently deletes the stream and all its records.',
      fields: [{name: 'name', label: 'Type the name of the stream', required: true}],
      plan: async (v) => {
        if (typed(v.name) !== typed(name)) throw new Error('The name does not match.');
        return `${count(info.records)} records (${size(info.size)}) would be deleted.`;
      },
      command: () => command('rm', [], name),
      run: async () => {
        await send(streamPath(name, '', {id: info.id}), {method: 'DELETE'});
        return `Deleted at ${moment(now())}.`;
      },
    },
  ];
}

// A name as somebody can type it: a field changes white space, and what is not seen stands on the page by its number.
const typed = (name) => visible(name).replace(/\s/g, '');

// An age as the server and the command read it.
const age = (seconds) => seconds ? exactly(seconds).replace(',', '').replace(/ (.).*/, '$1') : '';

// About how many records are beyond some limits.
async function beyond(info, places, v) {
  limitsOf(v);
  let stays = info.first; // the oldest record that is within all of them
  if (v.records) stays = Math.max(stays, info.next - Number(v.records));
  if (v.bytes) {
    let room = Number(v.bytes);
    for (const p of [...places].reverse()) {
      if (p.bytes > room) {
        stays = Math.max(stays, p.last + 1 - Math.floor((p.last - p.first + 1) * room / p.bytes));
        break;
      }
      room -= p.bytes;
    }
  }
  if (v.age) {
    if (!/^[\d.]+ *[a-z]/.test(v.age)) throw new Error('Enter an age such as 12h or 30d.');
    const text = await (await send(streamPath(info.name, '/records', {since: v.age, limit: 1, cut: 1}), {headers: {Accept: 'application/x-ndjson'}})).text();
    stays = Math.max(stays, text.trim() ? JSON.parse(text).seq : info.next);
  }
  return stays - info.first;
}

function limitsOf(v) {
  const limits = {};
  if (v.age) limits.max_age = v.age;
  for (const name of ['bytes', 'records']) {
    if (!v[name]) continue;
    if (!/^\d+$/.test(v[name])) throw new Error(`The limit in ${name} must be a whole number.`);
    limits[`max_${name}`] = Number(v[name]);
  }
  return limits;
}

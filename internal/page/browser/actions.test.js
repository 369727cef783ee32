// What can be changed from the page: first it is shown, then it is done; and the command that is shown does the same.

import assert from 'node:assert/strict';
import {execFileSync, spawnSync} from 'node:child_process';
import {symlinkSync} from 'node:fs';
import {join} from 'node:path';
import {before} from 'node:test';
import {close, directory, go, open, program, Server, settled, test} from './harness.js';

let server;
const bin = directory(), bucket = directory(), shelled = '--it\'s $HOME'; // a name that a shell would take apart
symlinkSync(program, join(bin, 'aof'));
before(async () => {
  server = await Server.start(['--remote-admin', '--cold', `file://${bucket}`]);
  for (const name of ['clicked', shelled]) await server.appendLines(name, Array.from({length: 100}, (_, i) => `record ${i}`));
});

// Runs a line as somebody would who copied it.
function inShell(line) {
  const [, verb] = line.split(' ');
  const help = execFileSync(program, ['help', verb], {encoding: 'utf8'});
  for (const flag of line.split(' -- ')[0].match(/ --[a-z-]+/g) ?? []) assert.match(help, new RegExp(`^ +(-\\w, )?${flag.trim()}\\b`, 'm'), `${line}: aof help ${verb} has no ${flag}`);
  const r = spawnSync('bash', ['-c', line], {env: {...process.env, PATH: `${bin}:${process.env.PATH}`, AOF_DIR: server.dir}, encoding: 'utf8'});
  assert.equal(r.status, 0, `${line}\n${r.stdout}${r.stderr}`);
}

// Whatever the page asks the server to do, apart from saying what that would be.
function watched(page) {
  const orders = [];
  page.on('request', (r) => { if (r.method() !== 'GET' && !r.postData()?.includes('"dry_run":true')) orders.push(`${r.method()} ${r.url()}`); });
  return orders;
}

// Opens an action, fills it in and returns the window when it shows what would happen. There is no plan between what is typed and the one for it.
async function opened(page, name, fields = {}) {
  await page.getByRole('button', {name: `${name}…`, exact: true}).click();
  const box = page.getByRole('dialog');
  for (const [label, value] of Object.entries(fields)) await box.getByLabel(label).fill(value);
  const button = box.getByRole('button', {name, exact: true});
  await (name === 'Back up' ? box.locator('.plan:not(:empty)') : box.locator('button.go:enabled')).waitFor();
  return {box, button, line: await box.locator('.commands pre').textContent(), plan: await box.locator('.plan').textContent()};
}

test('actions on the store say what they would do, and do it', async () => {
  const page = await open(server, 'now'), orders = watched(page);
  for (const [name, fields, plan, done] of [
    ['Seal', {}, /Nothing is removed/, /files? sealed/], ['Upload', {}, /records? .* would be uploaded/, /The bucket has everything/], ['Verify', {}, /would be read/, /records are intact/],
    ['Apply retention', {}, /No records exceed their limits/, /0 records removed/], ['Back up', {Directory: join(directory(), 'new one')}, /would be copied/, null],
  ]) {
    await settled(page);
    const a = await opened(page, name, fields);
    assert.match(a.plan, plan, name);
    assert.deepEqual(orders.splice(0), [], `${name} did something before it was asked to`);
    if (done) {
      await a.button.click();
      await a.box.locator('.done').getByText(done).waitFor();
      orders.length = 0;
    }
    await a.box.getByRole('button', {name: /^(Close|Cancel)$/}).click();
    inShell(a.line);
  }
  await close(page);
});

test('actions on a stream say what they would do, and do it', async () => {
  const steps = [
    ['Hydrate', {}, /already on the disk|would be downloaded/, /packs? downloaded/], ['Evict', {}, /packs on the disk/, /B freed/],
    ['Set retention', {'Keep for': '30d'}, /No records exceed/, /are set/], ['Set retention', {'Keep for': ''}, /Everything is kept/, /are set/],
    ['Trim', {'Remove all records before': '41'}, /^40 records would be removed/, /^40 records removed/], ['Delete', {}, /^60 records/, /^Deleted at/],
  ];
  for (const stream of ['clicked', shelled]) {
    const page = await open(server, `stream/${encodeURIComponent(stream)}`, {expects: /status of 404/}), orders = watched(page);
    const info = async () => (await server.ask(`v1/streams/~${Buffer.from(stream).toString('base64url')}`)).json();
    for (const [name, given, plan, done] of steps) {
      await page.locator('.actions button').first().waitFor();
      const a = await opened(page, name, name === 'Delete' ? {'Type the name of the stream': stream} : given);
      assert.match(a.plan, plan, name);
      assert.deepEqual(orders.splice(0), [], `${name} did something before it was asked to`);
      if (stream === 'clicked') {
        await a.button.click();
        await a.box.locator('.done').getByText(done).waitFor();
        orders.length = 0;
      } else inShell(a.line);
      await a.box.getByRole('button', {name: /^(Close|Cancel)$/}).click();
      if (name === 'Set retention') assert.equal((await info()).limits.max_age_seconds ?? 0, given['Keep for'] ? 30 * 86400 : 0);
      if (name === 'Trim') assert.equal((await info()).first, 41);
      await go(page, 'streams');
      await go(page, `stream/${encodeURIComponent(stream)}`);
    }
    await page.getByText('There is no stream').waitFor();
    await close(page);
  }
});

test('a mistake in a field is told, and nothing can be done with it', async () => {
  await server.append('spared', 'one', 'two');
  const page = await open(server, 'stream/spared', {expects: /status of 400/});
  for (const [name, label, value] of [['Trim', 'Remove all records before', 'all'], ['Trim', 'Remove all records before', '9'], ['Set retention', 'bytes', '1 GB'], ['Delete', 'Type the name of the stream', 'spare']]) {
    await page.getByRole('button', {name: `${name}…`}).click();
    const box = page.getByRole('dialog');
    await box.getByLabel(label).fill(value);
    await box.locator('.plan .wrong').waitFor();
    assert.ok(await box.getByRole('button', {name, exact: true}).isDisabled(), name);
    await page.keyboard.press('Escape');
    await box.waitFor({state: 'detached'});
  }
  await close(page);
});

test('a plan is for what is typed, whenever its answer comes', async () => {
  await server.append('typed', 'one', 'two', 'three');
  const page = await open(server, 'stream/typed', {clock: true});
  let answer, asked;
  const first = new Promise((done) => { asked = done; }), held = new Promise((done) => { answer = done; });
  await page.route('**/trim', async (route) => {
    asked();
    await held;
    await route.continue();
  });
  await page.getByRole('button', {name: 'Trim…'}).click();
  const box = page.getByRole('dialog'), button = box.getByRole('button', {name: 'Trim', exact: true}), plan = box.locator('.plan');
  await first;
  await box.getByLabel('Remove all records before').fill('3');
  answer(); // which is for record 1
  await settled(page);
  assert.deepEqual([await plan.textContent(), await button.isDisabled()], ['', true]);
  await page.clock.runFor(300);
  await settled(page);
  assert.deepEqual([(await plan.textContent()).slice(0, 27), await button.isDisabled()], ['2 records would be removed,', false]);
  await close(page);
});

test('limits say what they remove, and do not undo those of somebody else', async () => {
  const path = 'v1/streams/limited';
  await server.append('limited', ...Array.from({length: 10}, () => 'x'.repeat(100)));
  const page = await open(server, 'stream/limited');
  for (const [field, value, plan] of [['records', '4', /^About 6 records of 10/], ['bytes', '1', /^About 10 records/], ['Keep for', '1d', /^No records exceed/]]) {
    const a = await opened(page, 'Set retention', {[field]: value});
    assert.match(a.plan, plan);
    await page.keyboard.press('Escape');
    await a.box.waitFor({state: 'detached'});
  }
  const a = await opened(page, 'Set retention', {records: '4'});
  await server.ask(`${path}/retention`, {method: 'PUT', body: '{"max_age":"36h"}'});
  await a.button.click();
  await a.box.locator('.wrong').getByText('The limits have changed').waitFor();
  assert.equal((await (await server.ask(path)).json()).limits.max_age_seconds, 36 * 3600);
  await close(page);
});

test('a stream can be deleted whatever its name has', async () => {
  for (const name of ['two\nlines', '\u202egnp.exe', ' spaces ']) {
    await server.append(name, 'x');
    const page = await open(server, `stream/${encodeURIComponent(name)}`, {expects: /status of 404/});
    const a = await opened(page, 'Delete', {'Type the name of the stream': await page.locator('h1').textContent()});
    await a.button.click();
    await a.box.locator('.done').waitFor();
    await close(page);
  }
});

// Looking at records: from anywhere to anywhere, and in every form.

import assert from 'node:assert/strict';
import {spawnSync} from 'node:child_process';
import {before} from 'node:test';
import {address, close, go, open, pass, program, Server, settled, test, until} from './harness.js';

let server, middle;
before(async () => {
  server = await Server.start();
  await server.appendLines('orders', Array.from({length: 300}, (_, i) => `{"order":${i + 1},"by":"${i === 199 ? 'Grüße von Müller' : 'nobody'}"}`));
  middle = Date.now() + 1; // the times of records are finer
  await until(() => Date.now() > middle);
  await server.appendLines('orders', Array.from({length: 20}, (_, i) => `late ${i}`));
});

const told = (page) => page.locator('main [role=status]').textContent();
const numbers = async (page) => (await page.locator('.records .head a').allTextContents()).map((t) => Number(t.replace(/,/g, '')));
const press = async (page, name) => {
  await page.getByRole('button', {name, exact: true}).click();
  await settled(page);
};
const jump = async (page, text) => {
  await page.fill('#filter', text);
  await press(page, 'Go');
};

test('records are reached by number, and by going on', async () => {
  const page = await open(server, 'records/orders', {expects: /status of 400/}); // for the number that there is not yet
  const shows = async (first, last, what) => assert.deepEqual([(await numbers(page))[0], (await numbers(page)).at(-1)], [first, last], what);
  await shows(271, 320, 'the newest come first');
  await press(page, 'Older');
  await shows(221, 270, 'older');
  await press(page, 'Newer');
  await shows(271, 320, 'newer');
  await press(page, 'Newer');
  assert.equal(await told(page), 'Record 320 is the newest.');
  await press(page, 'Oldest');
  await shows(1, 50, 'the oldest');
  await press(page, 'Older');
  await shows(1, 50, 'nothing is older');
  for (const [text, first] of [['120', 120], ['#121', 121], [' 122 ', 122]]) {
    await jump(page, text);
    await shows(first, first + 49, text);
    assert.equal((await address(page)).split('from=')[1], String(first));
  }
  await jump(page, '5000');
  await shows(271, 320, 'a number that there is not yet leads to the newest');
  await jump(page, 'whenever');
  assert.match(await told(page), /neither the number of a record nor a time/);
  await page.reload();
  await settled(page);
  await shows(271, 320, 'the address keeps the place');
  await close(page);
});

test('records are reached by time', async () => {
  const page = await open(server, 'records/orders');
  const two = (n) => String(n).padStart(2, '0');
  const t = new Date(middle);
  await jump(page, new Date(middle).toISOString());
  assert.equal((await numbers(page))[0], 301);
  for (const text of ['2h', 'yesterday 10:00', '2020-12-15 10:00']) {
    await jump(page, text);
    assert.equal((await numbers(page))[0], 1, text);
  }
  await jump(page, `${t.getFullYear() + 1}-01-01`);
  assert.equal(await told(page), 'That time has not come yet.');
  await jump(page, `${two(t.getHours())}:${two(t.getMinutes())}`); // both parts may have come in this minute, or the second one alone
  assert.ok([1, 301].includes((await numbers(page))[0]));
  await close(page);
});

test('records are found by their text, in any case', async () => {
  const page = await open(server, 'records/orders');
  const find = async (text) => {
    await page.getByLabel('Find records with this text').fill(text);
    await press(page, 'Find');
  };
  await find('GRÜSSE');
  assert.match(await told(page), /^No record with/);
  await find('grüße VON');
  assert.deepEqual(await numbers(page), [200]);
  await find('nobody');
  assert.equal((await numbers(page)).length, 50);
  await press(page, 'Go on looking');
  assert.equal((await numbers(page))[0], 51);
  await page.reload();
  await settled(page);
  assert.equal((await numbers(page))[0], 51);
  assert.equal(await page.getByLabel('Find records with this text').inputValue(), 'nobody');
  await close(page);
});

test('a live list has what comes, once', async () => {
  const page = await open(server, 'stream/orders', {clock: true});
  await page.getByRole('link', {name: 'Live'}).click();
  await settled(page);
  const next = (await server.append('orders', 'just now')).last + 1;
  await pass(page, 3);
  assert.equal(await page.locator('.records li').last().locator('pre').textContent(), 'just now');
  const row = await page.locator('.records li').last().elementHandle();
  await server.appendLines('orders', ['a', 'b', 'c']);
  await pass(page, 3);
  const all = await numbers(page);
  assert.equal(all.at(-1), next + 2);
  assert.ok(await row.evaluate((r) => r.isConnected), 'a row that somebody may be reading is replaced');
  assert.equal(new Set(all).size, all.length);
  await press(page, 'Live');
  assert.equal(await page.getByRole('button', {name: 'Live'}).getAttribute('aria-pressed'), 'false');
  await server.append('orders', 'unseen');
  await pass(page, 12);
  assert.equal((await numbers(page)).at(-1), next + 2);
  await close(page);
});

test('a live list that cannot keep up shows the newest, and says what it leaves out', async () => {
  await server.append('fast', 'first');
  const page = await open(server, 'records/fast?live', {clock: true});
  await server.appendLines('fast', Array.from({length: 1200}, (_, i) => `line ${i}`));
  await pass(page, 2);
  assert.equal((await numbers(page)).at(-1), 1201);
  assert.match(await told(page), /700 records before them were left out/);
  await close(page);
});

test('records are text, JSON or bytes, and can be copied as commands', async () => {
  await server.append('forms', '{"a":{"b":[1,2]}}', '{"cut', '', 'plain', Buffer.from([0, 255, 254, 1, 2, 3, 200, 201]), Buffer.from('caf\xe9 au lait, s\'il vous pla\xeet', 'latin1'), 'zero\u0000 and turn \u202e around');
  const page = await open(server, 'records/forms', {clock: true, context: {permissions: ['clipboard-read', 'clipboard-write']}});
  const texts = () => page.locator('.records pre').allTextContents();
  const text = await texts();
  assert.deepEqual(text.slice(0, 4), ['{"a":{"b":[1,2]}}', '{"cut', '(empty)', 'plain']);
  assert.match(text[4], /^000000 {2}00 ff fe 01/);
  assert.equal(text[5], 'caf\ufffd au lait, s\'il vous pla\ufffdt');
  assert.equal(text[6], 'zero\u2400 and turn ‹U+202E› around');
  await page.getByLabel('Show records as').selectOption('json');
  assert.equal((await texts())[0], '{\n  "a": {\n    "b": [\n      1,\n      2\n    ]\n  }\n}');
  assert.deepEqual((await texts()).slice(1, 4), ['{"cut', '(empty)', 'plain']);
  await page.getByLabel('Show records as').selectOption('hex');
  assert.match((await texts())[3], /^000000 {2}70 6c 61 69 6e +plain$/);
  assert.equal((await texts())[2], '(empty)');
  const copied = async (name) => {
    const button = await page.getByRole('button', {name}).elementHandle();
    await button.click();
    await page.waitForFunction((b) => b.textContent === 'Copied', button);
    return page.evaluate(() => navigator.clipboard.readText());
  };
  const cat = await copied('Copy as aof cat');
  assert.equal(cat, 'aof cat --from 1 --to 7 forms');
  assert.equal(server.aof(...cat.split(' ').slice(1), '--read-only').out.split('\n')[3], 'plain');
  assert.match(await copied('Copy as curl'), /^curl -H "Authorization: Bearer \$AOF_TOKEN" '?http/);

  await page.getByLabel('Find records with this text').fill('PLAI');
  await press(page, 'Find');
  await pass(page, 4); // until the buttons are called as before
  const run = (line) => spawnSync('bash', ['-c', line.replace(/^aof/, `'${program}'`)], {env: {...process.env, AOF_DIR: server.dir, AOF_TOKEN: server.token}, encoding: 'utf8'}).stdout;
  assert.equal(run(await copied('Copy as aof cat')), 'plain\n');
  const found = await copied('Copy as curl');
  assert.match(found, /contains=PLAI/);
  assert.equal(JSON.parse(run(`${found} --silent`)).seq, 4);
  await close(page);
});

test('keys lead through the lists', async () => {
  const page = await open(server, 'records/orders?from=1');
  await page.keyboard.press('j');
  await page.keyboard.press('j');
  assert.equal(await page.evaluate(() => document.activeElement.querySelector('.head a').textContent), '2');
  await page.keyboard.press('/');
  assert.equal(await page.evaluate(() => document.activeElement.id), 'filter');
  await page.keyboard.press('Escape');
  await page.keyboard.press('?');
  await page.getByRole('dialog').getByRole('button', {name: 'Close'}).click();
  await go(page, 'streams');
  await page.keyboard.press('j');
  await page.keyboard.press('Enter');
  await settled(page);
  assert.match(await address(page), /#\/stream\//);
  await close(page);
});

test('a type and headers are shown as text, and many of them on request', async () => {
  const many = Object.fromEntries(Array.from({length: 200}, (_, i) => [`n${i}`, 'v'.repeat(100)]));
  const records = [
    {type: '<b>paid</b>', headers: {by: '<img src=x>\nAda\u202e', cause: 'order 7'}, data: 'one'},
    {data: 'two'},
    {type: 'sent', headers: many, data: 'three'},
  ];
  const headers = {'Content-Type': 'application/vnd.aof.records+json'};
  await server.ask('v1/streams/typed/records?create=true', {method: 'POST', body: JSON.stringify({records}), headers});
  const page = await open(server, 'records/typed');
  const [one, two, three] = await page.locator('.records > li').all();
  assert.deepEqual(await one.locator('.labels > *').allTextContents(), ['<b>paid</b>', 'by: <img src=x>\u240aAda‹U+202E›', 'cause: order 7']);
  assert.equal(await page.locator('.records b, .records img').count() + await two.locator('.labels').count(), 0);
  assert.equal(await three.locator('summary').textContent(), 'sent, 200 headers');
  assert.equal(await three.locator('.labels').isVisible(), false);
  await three.locator('summary').click();
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= window.innerWidth), 'nothing is wider than the window');
  await close(page);
});

// Looking at records: finding last night's error, from anywhere to anywhere, and in every form.

import assert from 'node:assert/strict';
import {spawnSync} from 'node:child_process';
import {before} from 'node:test';
import {address, close, fits, go, open, pass, program, Server, settled, test} from './harness.js';

// Three services wrote a line every ten seconds, yesterday from 18:00 to midnight in UTC. Their files are imported today, one after the other.
const evening = Math.floor(Date.now() / 86_400_000) * 86_400_000 - 6 * 3_600_000, lines = 2160;
const stamp = (i, ms) => new Date(evening + i * 10_000 + ms).toISOString();
const fails = (i) => i >= 1362 && i < 1380 && i % 3 === 0 || i === 1800; // from 21:47 on, and once at 23:00
const trace = '\njava.sql.SQLException: pool exhausted\n\tat shop.Pool.get(Pool.java:10)\n\tat shop.Orders.put(Orders.java:7)';
const logs = {
  web1: (i) => `${stamp(i, 0)} INFO GET /item/${i}`,
  web2: (i) => `{"time":"${stamp(i, 1000)}","level":"info","msg":"handled","req":"r${i}","user":{"id":73314510714175488}}`,
  shop: (i) => fails(i) ? `${stamp(i, 2000)} ERROR checkout failed req=r${i}${trace}` : `${stamp(i, 2000)} INFO stored r${i}`,
};
const utc = {timezoneId: 'UTC'};

let server;
before(async () => {
  server = await Server.start();
  for (const [name, line] of Object.entries(logs)) {
    await server.ask(`v1/streams/${name}/records?create=true&split=lines&event_time=true`, {method: 'POST', body: Array.from({length: lines}, (_, i) => line(i)).join('\n')});
  }
});

const told = (page) => page.locator('main [role=status]').textContent();
const texts = (page) => page.locator('.records .said').allTextContents();
const sum = (page) => page.locator('.sum').textContent();
const press = async (page, name) => {
  await page.getByRole('button', {name, exact: true}).click();
  await settled(page);
};
const type = async (page, field, text) => {
  await page.getByLabel(field, {exact: true}).fill(text);
  await page.keyboard.press('Enter');
  await settled(page);
};
const unfold = async (row) => {
  await row.locator('summary.text').click();
  await row.locator('.unfolded').waitFor();
};
// The texts of the rows that are wholly on the screen.
const seen = (page) => page.evaluate(() => {
  const box = document.querySelector('div.lines').getBoundingClientRect(), bottom = Math.min(box.bottom, innerHeight) + 1;
  return [...document.querySelectorAll('.records > li')].filter((r) => r.getBoundingClientRect().top >= box.top - 1 && r.getBoundingClientRect().bottom <= bottom)
    .map((r) => r.querySelector('.said').textContent);
});
const inTheMiddle = async (page, text) => {
  const all = await seen(page), at = all.indexOf(text);
  assert.ok(at >= 0 && Math.abs(at - all.length / 2) <= 2, `${text} is row ${at} of ${all.length}: ${all[all.length >> 1]}`);
};
const scroll = async (page, top) => {
  await page.locator('div.lines').evaluate((box, to) => new Promise((done) => {
    box.addEventListener('scroll', done, {once: true});
    box.scrollTop = to;
  }), top);
  await settled(page);
};

for (const [device, viewport, rows] of [['a laptop', {width: 1440, height: 900}, 40], ['a phone', {width: 390, height: 664}, 14]]) {
  test(`on ${device}: which request failed last night before ten, what happened around it, and when did it begin`, async () => {
    const page = await open(server, 'records', {context: {...utc, viewport}});
    assert.ok((await seen(page)).length >= rows, `${(await seen(page)).length} rows`);
    assert.equal(await sum(page), '6,480 lines, 7 errors');
    await page.getByLabel('Time', {exact: true}).fill('last night before 10');
    await press(page, 'Errors');
    assert.deepEqual(await texts(page), [1362, 1365, 1368, 1371, 1374, 1377].map((i) => `ERROR checkout failed req=r${i}`));
    assert.match(await page.locator('.when').first().textContent(), /^\d+ \w+( \d{4})? 21:47:02/);
    await page.locator('.when').last().click();
    await settled(page);
    await inTheMiddle(page, 'ERROR checkout failed req=r1377');
    const all = await texts(page), at = all.indexOf('ERROR checkout failed req=r1377');
    assert.deepEqual(all.slice(at - 2, at + 2), ['INFO GET /item/1377', 'INFO handled req=r1377 user={"id":73314510714175488}', all[at], 'INFO GET /item/1378']);
    await press(page, 'Older hit');
    await inTheMiddle(page, 'ERROR checkout failed req=r1374');
    await press(page, 'Newer hit');
    await press(page, 'Newer hit');
    assert.match(await told(page), /no newer hit/);
    await unfold(page.locator('.records > [aria-current]'));
    assert.match(await page.locator('[aria-current] .content').innerText(), /req=r1377\njava.sql.SQLException: pool exhausted\n\tat shop.Pool/);
    for (const colorScheme of ['light', 'dark']) {
      await page.emulateMedia({colorScheme});
      await fits(page, `a marked hit, ${colorScheme}`);
    }
    await page.goBack();
    await page.goBack();
    await page.goBack();
    await page.getByText('6 errors.').waitFor();
    await close(page);
  });
}

test('a text is found from the newest on, in any case, and within a trace', async () => {
  const page = await open(server, 'records/shop', {context: utc});
  await type(page, 'Find', 'STORED r');
  assert.equal((await seen(page)).at(-1), 'INFO stored r2159');
  await type(page, 'Find', 'pool.JAVA');
  assert.equal(await sum(page), '7 hits, 7 errors');
  assert.match((await texts(page)).at(-1), /^ERROR checkout failed req=r1800 … at shop.Pool.get/);
  assert.deepEqual([...new Set(await page.locator('mark').allTextContents())], ['Pool.java']);
  await type(page, 'Find', '(.*');
  assert.equal(await told(page), 'No lines with "(.*".');
  await close(page);
});

test('lines are reached by time, by number and by stream, and mistakes are named', async () => {
  const page = await open(server, 'records/web1', {context: utc, expects: /status of 404/});
  await type(page, 'Time', 'yesterday 19:50');
  await inTheMiddle(page, 'INFO GET /item/660');
  await type(page, 'Time', '#1200');
  assert.equal(await page.locator('[aria-current] .said').textContent(), 'INFO GET /item/1199');
  await type(page, 'Streams', 'web*');
  assert.deepEqual((await page.locator('.from').allTextContents()).slice(0, 2).sort(), ['web1', 'web2']);
  await inTheMiddle(page, 'INFO GET /item/1199');
  for (const [field, text, says] of [
    ['Time', '22', /number requires a single stream/], ['Time', 'whenever', /is not a valid time/], ['Time', '2999-01-01 10:00', /is in the future/],
    ['Time', '2020-01-01 10:00', /^Nothing at 2020-01-01 10:00:00/], ['Streams', 'web', /to match a prefix/], ['Streams', 'db*', /no such stream/],
  ]) {
    await type(page, field, text);
    assert.match(await told(page), says);
  }
  await go(page, 'records/web1?from=120'); // as earlier versions wrote it
  await inTheMiddle(page, 'INFO GET /item/119');
  await close(page);
});

test('scrolling brings each line once, and the address leads a colleague to the same ones', async () => {
  const page = await open(server, 'records/web1', {context: utc, clock: true});
  for (let i = 0; i < 12; i++) await scroll(page, 0);
  const numbers = (await texts(page)).map((t) => Number(t.split('/').at(-1)));
  assert.deepEqual(numbers, Array.from({length: 1000}, (_, i) => 860 + i));
  await scroll(page, 1e6);
  assert.equal((await texts(page)).at(-1), 'INFO GET /item/1959');
  for (const step of [() => null, () => press(page, 'Oldest'), () => type(page, 'Find', 'item/1'), () => press(page, 'Newest')]) {
    await step();
    await page.clock.runFor(300);
    const other = await open(server, (await address(page)).split('#/')[1], {context: utc});
    const [mine, theirs] = [await seen(page), await seen(other)];
    assert.ok(mine.filter((t) => !theirs.includes(t)).length <= 1, `${mine[0]} and ${theirs[0]}`);
    await close(other);
  }
  await close(page);
});

test('a click on a bar goes there, and a drag or the keys choose a span', async () => {
  const page = await open(server, 'records/web1', {context: utc});
  const box = await page.locator('.bars').boundingBox(), x = (bar) => box.x + (bar + 0.5) / 72 * box.width; // of five minutes each
  await page.mouse.click(x(12), box.y + 9);
  await settled(page);
  await inTheMiddle(page, 'INFO GET /item/360');
  await page.mouse.move(x(24), box.y + 9);
  await page.mouse.down();
  await page.mouse.move(x(13), box.y + 9);
  await page.mouse.up();
  await page.mouse.move(0, 0);
  await settled(page);
  assert.match(await page.getByLabel('Time', {exact: true}).inputValue(), / 19:05 to 20:05$/);
  assert.equal(await sum(page), '360 lines, 0 errors');
  await page.locator('.bars').focus();
  for (const key of ['Home', 'Shift+ArrowRight', 'Enter']) await page.keyboard.press(key);
  await settled(page);
  assert.match(await page.getByLabel('Time', {exact: true}).inputValue(), / 19:05 to 19:0[67]$/);
  await close(page);
});

test('a tap on a red bar shows its errors, also if the finger misses it a little and trembles', async () => {
  const page = await open(server, 'records', {context: {...utc, viewport: {width: 390, height: 664}}});
  const red = await page.locator('.bars .errors').boundingBox();
  await page.mouse.move(red.x - 8, red.y + red.height - 3);
  await page.mouse.down();
  await page.mouse.move(red.x - 3, red.y + red.height - 3);
  await page.mouse.up();
  await settled(page);
  assert.equal((await seen(page))[0], 'ERROR checkout failed req=r1362');
  await close(page);
});

test('Errors, other streams and the end of Live keep the place that is being read', async () => {
  const page = await open(server, 'records?at=' + stamp(1362, 0), {context: utc});
  await type(page, 'Streams', 'shop');
  await inTheMiddle(page, 'ERROR checkout failed req=r1362');
  await go(page, `records/shop?errors&at=${stamp(1362, 2000)}`);
  await page.locator('.when').first().click();
  await settled(page);
  await press(page, 'Errors');
  await inTheMiddle(page, 'ERROR checkout failed req=r1362');
  await press(page, 'Live');
  await scroll(page, 500);
  const read = await seen(page);
  await press(page, 'Live');
  await inTheMiddle(page, read[read.length >> 1]);
  await type(page, 'Time', 'last night');
  await type(page, 'Time', 'yesterday 19:50');
  assert.equal(await page.getByLabel('Time', {exact: true}).inputValue(), 'yesterday 19:50');
  await close(page);
});

test('Tab enters the list at the marked line, which keeps the focus and is spoken', async () => {
  const page = await open(server, `records/shop?errors&at=${stamp(1365, 2000)}`, {context: utc});
  const focused = () => page.evaluate(() => document.activeElement.closest('li[aria-current]')?.querySelector('.said').textContent);
  await page.locator('.when').nth(1).press('Enter');
  await settled(page);
  assert.equal(await focused(), 'ERROR checkout failed req=r1365');
  await press(page, 'Older hit');
  assert.match(await page.locator('main [aria-live]').textContent(), /^Marked: .*21:47:02 .*req=r1362$/);
  await page.locator('div.lines').press('Tab');
  assert.equal(await focused(), 'ERROR checkout failed req=r1362');
  await close(page);
});

test('a search says why it may find less than is expected, and where a hit is that the row cannot show', async () => {
  const page = await open(server, 'records/web2', {context: utc});
  await type(page, 'Find', 'req=r1377');
  assert.match(await told(page), /^No lines .* search for r1377 alone/);
  await type(page, 'Find', 'handled r1377');
  assert.match(await told(page), /^No lines .* try a single word/);
  await close(page);
  const other = await Server.start();
  await other.append('long', `${'x'.repeat(5000)}needle`);
  const long = await open(other, 'records?q=needle');
  assert.match((await texts(long))[0], /^\(the hit is later in the record\) xxx/);
  await close(long);
  await other.stop();
});

test('a search and a count stop after a gibibyte, say how far they got, and go on when asked', async () => {
  const page = await open(server, 'streams', {context: utc});
  await page.route(/v1\/lines/, async (route) => {
    const got = await (await route.fetch()).json();
    await route.fulfill({json: {...got, bytes: 2 ** 28, ended: false, reached: stamp(0, 0)}});
  });
  await go(page, 'records?q=absent');
  await page.getByText(/^Searched 1.0 GiB, back to .* 18:00:00/).waitFor();
  await page.getByText(/1.0 GiB counted back to .* 18:00:00/).waitFor();
  const asked = () => page.evaluate(() => window.asked.filter((a) => a.includes('/lines')).length);
  assert.equal(await asked(), 8);
  await press(page, 'Search further');
  await press(page, 'Count further');
  assert.equal(await asked(), 16);
  await close(page);
});

test('a token that may read one stream sees and counts only that', async () => {
  const token = server.newToken('one', 'read:web1');
  await server.knows(token);
  const page = await open(server, 'records', {token, expects: /status of 403/});
  assert.equal(await sum(page), '2,160 lines, 0 errors');
  await type(page, 'Streams', 'web1 shop');
  assert.match(await told(page), /shop/);
  assert.deepEqual(await texts(page), []);
  await close(page);
});

test('a live list has the hits that come, once, and joins the rest of a trace', async () => {
  await server.append('live', 'ERROR old');
  const page = await open(server, 'records/live?q=error&live', {clock: true});
  await server.appendLines('live', ['INFO fine', 'ERROR new']);
  await pass(page, 2);
  const row = await page.locator('.records > li').first().elementHandle();
  await server.appendLines('live', ['\tat a.B.c(B.java:1)', 'INFO fine', 'ERROR newest']);
  await pass(page, 2);
  assert.deepEqual(await texts(page), ['ERROR old', 'ERROR new', 'ERROR newest']);
  assert.ok(await row.evaluate((r) => r.isConnected), 'a row that somebody may be reading is replaced');
  assert.equal(await sum(page), '3 hits, 3 errors');
  await type(page, 'Find', '');
  await server.appendLines('live', ['\tat a.B.d(B.java:2)', '\tat a.B.e(B.java:3)']);
  await pass(page, 4);
  assert.deepEqual(await page.locator('.folded').allTextContents(), ['+1 more', '+2 more']);
  await press(page, 'Live');
  await server.append('live', 'unseen');
  await pass(page, 12);
  assert.equal((await texts(page)).at(-1), 'ERROR newest');
  await close(page);
});

test('a live list that cannot keep up shows the newest, and says that it leaves some out', async () => {
  await server.append('fast', 'first');
  const page = await open(server, 'records/fast?live', {clock: true});
  await server.appendLines('fast', Array.from({length: 1200}, (_, i) => `line ${i}`));
  await pass(page, 2);
  assert.equal((await seen(page)).at(-1), 'line 1199');
  assert.match(await told(page), /so some were skipped/);
  await close(page);
});

test('records are text, a tree or bytes, and can be copied as commands', async () => {
  await server.append('forms', '', '{"a":{"b":[1.10,73314510714175488]},"a":"<i>"}', '{"cut', 'plain', Buffer.from([0, 255, 254, 1, 2, 3, 200, 201]),
    Buffer.from('caf\xe9 au lait, s\'il vous pla\xeet', 'latin1'), 'zero\u0000 and turn \u202e around', '\u001b[31mred\u001b[0m \u001b[2J');
  const page = await open(server, 'records/forms', {clock: true, context: {permissions: ['clipboard-read', 'clipboard-write']}});
  assert.deepEqual(await texts(page), [
    '(empty)', '{"a":{"b":[1.10,73314510714175488]},"a":"<i>"}', '{"cut', 'plain', '(8 B, binary)', 'caf\ufffd au lait, s\'il vous pla\ufffdt', 'zero\u2400 and turn ‹U+202E› around', 'red \u241b[2J',
  ]);
  const rows = await page.locator('.records > li').all();
  for (const row of rows) await unfold(row);
  assert.deepEqual((await rows[1].locator('.content').innerText()).split('\n'), ['a: {1}', 'b: [2]', '0: 1.10', '1: 73314510714175488', 'a: "<i>"']);
  assert.match(await rows[4].locator('pre').textContent(), /^000000 {2}00 ff fe 01/);
  assert.equal(await rows[7].locator('pre').textContent(), '\u241b[31mred\u241b[0m \u241b[2J');
  await rows[3].getByRole('button', {name: 'Bytes'}).click();
  assert.match(await rows[3].locator('pre').textContent(), /^000000 {2}70 6c 61 69 6e +plain$/);

  const copied = async (name) => {
    const button = await page.getByRole('button', {name}).elementHandle();
    await button.click();
    await page.waitForFunction((b) => b.textContent === 'Copied', button);
    const line = (await page.evaluate(() => navigator.clipboard.readText())).replace(/^aof/, `'${program}'`);
    return spawnSync('bash', ['-c', line], {env: {...process.env, AOF_DIR: server.dir, AOF_TOKEN: server.token}, encoding: 'utf8'}).stdout;
  };
  assert.equal((await copied('Copy as aof cat')).split('\n')[3], 'plain');
  await type(page, 'Find', 'PLAI');
  assert.equal(await copied('Copy as aof cat'), 'plain\n');
  assert.equal(JSON.parse(await copied('Copy as curl')).lines[0].first, 4);
  await fits(page, 'records in every form');
  await close(page);
});

test('a crash behind a harmless line is seen without unfolding it', async () => {
  await server.appendLines('python', ['INFO started', 'Traceback (most recent call last):', '  File "a.py", line 1, in f', 'ValueError: no such order']);
  const page = await open(server, 'records/python?errors');
  assert.deepEqual(await texts(page), ['INFO started … ValueError: no such order']);
  await close(page);
});

test('keys lead through the lists', async () => {
  const page = await open(server, 'records/web1?from=500');
  for (const key of ['j', 'j', 'Enter']) await page.keyboard.press(key);
  assert.match(await page.locator('.unfolded pre').textContent(), /item\/500$/);
  await page.keyboard.press('/');
  assert.equal(await page.evaluate(() => document.activeElement.id), 'filter');
  await page.keyboard.press('Escape');
  await page.keyboard.press('?');
  await page.getByRole('dialog').getByRole('button', {name: 'Close'}).click();
  await go(page, 'streams');
  await page.keyboard.press('j');
  await page.keyboard.press('Enter');
  await page.locator('.records > li').first().waitFor();
  await close(page);
});

test('keys and null values are shown as text', async () => {
  const records = [{key: '<b>ann</b>', data: 'one'}, {key: '', data: ''}, {key_base64: '/w==', null: true}, {data: 'four'}];
  const headers = {'Content-Type': 'application/vnd.aof.records+json'};
  await server.ask('v1/streams/keyed/records?create=true', {method: 'POST', body: JSON.stringify({records}), headers});
  const page = await open(server, 'records/keyed');
  const labels = [];
  for (const row of await page.locator('.records > li').all()) {
    await unfold(row);
    labels.push(await row.locator('.labels > *').allTextContents());
  }
  assert.deepEqual(labels, [['Key <b>ann</b>'], ['Empty key'], ['Key in base64 /w==', 'Null value'], []]);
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
  assert.deepEqual(await texts(page), ['<b>paid</b> one', 'two', 'sent three']);
  for (const row of [one, two, three]) await unfold(row);
  assert.deepEqual(await one.locator('.labels > *').allTextContents(), ['<b>paid</b>', 'by: <img src=x>\u240aAda‹U+202E›', 'cause: order 7']);
  assert.equal(await page.locator('.records b, .records img').count() + await two.locator('.labels').count(), 0);
  assert.equal(await three.locator('summary.small').textContent(), 'sent, 200 headers');
  assert.equal(await three.locator('.labels').isVisible(), false);
  await three.locator('summary.small').click();
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= window.innerWidth), 'nothing is wider than the window');
  await close(page);
});

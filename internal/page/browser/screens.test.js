// Every screen, in small and large windows, light and dark; and what the page costs the server.

import assert from 'node:assert/strict';
import {before} from 'node:test';
import {close, fits, go, open, pass, Server, settled, test, until} from './harness.js';

let server;
before(async () => {
  server = await Server.start(['--remote-admin']);
  await server.appendLines('orders', Array.from({length: 120}, (_, i) => `{"order":${i},"customer":"somebody with a name that is long enough to need a second line on a telephone","items":[1,2,3]}`));
  await server.append('billing', 'one');
  await server.ask('v1/store/seal', {method: 'POST'});
});

const screens = {
  now: ['now', '.finding'], streams: ['streams', 'tbody tr'], 'a stream': ['stream/orders', '.strip .cell'], records: ['records/orders', '.records li'],
  'live records': ['records/orders?live', '.records li'], events: ['events', '.events li'],
};

for (const [name, [screen, seen]] of Object.entries(screens)) {
  test(`the screen ${name} fits each window and keeps nobody out`, async () => {
    const page = await open(server, screen);
    await page.locator(seen).first().waitFor();
    for (const width of [1440, 390]) {
      for (const colorScheme of ['light', 'dark']) {
        await page.setViewportSize({width, height: 900});
        await page.emulateMedia({colorScheme});
        await fits(page, `${name}, ${width} pixels, ${colorScheme}`);
      }
    }
    await close(page);
  });
}

test('a single server shows no role, and its charts have the usual labels', async () => {
  await until(async () => (await (await server.ask('v1/store')).json()).newest_sample);
  const page = await open(server, 'now'), latency = page.locator('.plot', {hasText: 'Latency'});
  assert.ok(await page.locator('header #role').isHidden());
  assert.deepEqual(await page.locator('.plot figcaption span').allTextContents(),
    ['Records/s', 'Write rate', 'Latency', 'Fsyncs/s', 'Waiting appends']);
  await latency.locator('.value').getByText(/^p50 [\d.]+ [µm]?s$/).waitFor();
  await latency.getByText(/^p99 [\d.]+ [µm]?s/).waitFor();
  await close(page);
});

test('a page that is seen asks for little every two seconds, and one that is hidden for nothing', async () => {
  for (const [screen] of Object.values(screens)) {
    const page = await open(server, screen, {clock: true});
    let bytes = 0;
    const sizes = [];
    page.on('requestfinished', (r) => sizes.push(r.sizes().then((s) => { bytes += s.responseBodySize + s.responseHeadersSize; })));
    const asked = () => page.evaluate(() => asked.length);
    const before = await asked();
    await pass(page, 20);
    const more = await asked() - before;
    await Promise.all(sizes);
    assert.ok(more >= 9 && more <= 11, `${screen}: ${more} requests in 20 seconds`);
    assert.ok(bytes < 30_000, `${screen}: ${bytes} bytes in 20 seconds`);

    const turn = (state) => page.evaluate((s) => {
      Object.defineProperty(document, 'visibilityState', {value: s, configurable: true});
      document.dispatchEvent(new Event('visibilitychange'));
    }, state);
    await turn('hidden');
    const hidden = await asked();
    await page.clock.runFor(30_000);
    await settled(page);
    assert.equal(await asked(), hidden, `${screen}: requests while hidden`);
    await turn('visible');
    await settled(page);
    assert.ok(await asked() > hidden, `${screen}: none when seen again`);
    await close(page);
  }
});

test('the last hour is shown as it was, and only what is known of it', async () => {
  const at = Date.now(), late = 3000; // milliseconds from a sample's time until the page has it
  const sample = (ago) => ({id: (at - ago) * 1000, records: 100, bytes: 1, syncs: 1, waiting: 0});
  const page = await open(server, 'streams', {clock: at});
  const tails = [];
  for (let second = 0; second < 20; second++) {
    tails.push(await page.evaluate(async ([samples, since]) => {
      const [{Hour}, {clock}] = await Promise.all(['plot', 'words'].map((name) => import(new URL(`page/${name}.js`, document.baseURI))));
      clock(Date.now()); // not that of the server, which goes on
      const hour = new Hour(10);
      hour.add(samples, new Date(since).toISOString());
      return hour.values((s) => s.records, 'none');
    }, [Array.from({length: 62}, (_, i) => sample((60 - i) * 10_000 + i % 3)).filter((s) => s.id / 1000 + late <= at + second * 1000), at - 610_000]));
    await page.clock.runFor(1000);
  }
  for (const values of tails) {
    const known = values.slice(values.findLastIndex((v) => v === null) + 1);
    assert.ok(known.length > 58 && known.length < 64, `${known.length} places are known`);
    assert.deepEqual(known.slice(2).filter((v) => v !== 100), [], 'there are holes in a steady load');
  }
  await close(page);
});

test('what was while no program had the store open is not shown as nothing', async () => {
  const page = await open(server, 'streams', {clock: true});
  const values = await page.evaluate(async () => {
    const [{Hour}, {clock}] = await Promise.all(['plot', 'words'].map((name) => import(new URL(`page/${name}.js`, document.baseURI))));
    clock(Date.now());
    const hour = new Hour(10), ago = (seconds) => Date.now() - seconds * 1000, text = (seconds) => new Date(ago(seconds)).toISOString();
    hour.add([{id: ago(1000) * 1000, records: 5}, {id: ago(0) * 1000, records: 7}], text(2000), [{from: text(600), to: text(300)}]);
    return hour.values((s) => s.records, 'none');
  });
  const at = (seconds) => values[values.length - 1 - seconds / 10];
  assert.deepEqual([3000, 1500, 1000, 700, 500, 310, 200, 0].map(at), [null, 0, 5, 0, null, null, 0, 7]);
  await close(page);
});

test('the whole page weighs less than 60 KB', async () => {
  const page = await open(server);
  const files = new Set(await page.evaluate(() => performance.getEntriesByType('resource').map((e) => e.name).filter((n) => n.includes('/page/'))));
  assert.ok(files.size > 10, `only ${files.size} files`);
  let all = 0;
  for (const name of [server.url, ...files]) {
    const answer = await page.request.get(name, {headers: {'Accept-Encoding': 'gzip'}});
    assert.equal(answer.headers()['content-encoding'], 'gzip', name);
    all += Number(answer.headers()['content-length']);
  }
  assert.ok(all > 10_000 && all < 60_000, `${all} bytes`);
  await go(page, 'now');
  await close(page);
});

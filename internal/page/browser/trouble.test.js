// Whoever is woken finds what is wrong on the first screen, and what to do.

import assert from 'node:assert/strict';
import {existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync} from 'node:fs';
import {join} from 'node:path';
import {close, directory, fits, go, open, Server, test, until} from './harness.js';

// The finding, in words, and the steps that the page gives for it.
async function finds(server, what, step, expects) {
  const page = await open(server, 'streams', {width: 390, expects});
  await page.locator('#state').getByText(/problem/).click();
  const found = page.locator('.finding').filter({hasText: what});
  await found.waitFor();
  await found.getByText('What to do, step by step').click();
  await found.locator('.manual').getByText(step).first().waitFor();
  await fits(page, what);
  return page;
}

test('a full store is told, and how to make room', async () => {
  const server = await Server.start(['--hot-budget', '6MiB', '--hot-file-size', '1MiB', '--hot-only', '--when-full', 'fail', '--remote-admin']);
  const record = Buffer.alloc(500_000, 'x');
  const fill = () => until(async () => (await fetch(`${server.url}v1/streams/orders/records?create=true`, {method: 'POST', body: record, headers: {Authorization: `Bearer ${server.token}`}})).status === 507);
  await fill();
  const page = await finds(server, /Appends .*fail: .*budget|Appends will fail when/, /aof trim/);
  await page.getByText(/^Trim .* increase the store's budget/).waitFor();
  assert.equal(await page.locator('meter').first().evaluate((m) => m.value / m.max), 1, 'a full budget looks as if there were room');
  await page.getByRole('link', {name: 'Affected streams'}).click();
  await page.locator('tbody tr', {hasText: 'orders'}).getByText('trim to free space').waitFor();
  await close(page);
  await server.stop();
  await server.again();
  // A store's first snapshots give back the room that was set aside for them, and closing writes one. That may be enough for another file.
  while (!(await (await server.ask('v1/store')).json()).short) {
    await server.append('orders', record); // fails if the store is full and does not say so
    await fill();
    await server.stop();
    await server.again();
  }
  const again = await open(server, 'now'); // nobody has appended since the restart
  await again.getByText(/Appends .*fail: .*budget|there is no space for the next one/).first().waitFor();
  await close(again);
});

test('a disk without a free byte is drawn', async () => {
  const server = await Server.start([]);
  const page = await open(server, 'now');
  await page.route(/v1\/store$/, async (route) => {
    const response = await route.fetch(), now = await response.json();
    delete now.disk_free; // as the server leaves out what is 0
    await route.fulfill({response, json: now});
  });
  await page.getByText(/^0 \S+ free/).waitFor();
  await close(page);
});

test('a bucket that is away is told, with its reason', async () => {
  const bucket = join(directory(), 'bucket');
  const server = await Server.start(['--cold', `file://${bucket}`, '--remote-admin']);
  await server.append('orders', 'one');
  await (await server.ask('v1/store/upload', {method: 'POST'})).text();
  await server.stop();
  renameSync(bucket, `${bucket}.away`);
  await server.again(); // with nothing to upload
  const page = await finds(server, 'the bucket is missing', /aof upload --adopt/);
  await page.getByText('The bucket should have 1 pack').waitFor();
  await page.getByText('has been uploaded, but the bucket has not confirmed that it still has the data.').waitFor();
  assert.notEqual(await page.locator('.why').first().textContent(), '');
  renameSync(`${bucket}.away`, bucket);
  await close(page);
});

test('a backup that is served says so, until somebody makes it the store', async () => {
  const store = await Server.start(), backup = directory();
  await store.append('orders', 'one');
  assert.equal(store.aof('backup', backup).code, 0);
  await store.stop();
  const server = await Server.start([], backup);
  const page = await finds(server, /This is a backup with records up to .*, not the original store/, /Stop the copy/);
  assert.equal(server.aof('retention', 'run', '--confirm').code, 0);
  await page.locator('.finding.good').waitFor();
  await server.stop(); // and nothing is well of a server that does not answer
  await page.locator('.finding.good').waitFor({state: 'hidden'});
  await page.context().close();
});

test('a clock that differs from that of the browser is told', async () => {
  const page = await open(await Server.start(), 'now', {clock: Date.now() - 40.5 * 86_400_000});
  await page.getByText("The server's clock is 40 days ahead of this browser's").waitFor();
  await close(page);
});

test('damage is told, and shown where it is', async () => {
  const server = await Server.start(['--hot-only', '--remote-admin']);
  await server.appendLines('orders', Array.from({length: 2000}, (_, i) => `record ${i} of the orders`));
  await server.stop();
  const folder = join(server.dir, 'journal');
  const name = readdirSync(folder).filter((n) => n.endsWith('.aof')).sort()[0], file = join(folder, name);
  const bytes = readFileSync(file), at = bytes.indexOf('record 1000 of');
  assert.ok(at > 0);
  bytes[at] ^= 0xff;
  writeFileSync(file, bytes);
  await server.again();
  const corrupt = /status of 500/;
  const page = await finds(server, 'Data on the disk is damaged', /aof verify/, corrupt);
  await go(page, 'stream/orders');
  await page.locator('.legend').getByText('Damaged').waitFor();
  await go(page, `records/orders?${new URLSearchParams({contains: 'record 1999'})}`);
  await page.locator('.records').getByText(/^Records? 1,?0\d\d .*damaged/).waitFor(); // and the search goes on
  await page.locator('.records').getByText('record 1999 of the orders').waitFor();
  assert.equal(await page.locator('.records > li').count(), 2);
  await close(page);
  await server.stop();
  await server.again(); // which reads nothing of that file
  const again = await finds(server, 'Data on the disk is damaged', /aof verify/);
  await again.getByRole('button', {name: 'Verify…'}).click();
  await again.getByRole('dialog').getByRole('button', {name: 'Verify', exact: true}).click();
  await again.locator('.done li').getByText(/^orders, records 1,?0\d\d to 1,?0\d\d: journal.*/).waitFor();
  await fits(again, 'what is damaged');
  await again.getByRole('dialog').getByRole('button', {name: 'Close'}).click();
  await go(again, 'streams');
  await again.locator('tbody tr', {hasText: 'orders'}).getByText('damaged').waitFor();
  await fits(again, 'a stream with trouble');
  await close(again);
});

test('damage that the store mends by itself wakes nobody', async () => {
  const server = await Server.start(['--remote-admin']), folder = join(server.dir, 'warm');
  await server.appendLines('orders', Array.from({length: 800}, (_, i) => `record ${i} of the orders`));
  await (await server.ask('v1/store/seal', {method: 'POST'})).text();
  await until(() => existsSync(folder) && readdirSync(folder).some((n) => n.endsWith('.zst')));
  const file = join(folder, readdirSync(folder).find((n) => n.endsWith('.zst'))), bytes = readFileSync(file);
  writeFileSync(file, bytes.fill(0, bytes.length >> 1, (bytes.length >> 1) + 14));
  const page = await open(server, 'now');
  await page.getByRole('button', {name: 'Verify…'}).click();
  await page.getByRole('dialog').getByRole('button', {name: 'Verify', exact: true}).click();
  await page.locator('.done').waitFor();
  assert.match(await page.locator('.done').textContent(), /has repaired the damage|are intact/); // it may be whole before its turn
  await page.locator('.finding.good').getByText('All data on the disk was verified').or(page.locator('.finding.good').getByText('No damage has been detected')).waitFor();
  await close(page);
});

test('all times are in one zone, which is named', async () => {
  const server = await Server.start();
  const page = await open(server, 'streams', {context: {timezoneId: 'Asia/Kolkata'}});
  await page.route(/v1\/store$/, async (route) => {
    const response = await route.fetch(), now = await response.json();
    const found = {kind: 'x', urgent: false, what: 'It is late.', why: 'since 2026-01-02T20:00:00.5Z', do: 'Sleep.', runbook: 'Syncs are slow'};
    await route.fulfill({response, json: {...now, findings: [found]}});
  });
  await go(page, 'now');
  await page.getByText('since 2026-01-03 01:30:00').waitFor();
  await page.locator('#zone').getByText('UTC+5:30').waitFor();
  await close(page);
});

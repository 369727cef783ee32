// The server goes away and comes back, and nobody has to do anything.

import assert from 'node:assert/strict';
import {existsSync} from 'node:fs';
import {join} from 'node:path';
import {close, fits, open, Server, settled, test, until} from './harness.js';

test('seven tabs go on by themselves when the server was restarted', async () => {
  const server = await Server.start(), expects = /ERR_|status of 503/;
  await server.append('orders', 'before');
  const first = await open(server, 'now', {clock: true, expects}), pages = [first];
  for (const screen of ['streams', 'events', 'stream/orders', 'records/orders', 'records/orders?live', 'now']) pages.push(await open(server, screen, {expects, inside: first.context()}));
  const all = (what) => Promise.all(pages.map(what));
  const later = async (seconds) => { // they have one clock
    await first.clock.runFor(seconds * 1000);
    await all(settled);
  };
  await server.stop();
  await later(4);
  await all((p) => p.locator('#state').getByText('The server is not responding').waitFor());
  await server.again();
  for (let i = 0; i < 5; i++) await later(5); // those who were refused often wait for longest
  await all((p) => p.locator('#state').getByText('All is well').waitFor());
  await server.append('orders', 'after');
  await later(4);
  await pages[5].locator('.records').getByText('after').waitFor();
  for (const page of pages.slice(1)) first.wrong.push(...page.wrong);
  await close(first);
});

test('who looks after a crash sees that there was one, and the minute before it', async () => {
  const server = await Server.start();
  await server.appendLines('orders', Array.from({length: 500}, (_, i) => `${i}`));
  await until(() => existsSync(join(server.dir, 'history.json.gz')));
  await server.stop('SIGKILL');
  await server.again();
  const page = await open(server, 'now', {expects: /ERR_/});
  await page.getByText('did not shut down cleanly').waitFor();
  await page.getByLabel('Records/s, as a table').first().click();
  await page.locator('.plot').first().locator('tbody td').getByText('50.0', {exact: true}).waitFor();
  await server.stop();
  await page.locator('#silence').getByText('The server is not responding').waitFor();
  await fits(page, 'a server that does not answer');
  await close(page);
});

test('the first look after a restart tells how much is written, and the hour before', async () => {
  const server = await Server.start();
  const newest = async () => (await (await server.ask('v1/store')).json()).newest_sample;
  await server.appendLines('orders', Array.from({length: 500}, (_, i) => `${i}`));
  await until(newest);
  await server.stop();
  await server.again();
  assert.ok(await newest() > 0);
  await server.appendLines('orders', Array.from({length: 5000}, (_, i) => `${i}`));
  await until(async () => (await (await server.ask('v1/store')).json()).per_second);
  const page = await open(server, 'now', {clock: true}); // so there is no second look
  const records = page.locator('.plot').first();
  assert.match(await records.locator('.value').textContent(), /^[1-9][\d,.]*$/);
  await page.getByLabel('Records/s, as a table').first().click();
  await records.locator('tbody td').getByText('50.0', {exact: true}).waitFor();
  await close(page);
});

// Ten thousand streams, of which somebody looks for one.

import assert from 'node:assert/strict';
import {close, fits, go, open, Server, settled, test} from './harness.js';

test('one of ten thousand streams is found', async () => {
  const server = await Server.start();
  await server.makeStreams(10_000);
  await server.append('stream-07777', 'x'.repeat(5000));
  await server.append('stream-00042', 'a', 'b', 'c');
  const page = await open(server, 'streams', {clock: true});
  const names = () => page.locator('tbody a').allTextContents();
  const told = page.locator('main [role=status]');
  const press = async (name) => {
    await page.getByRole('button', {name, exact: true}).click();
    await settled(page);
  };
  assert.equal((await names()).length, 100);
  assert.equal(await told.textContent(), '1 to 100 of 10,000 streams');
  assert.ok(await page.getByRole('button', {name: 'Previous'}).isDisabled());
  for (const [column, first] of [['Size', 'stream-07777'], ['Records', 'stream-00042'], ['Last record', 'stream-00042'], ['Stream', 'stream-00000']]) {
    await press(column);
    assert.equal((await names())[0], first, column);
  }
  await press('Next');
  assert.equal((await names())[0], 'stream-00100');
  assert.equal(await told.textContent(), '101 to 200 of 10,000 streams');
  await page.reload();
  await settled(page);
  assert.equal((await names())[0], 'stream-00100', 'the address keeps the place');
  await go(page, 'streams?sort=name&skip=70000');
  assert.equal(await told.textContent(), '9,901 to 10,000 of 10,000 streams', 'there were more when somebody kept the address');
  await page.fill('#filter', 'AM-0777');
  await page.clock.runFor(1000);
  await settled(page);
  assert.deepEqual(await names(), Array.from({length: 10}, (_, i) => `stream-0777${i}`));
  assert.equal(await told.textContent(), '10 streams');
  await page.fill('#filter', 'nowhere');
  await page.clock.runFor(1000);
  await settled(page);
  assert.equal(await told.textContent(), 'No stream name contains this text.');
  await fits(page, 'an empty list');
  await close(page);
});

// Names and records that nobody expected, and streams that change under the page.

import assert from 'node:assert/strict';
import {readFileSync} from 'node:fs';
import {before} from 'node:test';
import {close, fits, go, open, pass, Server, settled, test} from './harness.js';

// Node takes a file for a module by its neighbours, of which the page has none.
const {visible} = await import(`data:text/javascript,${encodeURIComponent(readFileSync(new URL('../files/dom.js', import.meta.url), 'utf8'))}`);

const names = [
  '<img src=x onerror=alert(1)>', '"><script>alert(1)</script>', "'-alert(1)-'", '--flag', 'a/b/../c', '..', '~tilde', 'עברית ערבית', '\u202eturned', '50%2f?x=1#y&z', ' spaces ', 'x'.repeat(250), 'back\\slash', 'new\nline',
];
let server;
before(async () => {
  server = await Server.start(['--remote-admin']);
  for (const name of names) await server.append(name, `in ${name}`, name);
});

test('names are text everywhere, and lead to their streams', async () => {
  const page = await open(server, 'streams', {width: 390});
  page.on('dialog', (d) => page.wrong.push(`a script ran: ${d.message()}`));
  await page.getByText(`${names.length} streams`).waitFor();
  await fits(page, 'strange names');
  for (const name of names) {
    await go(page, 'streams?sort=name');
    await page.evaluate((n) => [...document.querySelectorAll('tbody a')].find((a) => decodeURIComponent(a.getAttribute('href').slice('#/records/'.length)) === n).click(), name);
    await settled(page);
    assert.equal(await page.locator('h1').textContent(), visible(name));
    await page.getByRole('link', {name: 'Stream details'}).click();
    await page.getByRole('link', {name: 'Oldest records'}).click();
    await page.locator('.records summary').first().click();
    assert.equal(await page.locator('.records pre').first().textContent(), visible(`in ${name}`));
    assert.equal(await page.locator('main img, main script').count(), 0);
  }
  await fits(page, 'records of a strange name');
  await close(page);
});

test('the overview shows the name of a consumer as text, with its lag', async () => {
  const name = names[0], path = `v1/consumers/~${Buffer.from(name).toString('base64url')}`;
  await server.ask(path, {method: 'PUT', body: JSON.stringify({names: [names[1]], hold: true})});
  const page = await open(server, 'now', {width: 390});
  const row = page.locator('.consumers tbody tr');
  assert.equal(await row.getByRole('rowheader').textContent(), name);
  const [state, lag, , streams] = await row.getByRole('cell').allTextContents();
  assert.deepEqual([state, streams], ['Not running', `${names[1]} (holds back retention)`]);
  assert.match(lag, /^[\d.]+\s\S+/);
  assert.equal(await page.locator('main img, main script').count(), 0);
  await fits(page, 'a consumer with a strange name');
  await close(page);
  await server.ask(path, {method: 'DELETE'});
});

test('a record of 16 MiB is shown by its beginning, and can be saved whole', async () => {
  const all = Buffer.alloc((16 << 20) - 64, 'something long and ');
  await server.append('large', all, Buffer.alloc(3000, 0xff), Buffer.alloc(3000, 'é'));
  const page = await open(server, 'records/large');
  const content = page.locator('.records pre');
  for (const row of await page.locator('.records summary').all()) await row.click();
  assert.equal((await content.first().textContent()).length, 2000);
  await page.getByText('The first 2.0 KiB of 16.0 MiB').waitFor();
  await page.getByRole('button', {name: 'Show more'}).first().click();
  await page.getByText('The first 1.0 MiB of 16.0 MiB').waitFor();
  assert.equal((await content.first().textContent()).length, 1 << 20);
  const [saved] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', {name: 'Download'}).first().click()]);
  const parts = [];
  for await (const part of await saved.createReadStream()) parts.push(part);
  assert.ok(Buffer.concat(parts).equals(all));
  assert.match(await content.nth(1).textContent(), /^000000 {2}ff ff/);
  assert.match(await content.nth(2).textContent(), /^é+$/);
  await close(page);
});

test('a stream that is deleted says so, and one that is made again takes its place', async () => {
  const gone = /status of (404|409|410)/;
  const remove = () => server.ask('v1/streams/short', {method: 'DELETE'});
  for (const screen of ['stream/short', 'records/short?live', 'records/short']) {
    await server.append('short', 'of the first');
    const page = await open(server, screen, {clock: true, expects: gone});
    await remove();
    await server.append('short', 'of the second', 'and more');
    await pass(page, 4);
    if (screen === 'stream/short') await page.getByText('The stream was deleted and recreated').waitFor();
    else {
      if (screen === 'records/short') await page.getByRole('button', {name: 'Newest'}).click();
      else await page.getByText('The stream was deleted and recreated; the newer lines').waitFor();
      await page.locator('.records').getByText('and more').waitFor();
    }
    await remove();
    await pass(page, 4);
    if (screen === 'records/short') await page.getByRole('button', {name: 'Newest'}).click();
    await page.getByText('There is no stream short').waitFor();
    await server.append('short', 'of the third');
    await pass(page, 12);
    if (screen === 'records/short') await page.getByRole('button', {name: 'Newest'}).click();
    await page.getByText(screen === 'stream/short' ? '1 (1 to 1)' : 'of the third').first().waitFor();
    await remove();
    await close(page);
  }
});

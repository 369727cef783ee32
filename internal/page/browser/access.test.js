// Who may see what; and what lies between the page and the server, or is wrong with the machine that shows it.

import assert from 'node:assert/strict';
import {once} from 'node:events';
import {createServer, request} from 'node:http';
import {before} from 'node:test';
import {address, atEnd, browser, close, go, open, pass, Server, settled, test, until} from './harness.js';

let server;
before(async () => {
  server = await Server.start();
  await server.append('orders', 'first', 'second');
  await server.append('secrets', 'unseen');
});

const refused = /status of 401/;

test('without a token the page asks for one, and takes only a right one', async () => {
  const page = await browser.newPage();
  await page.goto(server.url);
  const box = page.getByRole('dialog');
  for (let i = 0; i < 3; i++) await page.keyboard.press('Escape'); // which a browser lets nobody forbid twice
  for (const [secret, then] of [['wrong', box.locator('.wrong')], [server.token, page.locator('.finding')]]) {
    await box.getByLabel('Token', {exact: true}).fill(secret);
    await box.getByRole('button', {name: 'Continue'}).click();
    await then.waitFor();
  }
  assert.equal(await box.count(), 0);
  assert.ok(!(await address(page)).includes(server.token));
  await page.getByRole('button', {name: 'Sign out'}).click();
  await box.waitFor();
  await page.close();
});

test('guests can sign in, or go on without', async () => {
  const house = await Server.start(['--guests']);
  await house.append('orders', 'one');
  const page = await browser.newPage();
  await page.goto(house.url);
  const box = page.getByRole('dialog'), sign = page.getByRole('button', {name: 'Sign in'});
  await sign.click();
  await page.keyboard.press('Escape');
  await box.waitFor({state: 'detached'});
  await page.locator('tbody').getByText('orders').waitFor();
  await sign.click();
  await box.getByLabel('Token', {exact: true}).fill(house.token);
  await page.keyboard.press('Enter');
  await page.getByRole('link', {name: 'Overview'}).waitFor();
  await page.close();
});

test('a token in the address is taken out of it, also when the page was open', async () => {
  const page = await open(server);
  assert.doesNotMatch(await address(page), /token/);
  const other = server.newToken('pasted', 'read:orders');
  await server.knows(other);
  await page.evaluate((t) => { location.hash = `#token=${t}`; }, other);
  await page.getByRole('link', {name: 'Overview'}).waitFor({state: 'detached'});
  assert.doesNotMatch(await address(page), /token/);
  await close(page);
});

test('a page whose token was revoked asks for another and goes on where it was', async () => {
  for (const [screen, seen] of [['records/orders?q=second&live', 'second'], ['stream/orders', '2 (1 to 2)']]) {
    const name = `short-${screen.length}`;
    const token = server.newToken(name, 'read:orders', 'watch');
    await server.knows(token);
    const page = await open(server, screen, {token, clock: true, expects: refused});
    assert.equal(server.aof('token', 'revoke', name).code, 0);
    await server.knows(token, false);
    await pass(page, 4);
    const box = page.getByRole('dialog');
    await box.locator('.wrong').waitFor();
    const asked = await page.evaluate(() => window.asked.length);
    await pass(page, 10);
    assert.equal(await page.evaluate(() => window.asked.length), asked, 'it goes on asking with a token that is refused');
    await box.getByLabel('Token', {exact: true}).fill(server.token);
    await page.keyboard.press('Enter');
    await page.locator('main').getByText(seen).first().waitFor();
    assert.equal((await address(page)).split('#/')[1], screen);
    await close(page);
  }
});

test('a token sees what it may, and is offered nothing else', async () => {
  const reader = server.newToken('reader', 'read:orders'), lister = server.newToken('lister', 'list:*'), watcher = server.newToken('watcher', 'watch');
  for (const t of [reader, lister, watcher]) await server.knows(t);

  let page = await open(server, '', {token: reader});
  assert.deepEqual(await page.locator('nav a').allTextContents(), ['Records', 'Streams']);
  assert.deepEqual(await page.locator('tbody a').allTextContents(), ['orders']);
  await go(page, 'now');
  await page.getByRole('heading', {name: 'Streams'}).waitFor();
  await go(page, 'stream/orders');
  await page.locator('.strip .cell').first().waitFor();
  assert.equal(await page.locator('.actions button').count(), 0);
  await close(page);

  page = await open(server, '', {token: lister, expects: /status of 403/});
  assert.deepEqual((await page.locator('tbody a').allTextContents()).sort(), ['orders', 'secrets']);
  await page.getByRole('link', {name: 'secrets'}).click();
  await page.getByText('requires the permission "read"').waitFor();
  await page.getByRole('link', {name: 'Stream details'}).click();
  await page.getByText('This cannot be shown').waitFor();
  await page.getByRole('link', {name: 'All streams'}).click();
  await page.getByRole('link', {name: 'secrets'}).waitFor();
  await close(page);

  page = await open(server, 'events', {token: watcher});
  await page.locator('.events li').first().waitFor();
  await go(page, 'now');
  await page.locator('.finding').waitFor();
  assert.deepEqual(await page.locator('.actions button').allTextContents(), ['Back up…']);
  await close(page);
});

test('a clock that is an hour off changes nothing', async () => {
  await until(async () => (await (await server.ask('v1/history')).json()).samples.length > 0);
  const shown = [];
  for (const off of [-3_600_000, 3_600_000]) {
    const page = await open(server, 'now', {clock: Date.now() + off});
    await page.getByLabel('Records/s, as a table').first().click();
    assert.equal(await page.locator('.plot').first().locator('tbody th').first().textContent() === 'The last hour', false, 'the samples are lost');
    await go(page, 'stream/orders');
    shown.push(await page.locator('.facts').getByText(/ ago|just now/).first().textContent());
    await go(page, 'records/orders');
    await page.getByLabel('Time', {exact: true}).fill(off < 0 ? 'before 0 min' : 'since 50 min');
    await page.keyboard.press('Enter');
    await settled(page);
    await page.locator('.records').getByText('first').waitFor();
    await close(page);
  }
  for (const text of shown) assert.match(text, /, (\d+ s|[1-4]?\d min.*) ago|just now/);

  const reader = server.newToken('clock', 'read:orders'); // which may not ask how the store is
  await server.knows(reader);
  const page = await open(server, 'stream/orders', {token: reader, clock: Date.now() + 3_600_000});
  await page.locator('.facts').getByText(/, (\d+ s|[1-4]?\d min.*) ago|just now/).first().waitFor();
  await close(page);
});

// A proxy that serves the page below a path, and passes an answer on only when it has it all.
async function proxy(to, prefix) {
  const s = createServer((q, r) => {
    if (!q.url.startsWith(prefix)) return r.writeHead(404).end();
    const on = request(to + q.url.slice(prefix.length), {method: q.method, headers: q.headers}, (a) => {
      const parts = [];
      a.on('data', (d) => parts.push(d));
      a.on('end', () => r.writeHead(a.statusCode, a.headers).end(Buffer.concat(parts)));
    });
    on.on('error', () => r.writeHead(502, {'Content-Type': 'text/html'}).end('<h1>Bad gateway</h1>'));
    q.pipe(on);
  }).listen(0, '127.0.0.1');
  await once(s, 'listening');
  const close = () => { s.closeAllConnections(); s.close(); };
  atEnd(close);
  return {url: `http://127.0.0.1:${s.address().port}${prefix}`, close};
}

test('the page works below a path, behind a proxy that holds answers back', async () => {
  const p = await proxy(server.url, '/logs/of/shop/');
  const page = await open(server, 'records/orders?live', {url: p.url, clock: true, expects: /status of 502/});
  await page.locator('.records').getByText('second').waitFor();
  await server.append('orders', 'through the proxy');
  await pass(page, 4);
  await page.locator('.records').getByText('through the proxy').waitFor();
  for (const [screen, seen] of [['now', '.finding'], ['streams', 'tbody tr'], ['events', '.events li']]) {
    await go(page, screen);
    await page.locator(seen).first().waitFor();
  }
  await server.stop();
  await pass(page, 4);
  await page.locator('#state').getByText(/A proxy responded with status 502/).waitFor();
  await server.again();
  await pass(page, 20);
  await page.getByText(/A proxy responded/).waitFor({state: 'detached'});
  await close(page);
  p.close();
});

test('without the slash at its end, behind a proxy that hides that, the page says what is missing', async () => {
  const p = await proxy(server.url.slice(0, -1), '/logs'), page = await browser.newPage(); // which sends /logs on as if it were /
  const told = page.getByText('does not end with a slash');
  await page.goto(p.url);
  await told.waitFor();
  await page.goto(`${p.url}/`);
  await page.getByRole('textbox', {name: 'Token'}).waitFor();
  assert.equal(await told.isVisible(), false);
  await page.close();
  p.close();
});

// Each machine of a pair says which one leads, and what a lease costs before that happens.

import assert from 'node:assert/strict';
import {renameSync} from 'node:fs';
import {join} from 'node:path';
import {pathToFileURL} from 'node:url';
import {close, directory, fits, go, open, pass, Server, test, until} from './harness.js';

const role = async (s) => (await (await s.ask('v1/caller')).json()).role;
const badge = (page) => page.locator('header #role');
const shows = (page, text) => badge(page).getByText(text, {exact: true}).waitFor();

test('the pages of a pair say which machine can take over', async () => {
  const bucket = pathToFileURL(directory()).href;
  const machine = (name) => Server.start(['--cold', bucket, '--lease', '15s', '--name', name]);
  const one = await machine('logs-1');
  await until(async () => await role(one) === 'leads');
  await one.append('orders', 'first');
  const leader = await open(one, 'now');
  await leader.locator('.bucket').getByText('there is no follower, so failover is not possible').waitFor();
  await leader.getByText('Appends stop if the bucket is unreachable for longer than the lease of 15s.').waitFor();
  await leader.getByText('What to do, step by step').first().waitFor();
  await fits(leader, 'the leader');
  await close(leader);

  const two = await machine('logs-2');
  const follower = await open(two, 'now');
  await follower.getByText(/^logs-1 leads at .*; this machine follows, .* s behind, and can take over\.$/).waitFor();
  await fits(follower, 'the follower');
  await one.stop();
  await follower.getByText('This machine took over from logs-1').waitFor();
  await close(follower);
  await two.stop();
});

test('the header shows the role on every screen and to every token, and follows a failover', async () => {
  const bucket = pathToFileURL(directory()).href;
  const machine = (name) => Server.start(['--cold', bucket, '--lease', '15s', '--name', name]);
  const one = await machine('logs-1');
  await until(async () => await role(one) === 'leads');
  await one.append('orders', 'first');
  const leader = await open(one, '', {clock: true, expects: /ERR_|status of 503/});
  for (const screen of ['now', 'records', 'stream/orders', 'events', 'streams']) {
    await go(leader, screen);
    assert.equal(await badge(leader).textContent(), 'Leader', screen);
    assert.ok(await badge(leader).isVisible(), screen);
  }

  const two = await machine('logs-2'), token = two.newToken('reader', 'read:*');
  await two.knows(token);
  const followers = [await open(two, 'streams'), await open(two, 'streams', {token, width: 390})];
  for (const page of followers) assert.equal(await badge(page).textContent(), 'Follower');
  await fits(followers[1], 'a follower in a narrow window');
  await one.stop();
  for (const page of followers) await shows(page, 'Leader');

  await pass(leader, 2);
  assert.equal(await badge(leader).textContent(), 'Role unknown');
  await one.again();
  await pass(leader, 4); // time for one retry, which must already fetch the role
  assert.equal(await badge(leader).textContent(), 'Follower');
  for (const page of [leader, ...followers]) await close(page);
  await Promise.all([one.stop(), two.stop()]);
});

test('the header shows that the lease has expired, until it is renewed', async () => {
  const bucket = join(directory(), 'bucket');
  const server = await Server.start(['--cold', pathToFileURL(bucket).href, '--lease', '5s', '--name', 'logs-1']);
  const page = await open(server, 'streams', {width: 390, expects: /status of 503/});
  await shows(page, 'Leader');
  renameSync(bucket, `${bucket}.away`);
  await shows(page, 'Leader (lease expired)');
  await fits(page, 'an expired lease');
  renameSync(`${bucket}.away`, bucket);
  await shows(page, 'Leader');
  await close(page);
  await server.stop();
});

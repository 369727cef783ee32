// The pages of a sender and of its server say how far sending has come.

import assert from 'node:assert/strict';
import {cpSync} from 'node:fs';
import {join} from 'node:path';
import {close, directory, fits, open, Server, test} from './harness.js';

test('both ends of sending name gaps and parted histories', async () => {
  const centre = await Server.start();
  const send = (from) => {
    const r = from.aof('send', centre.url, '--once', '--name', '<b>till-7', '--token-file', join(centre.dir, 'first.token'));
    assert.equal(r.code, 0, r.err);
  };
  const till = await Server.start();
  await till.append('sales', 'a', 'b', 'c');
  assert.equal(till.aof('trim', 'sales', '--before', '3').code, 0);
  await till.stop();
  const copy = directory();
  cpSync(till.dir, copy, {recursive: true});
  await till.again();
  await till.append('sales', 'd');
  send(till);
  await till.append('sales', 'e', 'f');
  const first = await open(till, 'now', {width: 360});
  await first.getByText('2 records are not sent yet').waitFor();
  await first.getByText('The server lacks records 1 to 2 of sales').waitFor();
  await fits(first, 'the till');
  await close(first);

  const twin = await Server.start([], copy);
  await twin.append('sales', 'other');
  send(twin);
  const second = await open(twin, 'now');
  await second.getByText(/all records are sent\. It last responded/).waitFor();
  await second.getByText(/a different history of sales\. Records after 3 are stored in sales@\w+ there/).waitFor();
  await close(second);

  const there = await open(centre, 'now', {width: 360});
  await there.getByRole('rowheader', {name: '<b>till-7'}).waitFor();
  await there.getByText('sales lacks records 1 to 2 of <b>till-7').waitFor();
  await there.getByText(/has diverged after its record 3\. Its later records are stored in sales@/).waitFor();
  await fits(there, 'the centre');
  await close(there);
  await Promise.all([centre, till, twin].map((s) => s.stop()));
});

// Each machine of a pair says which one leads, and what a lease costs before that happens.

import {pathToFileURL} from 'node:url';
import {close, directory, fits, open, Server, test, until} from './harness.js';

test('the pages of a pair say which machine can take over', async () => {
  const bucket = pathToFileURL(directory()).href;
  const machine = (name) => Server.start(['--cold', bucket, '--lease', '15s', '--name', name]);
  const role = async (s) => (await (await s.ask('v1/caller')).json()).role;
  const one = await machine('logs-1');
  await until(async () => await role(one) === 'leads');
  await one.append('orders', 'first');
  const leader = await open(one, 'now');
  await leader.getByText('no machine follows, so nobody can take over').waitFor();
  await leader.getByText('Appends stop if the bucket is away for longer than the lease of 15s.').waitFor();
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

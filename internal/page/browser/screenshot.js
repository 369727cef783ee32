// Writes the README's picture of the web UI to the file named by the first argument: the leader of a real pair, with
// the logs of a made-up shop.

import assert from 'node:assert/strict';
import {cpSync, writeFileSync} from 'node:fs';
import {join} from 'node:path';
import {pathToFileURL} from 'node:url';
import bundle from 'playwright-core/lib/utilsBundle';
import {close, directory, end, open, Server, until} from './harness.js';

const [path] = process.argv.slice(2), minutes = 180;

// A seeded generator, so that every picture shows the same lines.
let seed = 58;
const random = (n) => Math.floor((seed = seed * 48271 % 2147483647) / 2147483647 * n);
const pick = (...all) => all[random(all.length)];
const order = () => `order=${48000 + random(2000)}`;

// Each stream's next line. Payments time out during an incident, and rarely otherwise.
const streams = {
  web: () => `INFO ${pick('GET /products', 'GET /cart', `GET /products/${random(900)}`, 'POST /checkout')} status=200 `
    + `duration=${4 + random(60)}ms bytes=${800 + random(9000)} trace=${(2 ** 28 + random(2 ** 30)).toString(16)}`,
  orders: () => `INFO order ${pick('created', 'paid', 'shipped')} ${order()} customer=${1000 + random(9000)} `
    + `items=${1 + random(5)} total=${10 + random(190)}.${10 + random(90)} currency=EUR`,
  payments: (incident) => random(incident ? 3 : 400)
    ? `INFO payment captured ${order()} method=${pick('card', 'sepa', 'wallet')} duration=${90 + random(300)}ms`
    : `ERROR payment failed ${order()} error="gateway timeout after 5s" attempt=${1 + random(3)}`,
  stock: () => random(6) ? `INFO items reserved ${order()} sku=A-${100 + random(900)} warehouse=${pick('east', 'west')}`
    : `WARN stock is low sku=A-${100 + random(900)} remaining=${1 + random(5)}`,
};

// Appends three hours of logs, a minute at a time, with one incident in the middle and one at the end.
async function load(server) {
  const start = Date.now() - minutes * 60_000;
  for (let minute = 0; minute < minutes; minute++) {
    const busy = 60 + minute / 3 + 25 * Math.sin(minute / 14), incident = minute > 70 && minute < 85 || minute > 174;
    await Promise.all(Object.entries(streams).map(([name, line]) => {
      const n = Math.round(busy * (name === 'web' ? 2 : 1)) + random(20);
      const time = (i) => new Date(start + (minute + (i + random(100) / 100) / n) * 60_000).toISOString();
      const body = Array.from({length: n}, (_, i) => `${time(i)} ${line(incident)}`).join('\n');
      return server.ask(`v1/streams/${name}/records?create=true&split=lines&event_time=true`, {method: 'POST', body});
    }));
  }
}

// Shrinks a PNG by replacing each rare colour, such as those at the edges of letters, with a similar, more common one.
function shrink(file) {
  const png = bundle.PNG.sync.read(file), pixels = new Uint32Array(new Uint8Array(png.data).buffer);
  const counts = new Map(), mapped = new Map(), palette = [];
  const similar = (a, b) => [0, 8, 16].every((bit) => Math.abs((a >> bit & 255) - (b >> bit & 255)) < 24);
  for (const colour of pixels) counts.set(colour, (counts.get(colour) ?? 0) + 1);
  for (const [colour, n] of [...counts].sort((a, b) => b[1] - a[1])) {
    const to = n < 1000 && palette.find((c) => similar(c, colour)) || colour;
    if (to === colour) palette.push(colour);
    mapped.set(colour, to);
  }
  png.data = Buffer.from(pixels.map((colour) => mapped.get(colour)).buffer);
  return bundle.PNG.sync.write(png, {colorType: 2, filterType: 0, deflateStrategy: 0});
}

try {
  const bucket = pathToFileURL(directory()).href;
  const machine = (name, dir) => Server.start(['--cold', bucket, '--lease', '15s', '--name', name], dir);
  const leader = await machine('logs-1'), status = async () => (await leader.ask('v1/store')).json();
  await until(async () => (await status()).pair.role === 'leads');
  const dir = directory(); // different tokens on the follower would fail a health check
  for (const name of ['tokens.toml', 'first.token']) cpSync(join(leader.dir, name), join(dir, name));
  await machine('logs-2', dir);
  await load(leader);
  await until(async () => (await status()).pair.followers);
  const page = await open(leader, 'records', {context: {viewport: {width: 1280, height: 800}, timezoneId: 'UTC'}});
  await page.locator('#state').getByText('All is well').waitFor();
  await page.locator('.sum').getByText(/^[\d,]+ lines, [\d,]+ errors$/).waitFor();
  const picture = shrink(await page.screenshot());
  await close(page);
  assert.ok(picture.length < 200_000, `${picture.length} bytes are too many for the README`);
  writeFileSync(path, picture);
} finally {
  await end();
}

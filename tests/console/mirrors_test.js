// The pages of mirrors. A cluster of its own follows a topic of the shared cluster.
import {writeFileSync} from 'node:fs';
import {join} from 'node:path';
import {assert, eventually, test} from './support/harness.js';

test('the pages of mirrors say when there is nothing', async (t) => {
  await t.open('mirrors');
  await t.page.getByText('No mirrors yet').waitFor();
  await t.check('mirrors-empty');
  await t.open('mirrors/nobody');
  await t.page.getByText('Not found').first().waitFor();
});

test('a mirror shows its partitions until their promotion', async (t) => {
  await t.cluster.run(['topic', 'create', 'mirrored', '-p', '2']);
  await t.cluster.run(['produce', 'mirrored', '-p', '1'], 'a\nb\nc\n');
  writeFileSync(join(t.cluster.directory, 'east.properties'), `bootstrap.servers=${t.cluster.brokers.get(1)?.address}\n`);
  const west = await t.run.cluster('west', {nodes: 1, args: ['--set', `mirror.sources_dir=${t.cluster.directory}`]});
  await west.run(['mirror', 'add', 'east', '--topics', 'mirrored', '--timeout', '1m']);
  await eventually('the first copy ends', async () => (await west.run(['mirror', 'ls'])).includes('following'));

  await t.open('mirrors', west);
  assert.deepEqual((await t.rows('Mirrors')).map((row) => [row[0], row[1], row[3], row[4]]), [['east', 'Following', '1', '0']]);
  await t.check('mirrors');
  await t.open('mirrors/east', west);
  assert.deepEqual((await t.rows('Partitions')).map((row) => row.slice(0, 5)),
    [['mirrored', '0', 'Following', '0', '0'], ['mirrored', '1', 'Following', '3', '0']]);
  await t.check('mirror');

  await west.run(['mirror', 'promote', 'east', '--force', '--yes', '--timeout', '1m']);
  await t.open('mirrors/east?sort=state', west);
  assert.deepEqual((await t.rows('Partitions')).map((row) => [row[2], row[6]]),
    [['Promoted', 'Copied up to offset 0'], ['Promoted', 'Copied up to offset 3']]);
});

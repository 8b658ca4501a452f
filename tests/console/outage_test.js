// Every page appears while a broker is down, and the cluster's pages say what is missing.
import {assert, eventually, test} from './support/harness.js';
import {populateEveryPage} from './support/pages.js';

test('every page appears while a broker is down', async (t) => {
  const pages = await populateEveryPage(t.cluster, 'outage');
  await t.cluster.run(['topic', 'create', 'outage-single', '--partitions', '3', '--replicas', '1']);
  t.cluster.stopBroker(3);
  await eventually('the cluster has noticed, and has elected new leaders', async () => {
    const {items} = await t.http('GET', '/api/v1/topics?internal=true&limit=1000');
    return (await t.http('GET', '/api/v1/brokers/3')).state === 'down' &&
      items.every((/** @type {any} */ topic) => topic.replication_factor === 1 || topic.health === 'under_replicated');
  });
  for (const path of pages) {
    await t.open(path);
    // A mirror would need a second cluster, so its page only has to get the brokers' answer.
    const expected = path.startsWith('mirrors/') ? ['Not foundThe mirror does not exist.'] : [];
    assert.deepEqual(await t.page.locator('.state.failed').allTextContents(), expected, `the page "${path}"`);
  }

  await t.open('');
  await t.page.getByRole('row', {name: /Broker away\s+broker 3/}).waitFor();
  await t.page.getByText('2 of 3', {exact: true}).waitFor();
  await t.check('overview-outage');
  await t.open('brokers');
  assert.deepEqual((await t.rows('Brokers')).map((row) => [row[1], row[7] === 'unknown']), [['Up', false], ['Up', false], ['Down', true]]);
  await t.page.getByText('Broker 3 is down, so its disks are unknown.').waitFor();
  await t.check('brokers-outage');
  await t.open('topics/outage-single/partitions?sort=health');
  assert.deepEqual((await t.rows('Partitions'))[0].slice(1, 8), ['No leader', 'none', '3 down', 'unknown', 'unknown', 'unknown', 'unknown']);
  await t.check('partitions-outage');
  await t.open('topics/outage/partitions/0');
  await t.page.getByText('The broker is down.').waitFor();
  await t.check('raft-outage');

  await t.cluster.startBroker(3);
  await t.page.getByText('3 of 3', {exact: true}).waitFor();
  await t.cluster.run(['topic', 'rm', 'outage-single', '--yes']);
});

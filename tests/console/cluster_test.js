// The overview, the brokers, and the topics with their partitions and configs.
import {statfsSync} from 'node:fs';

import {MARKUP, assert, eventually, test} from './support/harness.js';

/** @typedef {import('./support/harness.js').Test} Test */

/** @type {(t: Test, name: string) => Promise<void>} */
const press = (t, name) => t.page.getByRole('button', {name, exact: true}).press('Enter');

/**
 * Fills in the fields of the open dialog, and submits it by the keyboard.
 * @param {Test} t
 * @param {Record<string, string>} fields
 */
async function submit(t, fields) {
  const dialog = t.page.getByRole('dialog');
  for (const [label, value] of Object.entries(fields)) await dialog.getByLabel(label).fill(value);
  await dialog.locator('[type=submit]').press('Enter');
}

/** @type {(t: Test, text: string | RegExp) => Promise<void>} */
const refused = (t, text) => t.page.getByRole('dialog').getByRole('alert').filter({hasText: text}).waitFor();

/** @type {(t: Test, label: string, column: number, cells: string[]) => Promise<unknown>} */
const shows = (t, label, column, cells) => eventually(`${label} shows ${cells}`, async () => {
  assert.deepEqual((await t.rows(label)).map((row) => row[column]), cells);
  return true;
});

test('an empty cluster', async (t) => {
  const cluster = await t.emptyCluster();
  await t.open('', cluster);
  await t.page.getByText('The cluster is healthy.').waitFor();
  await t.check('overview-empty');
  await t.open('topics?search=nothing', cluster);
  await t.page.getByText('Nothing matches').waitFor();
  await t.check('topics-empty');
  await t.open(`topics/${encodeURIComponent(MARKUP)}/partitions`, cluster);
  await t.page.getByRole('alert').filter({hasText: MARKUP}).waitFor();
});

test('the overview shows past and present throughput', async (t) => {
  await t.cluster.run(['topic', 'create', 'flowing', '--partitions', '3']);
  await t.cluster.run(['produce', 'flowing'], 'a record\n'.repeat(6000));
  await t.open('');
  const past = t.page.getByRole('figure').filter({hasText: 'Past hour'}).locator('.legend strong');
  assert.ok(parseFloat(await past.innerText()) >= 100 || /K/.test(await past.innerText()), '6,000 records in the last minute');
  await eventually('the topic is among the busiest', async () => {
    await t.cluster.run(['produce', 'flowing'], 'a record\n'.repeat(100));
    return (await t.rows('Busiest topics')).some(([name]) => name === 'flowing');
  });
  await t.check('overview');
  await t.page.getByLabel('Time range').selectOption('Past 5 minutes');
  await t.page.getByRole('figure').filter({hasText: 'Past 5 minutes'}).waitFor();
  assert.match(t.page.url(), /\?minutes=5$/);
});

test('brokers show their state, partitions and configs', async (t) => {
  await t.cluster.run(['topic', 'create', 'placed', '--partitions', '2']);
  await t.cluster.run(['cluster', 'drain', '2']);
  await t.open('brokers');
  await shows(t, 'Brokers', 1, ['Up', 'Drained', 'Up']);
  await shows(t, 'Replicas', 2, ['Voter', 'Voter', 'Voter']);
  await t.check('brokers');
  await t.page.getByRole('table', {name: 'Brokers'}).getByRole('link', {name: 'Broker 2'}).press('Enter');
  await t.page.getByLabel('Search topics').fill('placed');
  await shows(t, 'Partitions', 2, ['Follower', 'Follower']);
  await t.check('broker');
  await t.cluster.run(['cluster', 'drain', '2', '--undo']);
  await t.page.getByRole('link', {name: 'Configs'}).press('Enter');
  await t.page.getByLabel('Search configs').fill('broker.id');
  await shows(t, 'Configs', 1, ['2']);
});

test('a topic is created, grown, trimmed and deleted', async (t) => {
  await t.open('topics');
  await press(t, 'Create topic');
  await submit(t, {Name: MARKUP});
  await refused(t, MARKUP);
  await submit(t, {Name: 'managed', Partitions: '2', Configs: 'retention.m=1'});
  await refused(t, 'did you mean "retention.ms"');
  await t.check('topic-create');
  await submit(t, {Configs: 'retention.ms = 86400000'});
  await shows(t, 'Partitions', 0, ['Partition 0', 'Partition 1']);
  for (const partition of ['0', '1']) await t.cluster.run(['produce', 'managed', '-p', partition], 'x\n'.repeat(10));
  await press(t, 'Add partitions');
  await submit(t, {Total: '3'});
  await shows(t, 'Partitions', 6, ['10', '10', '0']);
  await t.check('partitions');

  await press(t, 'Delete records of partition 1');
  await submit(t, {'First offset': '9223372036854775807'});
  await refused(t, 'offset 9223372036854775807 does not exist');
  await submit(t, {'First offset': '4'});
  await shows(t, 'Partitions', 4, ['0', '4', '0']);
  await press(t, 'Delete all records');
  await t.page.getByText('16 records in 2 partitions').waitFor();
  await t.cluster.run(['produce', 'managed', '-p', '0'], 'after the preview\n');
  await submit(t, {'to confirm': 'managed'});
  await shows(t, 'Partitions', 6, ['1', '0', '0']);

  await t.page.getByRole('link', {name: 'Partition 0'}).press('Enter');
  await shows(t, 'Replicas', 8, ['0', '0', '0']);
  await t.check('raft');
  assert.equal((await t.cluster.run(['topic', 'raft', 'managed', '0'])).match(/ follower +voter /g)?.length, 2);

  await t.open('topics?search=managed');
  await press(t, 'Delete managed');
  await t.cluster.run(['topic', 'rm', 'managed', '--yes']);
  await t.cluster.run(['topic', 'create', 'managed']);
  await submit(t, {'to confirm': 'managed'});
  await refused(t, 'created again');
  await t.open('topics/managed/partitions');
  await press(t, 'Delete topic');
  await submit(t, {'to confirm': 'managed'});
  await t.page.getByRole('heading', {name: 'Topics'}).waitFor();
  await t.page.getByLabel('Internal topics').selectOption('Show internal topics');
  await t.check('topics');
  assert.ok(!(await t.rows('Topics')).some(([name]) => name === 'managed'));
});

test('the topic of the schemas is internal, and its deletion is explained', async (t) => {
  await t.http('POST', '/subjects/listed-value/versions', {schema: '"string"'});
  await t.open('topics?search=_schemas');
  await t.page.getByText('Nothing matches').waitFor();
  await t.page.getByLabel('Internal topics').selectOption('Show internal topics');
  await press(t, 'Delete _schemas');
  await t.page.getByRole('dialog').getByText('This deletes the whole schema registry.').waitFor();
  await t.page.keyboard.press('Escape');
  for (const tab of ['', '/partitions']) {
    await t.open(`topics/_schemas${tab}`);
    await t.page.getByText('Cleanup policy: compact').waitFor();
  }
});

test('each page of a topic has its size, its retention and its deletion', async (t) => {
  await t.cluster.run(['topic', 'create', 'headed', '-C', 'retention.bytes=1073741824']);
  for (const tab of ['', '/partitions', '/groups', '/configs']) {
    await t.open(`topics/headed${tab}`);
    for (const text of [/^Size: \d/, 'Retention: 7 d or 1 GiB a partition', 'Delete topic']) await t.page.locator('.page-header').getByText(text).waitFor();
    await t.screenshot(`topic-header${tab.replace('/', '-')}`);
  }
  const box = await t.page.getByText('retention.ms', {exact: true}).boundingBox();
  assert.ok(box && box.y < 800, 'retention.ms is on the first screen');
});

test('the blocks that a file system reserves do not count as used', async (t) => {
  const {items: [{disks: [disk]}]} = await t.http('GET', '/api/v1/brokers');
  const {blocks, bfree, bavail, bsize} = statfsSync(t.cluster.directory);
  assert.ok(Math.abs(disk.total_bytes / ((blocks - bfree + bavail) * bsize) - 1) < 0.02);
});

test('a config is changed and reset', async (t) => {
  await t.cluster.run(['topic', 'create', 'configured']);
  await t.open('topics/configured/configs');
  await press(t, 'Change retention.ms');
  await submit(t, {Value: MARKUP});
  await refused(t, 'onerror');
  await submit(t, {Value: '3600000'});
  await eventually('the config is first', async () => (await t.rows('Configs'))[0].slice(1, 3).join() === '3600000 (1 h),This topic');
  assert.match(await t.cluster.run(['topic', 'show', 'configured']), /retention\.ms=3600000/);
  await t.check('configs');
  await press(t, 'Reset retention.ms');
  await t.page.getByText('will inherit 604800000 (7 d)').waitFor();
  await submit(t, {});
  await t.page.getByText('This topic', {exact: true}).waitFor({state: 'detached'});
});

test('a missing right is named in place', async (t) => {
  const cluster = await t.secureCluster();
  await cluster.run(['user', 'add', 'onlooker', '--password-file', '-'], 'a long password');
  await t.logIn('', cluster, {user: 'onlooker', password: 'a long password'});
  await t.page.getByText('To see the health of the cluster, you need Describe on the cluster.').waitFor();
  assert.equal(await t.page.locator('.state.failed').count(), 0);
});

test('operating: a broker shows its version, and is drained until that is ended', async (t) => {
  const {version} = JSON.parse(await t.cluster.run(['version', '-o', 'json']));
  await t.open('brokers');
  assert.deepEqual((await t.rows('Brokers')).map((row) => row[2].split(' ')[0]), [version, version, version]);
  const configs = () => t.cluster.run(['cluster', 'config', '--broker', '3']);
  await t.open('brokers/3');
  await press(t, 'Drain');
  await t.check('broker-drain');
  await submit(t, {});
  await t.page.getByText('Drained', {exact: true}).waitFor();
  assert.match(await configs(), /taffrail.retire +leaders/);
  await press(t, 'End drain');
  await t.page.getByText('Up', {exact: true}).waitFor();
  assert.doesNotMatch(await configs(), /taffrail.retire/);
});

test('operating: moves show their progress, and a drain cancels no decommission', async (t) => {
  const cluster = await t.run.cluster('moving', {nodes: 4});
  await cluster.run(['topic', 'create', 'slow', '--partitions', '1', '--replicas', '1']);
  await cluster.run(['produce', 'slow', '--codec', 'none'], `${'x'.repeat(100_000)}\n`.repeat(200));
  await cluster.run(['cluster', 'config', '-C', 'leader.replication.throttled.rate=1000']);
  await cluster.run(['topic', 'alter', 'slow', '--replicas', '2']);
  await t.open('brokers', cluster);
  await t.page.getByRole('row', {name: /slow-0 .* Running .* of 19/}).waitFor();
  await t.check('brokers-moving');
  const [{leader}] = JSON.parse(await cluster.run(['topic', 'show', 'slow', '-o', 'json']));
  await cluster.run(['cluster', 'config', '--broker', String(leader), '-C', 'taffrail.retire=replicas']);
  for (const method of ['PUT', 'DELETE']) await assert.rejects(t.http(method, `/api/v1/brokers/${leader}/drain`, undefined, cluster), /being decommissioned/);
  await cluster.stop();
});

test('operating: a quota is set, changed and removed', async (t) => {
  await t.open('');
  await t.page.getByRole('link', {name: 'Quotas'}).press('Enter');
  await press(t, 'Set quota');
  await t.page.getByRole('combobox', {name: 'Applies to'}).selectOption('User with a client id');
  await submit(t, {'User': MARKUP, 'Bytes produced': '2MiB', 'Request time': 'much'});
  await t.page.getByText('"much" is not a number').waitFor();
  await t.check('quota-dialog');
  await submit(t, {'Request time': '12.5'});
  const name = `default client-id, user ${MARKUP}`;
  await shows(t, 'Quotas', 0, [name]);
  await t.check('quotas');
  assert.deepEqual(JSON.parse(await t.cluster.run(['export', 'quotas', '-o', 'json'])).quotas,
    [{'client-id': {default: true}, 'user': MARKUP, 'limits': {producer_byte_rate: 2097152, request_percentage: 12.5}}]);
  await press(t, `Edit ${name}`);
  await submit(t, {'Bytes produced': ''});
  await shows(t, 'Quotas', 1, ['Request time 12.5%']);
  await press(t, `Edit ${name}`);
  await submit(t, {'Request time': ''});
  await t.page.getByText('No quotas yet').waitFor();
});

test('operating: drains and quotas need the caller\'s rights, and a console that is not read-only', async (t) => {
  const secure = await t.secureCluster();
  await secure.run(['user', 'add', 'watcher', '--password-file', '-'], 'secret');
  await secure.run(['acl', 'grant', 'watcher', '--cluster', '--operation', 'describe', '--operation', 'describe-configs']);
  await t.logIn('brokers/1', secure, {user: 'watcher', password: 'secret'});
  await press(t, 'Drain');
  await submit(t, {});
  await t.page.getByText('This needs Alter on the cluster').waitFor();
  await t.open('users/watcher', secure);
  await press(t, 'Set quota');
  await submit(t, {'Bytes consumed': '1GiB'});
  await t.page.getByText('This needs AlterConfigs on the cluster').waitFor();
  const readOnly = await t.run.cluster('operating', {nodes: 1, args: ['--console-read-only']});
  for (const [path, name] of [['brokers/1', 'Drain'], ['quotas', 'Set quota']]) {
    await t.open(path, readOnly);
    assert.ok(await t.page.getByRole('button', {name}).isDisabled());
  }
  await readOnly.stop();
});

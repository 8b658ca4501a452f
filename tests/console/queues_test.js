// The pages of queues. The records get their states from `taffrail queue take`.
import {MARKUP, assert, end, eventually, test} from './support/harness.js';

/** @typedef {import('./support/harness.js').Test} Test */

/** @type {(t: Test, text: string | RegExp) => Promise<void>} */
const sees = (t, text) => t.page.getByText(text).first().waitFor();
/** @type {(t: Test, name: string) => Promise<void>} */
const follow = (t, name) => t.page.getByRole('main').getByRole('link', {name, exact: true}).first().click();
/** @type {(t: Test, queue: string) => Promise<any>} */
const report = (t, queue) => t.http('GET', `/api/v1/queues/${encodeURIComponent(queue)}`);

/**
 * A topic of two partitions, with ten records in the first, and a queue that has finished none.
 * @param {Test} t
 * @param {string} topic
 * @param {string} queue
 * @param {string[]} flags
 */
async function backlog(t, topic, queue, flags) {
  await t.cluster.run(['topic', 'create', topic, '-p', '2']);
  await t.cluster.run(['queue', 'create', queue, '-t', topic, ...flags]);
  await t.cluster.run(['produce', topic, '-p', '0'], 'task\n'.repeat(10));
}

test('the pages of queues say when there is nothing, and leave consumer groups out', async (t) => {
  await t.open('queues', await t.emptyCluster());
  await sees(t, 'No queues to show');
  await t.check('queues-empty');
  await t.cluster.run(['topic', 'create', 'no-queue']);
  await t.cluster.run(['group', 'seek', 'no-queue', '-t', 'no-queue', '--to', 'start']);
  await t.open('queues?search=no-queue');
  await sees(t, 'Nothing matches');
  for (const page of ['queues/nobody', 'queues/no-queue']) {
    await t.open(page);
    await sees(t, 'Not found');
  }
});

test('a queue shows its records by state, why it stands still, its configs and its dead letters', async (t) => {
  const queue = `states ${MARKUP}`;
  await backlog(t, 'states-tasks', queue, ['--dead-letters', 'dlq.states', '--backoff', '10m']);
  await t.cluster.run(['queue', 'take', queue, '-n', '3']);
  await t.cluster.run(['queue', 'take', queue, '-n', '1', '--reject']);
  await t.cluster.run(['queue', 'take', queue, '-n', '2', '--release']);
  await eventually('the dead letter is committed', async () => (await report(t, queue)).lag === 6);
  await backlog(t, 'states-more', 'states unread', ['--no-dead-letters']);

  await t.open('queues?search=states');
  assert.deepEqual((await t.rows('Queues')).map((row) => [...row.slice(0, 8), row[9]]), [
    [queue, 'No members', '0', '6', '4', '0', '2', '0', 'No workers'],
    ['states unread', 'No members', '0', '10', '10', '0', '0', '0', 'No workers']]);
  await t.check('queues');
  await t.open('queues?search=states&sort=-lag');
  assert.deepEqual((await t.rows('Queues')).map((row) => row[0]), ['states unread', queue]);

  await follow(t, queue);
  await sees(t, 'The queue has unfinished records, but no members.');
  await t.check('queue');
  assert.deepEqual((await t.rows('Partitions')).map((row) => [...row.slice(1, 9), row[10].replace(/.* behind/, 'Behind')]), [
    ['0', '0', '4', '6', '4', '0', '2', '0', 'Behind'],
    ['1', '0', '0', '0', '0', '0', '0', '0', 'Caught up']]);

  await follow(t, 'Configs');
  await sees(t, 'taffrail.share.backoff.ms');
  await t.check('queue-configs');
  const configs = new Map((await t.rows('Configs')).map(([name, ...rest]) => [name, rest]));
  assert.deepEqual(configs.get('taffrail.share.backoff.ms'), ['600000 (10 min)', 'Queue']);
  assert.deepEqual(configs.get('share.delivery.count.limit'), ['5', 'Default']);

  await follow(t, 'dlq.states');
  await t.page.getByRole('heading', {level: 1, name: 'dlq.states'}).waitFor();
});

test('the list of groups leads to a queue, which shows its members', async (t) => {
  const queue = `worked ${MARKUP}`;
  await backlog(t, 'worked-tasks', queue, ['--no-dead-letters']);
  const worker = t.cluster.background(['queue', 'take', queue]);
  await eventually('the worker has finished all records', async () => (await report(t, queue)).lag === 0);
  await t.open('groups?search=worked');
  await follow(t, queue);
  await sees(t, 'a record that is given up is finished');
  await follow(t, 'Members');
  await sees(t, '0–1');
  await t.check('queue-members');
  assert.deepEqual((await t.rows('Members')).map((row) => row[3]), ['worked-tasks 0–1']);
  await end(worker);
});

test('a missing dead-letter topic is named, and is no link', async (t) => {
  await backlog(t, 'orphan-tasks', 'orphan', []);
  await t.cluster.run(['topic', 'rm', 'dlq.orphan', '--yes']);
  await t.open('queues/orphan');
  await sees(t, 'The dead-letter topic dlq.orphan does not exist');
  await t.check('queue-no-dead-letter-topic');
  assert.equal(await t.page.getByRole('link', {name: 'dlq.orphan'}).count(), 0);
  // Later tests wait for a healthy cluster.
  await t.cluster.run(['queue', 'alter', 'orphan', '--no-dead-letters']);
});

test('dead letters are redriven once, with the rights of the user', async (t) => {
  const cluster = await t.secureCluster();
  const login = {user: 'redriver', password: 'a long password'};
  const lag = async () => (await t.http('GET', '/api/v1/queues/failed', undefined, cluster)).lag;
  const submit = () => t.page.getByRole('button', {name: 'Redrive', exact: true}).click();
  const redrive = async (limit = '') => {
    await t.page.getByRole('button', {name: 'Redrive dead letters'}).click();
    await t.page.getByLabel('Number of letters').fill(limit);
    await submit();
  };
  await cluster.run(['queue', 'create', 'failed']);
  await cluster.run(['produce', 'failed', '-p', '0'], 'a\nb\nc\n');
  await cluster.run(['queue', 'take', 'failed', '-n', '3', '--reject']);
  await eventually('the letters are committed', async () => await lag() === 0);
  await cluster.run(['user', 'add', login.user, '--password-file', '-'], login.password);
  for (const resource of [['--group', 'failed'], ['--topic', 'failed'], ['--topic', 'dlq.failed']]) {
    await cluster.run(['acl', 'grant', login.user, ...resource, '--operation', 'read', '--operation', 'describe-configs']);
  }
  await t.logIn('queues/failed', cluster, login);
  await redrive();
  await sees(t, 'transactional id taffrail-redrive-failed');
  assert.equal(await lag(), 0);

  await t.logIn('queues/failed', cluster);
  await redrive('1');
  await sees(t, 'Sent back 1 dead letter.');
  await cluster.run(['queue', 'alter', 'failed', '-C', 'share.isolation.level=read_uncommitted']);
  await redrive();
  await sees(t, 'would deliver dead letters twice');
  await t.check('queue-redrive');
  await t.page.getByLabel('Allow duplicates').check();
  await submit();
  await sees(t, 'Sent back 2 dead letters.');
  assert.equal(JSON.parse(await cluster.run(['queue', 'redrive', 'failed', '--allow-duplicates', '-o', 'json'])).redriven, 0);
  assert.equal(await cluster.run(['consume', 'failed', '-e']), 'a\nb\nc\n'.repeat(2));
});

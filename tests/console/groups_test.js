// The pages of groups and transactions, with every action. Groups and transactions come from real clients.
import {MARKUP, assert, end, eventually, test} from './support/harness.js';

/** @typedef {import('./support/harness.js').Test} Test */

/** @type {(t: Test, name: string) => Promise<void>} */
const click = (t, name) => t.page.getByRole('button', {name, exact: true}).last().click();
/** @type {(t: Test, text: string | RegExp) => Promise<void>} */
const sees = (t, text) => t.page.getByText(text).first().waitFor();
/** @type {(t: Test, group: string) => Promise<number[]>} */
const committed = async (t, group) => JSON.parse(await t.cluster.run(['group', 'lag', group, '-o', 'json'])).map((/** @type {any} */ row) => row.committed);

/**
 * A topic of two partitions with ten records each, in which `group` is at offset 4.
 * @param {Test} t
 * @param {string} topic
 * @param {string} group
 */
async function lagging(t, topic, group) {
  await t.cluster.run(['topic', 'create', topic, '-p', '2']);
  for (const partition of ['0', '1']) await t.cluster.run(['produce', topic, '-p', partition], 'record\n'.repeat(10));
  await t.cluster.run(['group', 'seek', group, '-t', topic, '--to', '4']);
}

test('the pages of groups and transactions say when there is nothing', async (t) => {
  const empty = await t.emptyCluster();
  await t.open('groups', empty);
  await sees(t, 'No groups to show');
  await t.check('groups-empty');
  await t.open('transactions', empty);
  await click(t, 'Search all partitions');
  await sees(t, 'No transaction hangs');
  await t.check('transactions-empty');
  for (const page of ['groups/nobody', 'transactions/nobody']) {
    await t.open(page);
    await sees(t, /there is no .* nobody/);
  }
});

test('groups are listed with their lag, and a group shows its members and why it stands still', async (t) => {
  const [stopped, running] = [`lag ${MARKUP}`, `lag running ${MARKUP}`];
  await lagging(t, 'lag-orders', 'another');
  await t.cluster.run(['consume', 'lag-orders', '-g', stopped, '-n', '3']);
  const consumer = t.cluster.background(['consume', 'lag-orders', '-g', running]);
  await eventually('the consumer has committed', async () => (await committed(t, running)).join() === '10,10');
  await t.open('groups?search=lag');
  await t.page.getByRole('button', {name: 'Lag', exact: true}).click();
  await t.check('groups');
  const rows = await t.rows('Groups');
  assert.deepEqual(rows.map((row) => [row[0], row[1], row[3], row[5], row[7]]),
    [[stopped, 'Empty', '0', '17', 'No consumer'], [running, 'Stable', '1', '0', 'Caught up']]);
  assert.match(rows[0][6], /^[\d.]+ m?s$/);

  await t.page.getByRole('link', {name: stopped, exact: true}).press('Enter');
  await sees(t, 'The group has unread records, but no members.');
  await t.check('group');
  assert.match(await t.cluster.run(['group', 'show', stopped]), /lag: 17 records; the oldest unread record is \d+ \w+ old\nstands still in 2 partitions: .* no members/);
  const partitions = JSON.parse(await t.cluster.run(['group', 'show', stopped, '--partitions', '-o', 'json']));
  assert.deepEqual(partitions.map((/** @type {any} */ p) => [p.stall, typeof p.lag_seconds]), Array(2).fill(['no_owner', 'number']));
  const [member] = JSON.parse(await t.cluster.run(['group', 'show', running, '-o', 'json']));
  assert.deepEqual([member.partitions, member.lag, member.lag_seconds], ['lag-orders 0 1', 0, 0]);
  await t.open('topics/lag-orders/groups');
  assert.deepEqual((await t.rows('Groups')).map((row) => row[0]), ['another', stopped, running]);
  await t.check('topic-groups');

  await t.open(`groups/${encodeURIComponent(running)}`);
  await t.page.getByRole('link', {name: 'Members'}).click();
  await sees(t, '0–1');
  await t.check('group-members');
  assert.equal(await t.page.getByRole('button', {name: 'Reset offsets'}).getAttribute('title'), 'The group has members. Stop them first.');
  await end(consumer);
});

test('a group named .. has a page', async (t) => {
  await lagging(t, 'dotted', '..');
  await t.open('groups?search=..');
  await t.page.getByRole('link', {name: '..', exact: true}).click();
  await t.page.getByRole('link', {name: 'Unread records of dotted-1'}).waitFor();
});

test('a reset commits its preview, unless the group has moved', async (t) => {
  const group = `reset ${MARKUP}`;
  await lagging(t, 'reset-orders', group);
  await t.open(`groups/${encodeURIComponent(group)}`);
  const preview = async () => {
    await click(t, 'Preview');
    await t.page.getByRole('table', {name: 'New offsets'}).waitFor();
    return (await t.rows('New offsets')).map((row) => row.slice(1, 5).join(' | '));
  };
  const again = async (/** @type {string} */ to) => {
    await t.page.keyboard.press('Escape');
    await t.page.getByLabel('Reset to', {exact: true}).selectOption(to);
  };
  await t.page.getByRole('button', {name: 'Reset offsets'}).press('Enter');
  assert.deepEqual(await preview(), ['0 | 4 | 0 | reads 4 again', '1 | 4 | 0 | reads 4 again']);
  await again('time');
  await t.page.getByLabel('Time', {exact: true}).fill('2999-01-01T00:00');
  assert.equal((await preview())[0], '0 | 4 | 10 | skips 6');
  await again('offset');
  await t.page.getByLabel('Offset', {exact: true}).fill('9007199254740993');
  assert.equal((await preview())[0], '0 | 4 | 10not 9007199254740993 | skips 6');
  await t.check('group-reset-preview');
  await again('shift');
  await t.page.getByLabel('Shift', {exact: true}).fill('-1');
  await t.page.getByLabel('Topic', {exact: true}).selectOption('reset-orders');
  await t.page.getByRole('textbox', {name: 'Partitions', exact: true}).fill('one');
  await click(t, 'Preview');
  await sees(t, 'is neither a partition nor a range');
  await t.check('group-reset');
  await t.page.getByRole('textbox', {name: 'Partitions', exact: true}).fill('1');
  assert.deepEqual(await preview(), ['1 | 4 | 3 | reads 1 again']);

  await t.cluster.run(['group', 'seek', group, '--to', '6']);
  await click(t, 'Reset offsets');
  await sees(t, 'has moved from 4 to 6');
  await again('end');
  await preview();
  await t.cluster.run(['produce', 'reset-orders', '-p', '1'], 'later\n');
  await click(t, 'Reset offsets');
  await sees(t, 'were reset');
  assert.deepEqual(await committed(t, group), [6, 10]);
});

test('the offsets of a topic, and a group, are deleted after a confirmation', async (t) => {
  const group = `deleted ${MARKUP}`;
  for (const topic of ['forgotten', 'remembered']) await lagging(t, topic, group);
  await t.open(`groups/${encodeURIComponent(group)}?tab=topics`);
  await t.check('group-topics');
  await click(t, 'Delete offsets of forgotten');
  await click(t, 'Delete offsets');
  await eventually('one topic is left', async () => (await t.rows('Topics')).map((row) => row[0]).join() === 'remembered');
  await click(t, 'Delete group');
  await sees(t, '2 partitions of 1 topic');
  await click(t, 'Delete group');
  await t.page.getByRole('heading', {name: 'Groups'}).waitFor();
  assert.ok(!(await t.cluster.run(['group', 'ls', '--names'])).includes(group));
});

test('offsets that are unknown cannot be deleted', async (t) => {
  await lagging(t, 'unknown-offsets', 'unknown');
  const group = await t.http('GET', '/api/v1/groups/unknown');
  group.offsets_digest = group.topics[0].offsets_digest = null;
  await t.page.route('**/api/v1/groups/unknown', (route) => route.fulfill({json: group}));
  await t.open('groups/unknown?tab=topics');
  assert.equal(await t.page.getByRole('button', {name: 'Delete offsets of'}).getAttribute('title'), 'The offsets of the group are unknown.');
});

/**
 * Leaves a transaction open in partition 0.
 * @param {import('./support/cluster.js').Cluster} cluster
 * @param {string} topic
 * @param {string} id
 */
async function leaveOpen(cluster, topic, id) {
  const producer = cluster.background(['produce', topic, '-p', '0', '--txn', id, '--txn-timeout', '10m']);
  producer.stdin.write('uncommitted\n');
  await eventually('the record is written', () => cluster.run(['consume', topic, '-e']).then((text) => text.includes('uncommitted')));
  producer.kill('SIGKILL');
}

test('a transaction shows the groups that it holds back, and is aborted', async (t) => {
  const [id, group] = [`payments ${MARKUP}`, `held ${MARKUP}`];
  await lagging(t, 'held-payments', 'held behind');
  await t.cluster.run(['group', 'seek', group, '-t', 'held-payments', '--to', 'end']);
  await leaveOpen(t.cluster, 'held-payments', id);
  await t.open('transactions?open=true');
  await t.check('transactions');
  await t.page.getByRole('link', {name: id}).click();
  await sees(t, 'Waits in 1 partition');
  await t.check('transaction');
  assert.deepEqual((await t.rows('Groups held back')).map((row) => row[0]), [group, 'held behind']);
  assert.deepEqual(await t.rows('Partitions'), [['held-payments', '0', '10', '10', '11']]);
  await click(t, 'Abort transaction');
  await click(t, 'Abort transaction');
  await sees(t, 'not open');
  assert.ok(!(await t.cluster.run(['txn', 'ls', '--open', '--names'])).includes(id));
});

test('an open transaction is named where it hides records, and keeps its case', async (t) => {
  await t.cluster.run(['topic', 'create', 'hidden', '-p', '2']);
  await leaveOpen(t.cluster, 'hidden', 'ledger-1');
  await t.cluster.run(['produce', 'hidden', '-p', '0'], 'later\n'.repeat(3));
  await t.open('topics/hidden');
  await sees(t, 'Offsets 0 to 3 of partition 0 wait for transaction ledger-1.');
  await sees(t, 'No records before the open transaction');
  await t.check('records-hidden');
  await t.page.getByLabel('Uncommitted').selectOption('Shown');
  await sees(t, '4 records');
  assert.deepEqual((await t.rows('Records')).map((row) => row[5]), ['later', 'later', 'later', 'uncommitted']);
  await t.open('topics/hidden?partition=1');
  await sees(t, 'No records here');
  await eventually('health reports it', async () => JSON.stringify(await t.http('GET', '/api/v1/cluster/health')).includes('ledger-1'));
  await t.open('');
  await sees(t, /ledger-1 \(producer/);
  await t.screenshot('overview-transaction');
  await t.cluster.run(['produce', 'hidden', '--txn', 'ledger-1'], 'This aborts the open transaction.\n');
});

test('a long lag is told apart from a short one', async (t) => {
  for (const name of ['aged-long', 'aged-short']) await lagging(t, name, name);
  const page = await t.http('GET', '/api/v1/groups?search=aged-');
  for (const [i, age] of [3_600_000, 740].entries()) Object.assign(page.items[i], {lag_ms: age, stalls: []});
  await t.page.route(/\/api\/v1\/groups/, (route) => route.fulfill({json: page}));
  await t.open('groups');
  await t.page.locator('.badge.warn', {hasText: '1 h behind'}).waitFor();
  await t.page.locator('.badge.neutral', {hasText: '740 ms behind'}).waitFor();
  await t.screenshot('groups-behind');
});

// No command can make a transaction hang, so groups_sim.cc tests the two routes.
test('a hanging transaction is found and aborted', async (t) => {
  const hanging = {topic: 'torn', partition: 0, producer_id: 7, first_offset: 3};
  /** @type {unknown} */
  let aborted;
  await t.page.route(/\/hanging-transactions$/, (route) => route.fulfill({json: {items: aborted ? [] : [{...hanging, producer_epoch: 0}]}}));
  await t.page.route(/\/hanging-transactions\/abort$/, (route) => {
    aborted = route.request().postDataJSON();
    return route.fulfill({json: {}});
  });
  await t.open('transactions');
  await click(t, 'Search all partitions');
  await t.page.getByRole('table', {name: 'Hanging transactions'}).waitFor();
  await t.check('transactions-hanging');
  await click(t, 'Abort in torn-0');
  await click(t, 'Abort transaction');
  await sees(t, 'No transaction hangs');
  assert.deepEqual(aborted, hanging);
});

test('a group appears while a broker is down, and names the partition without a leader', async (t) => {
  await t.cluster.run(['topic', 'create', 'down-single', '-p', '3', '-r', '1']);
  await t.cluster.run(['group', 'seek', 'down', '-t', 'down-single', '--to', 'start']);
  t.cluster.stopBroker(3);
  await t.open('groups/down');
  await sees(t, 'No leader: 1 partition stands still.');
  await t.check('group-broker-down');
  await t.open('groups?search=down');
  await sees(t, 'The lag is incomplete.');
  await t.open('transactions');
  assert.equal(await t.page.locator('.state.failed').count(), 0);
});

// Goal: the records page shows, finds, downloads and sends records without changing a byte.
// Method: records are written over HTTP, and what the page sends is read back in base64.
import {readFileSync} from 'node:fs';

import {MARKUP, assert, eventually, test} from './support/harness.js';

/** @typedef {import('./support/harness.js').Test} Test */

const BIG = '12345678901234567890';
const SCHEMA = JSON.stringify({type: 'record', name: 'User', fields: [{name: 'name', type: 'string'}, {name: 'age', type: ['null', 'int']}]});

/** @param {string | number[]} data */
const binary = (data) => ({type: 'BINARY', data: (typeof data === 'string' ? Buffer.from(data) : Buffer.from(data)).toString('base64')});

/**
 * Their timestamps rise by a second from 2026-01-01, unless they have their own.
 * @param {Test} t
 * @param {string} topic
 * @param {object[]} records
 */
async function produce(t, topic, records) {
  const {data: [{cluster_id: id}]} = await t.http('GET', '/v3/clusters');
  const data = records.map((record, i) => JSON.stringify({timestamp: new Date(Date.UTC(2026, 0, 1, 0, 0, i)).toJSON(), ...record})).join('\n');
  const response = await t.page.request.post(`${t.cluster.url}/v3/clusters/${id}/topics/${topic}/records`, {data: Buffer.from(data), headers: {'Content-Type': 'application/json'}});
  assert.equal((await response.text()).match(/"error_code":200/g)?.length, records.length, await response.text());
}

/** @type {(t: Test, topic: string, partitions?: number) => Promise<unknown>} */
const create = (t, topic, partitions = 1) => t.cluster.run(['topic', 'create', topic, '--partitions', String(partitions), '-C', 'retention.ms=-1']);

/** @type {(t: Test, name: string) => Promise<void>} */
const click = (t, name) => t.page.getByRole('button', {name, exact: true}).click();

/**
 * Waits until the table has these keys.
 * @param {Test} t
 * @param {string[]} keys
 */
async function expectKeys(t, keys) {
  await eventually(`the keys are ${keys}`, async () => {
    assert.deepEqual((await t.rows('Records')).filter((row) => row.length > 1).map((row) => row[4]), keys);
    return true;
  });
}

/** @type {(from: number, to: number) => string[]} */
const keysFrom = (from, to) => Array.from({length: Math.abs(to - from) + 1}, (_, i) => `order-${from + Math.sign(to - from) * i}`);

/**
 * @param {Test} t
 * @param {string} name
 */
async function downloaded(t, name) {
  const [download] = await Promise.all([t.page.waitForEvent('download'), click(t, name)]);
  return readFileSync(await download.path(), 'utf8');
}

test('records are paged, placed and searched', async (t) => {
  await create(t, 'records-orders', 3);
  await t.open('topics/records-orders');
  await t.page.getByText('This topic has no records').waitFor();
  await t.check('records-empty');
  await produce(t, 'records-orders', keysFrom(0, 59).map((key, i) => ({partition_id: i % 3, key: binary(key),
    value: binary(JSON.stringify({id: i, customer: ['Ada', 'Grace', 'Edsger', 'Barbara'][i % 4], total: i * 2.5, paid: i % 2 === 0, items: [{sku: `A-${i}`, count: 1}]}))})));
  await click(t, 'Refresh');
  await expectKeys(t, keysFrom(59, 10));
  await t.screenshot('records');
  await click(t, 'Load older records');
  await expectKeys(t, keysFrom(59, 0));
  await t.page.getByLabel('Order').selectOption('time');
  await t.page.getByLabel('Local time').fill('2026-01-01T00:00:57');
  await t.page.keyboard.press('Enter');
  await expectKeys(t, keysFrom(57, 59));
  await t.page.getByLabel('Partition', {exact: true}).selectOption('1');
  await t.page.getByLabel('Order').selectOption('offset');
  await t.page.getByLabel('Offset', {exact: true}).fill('18');
  await t.page.keyboard.press('Enter');
  await expectKeys(t, ['order-55', 'order-58']);
  await t.page.getByLabel('Order').selectOption('oldest');
  await t.page.getByLabel('Search for text').fill('GRACE');
  await t.page.getByLabel('SQL condition').fill('value->>\'total\' > 80');
  await t.page.keyboard.press('Enter');
  await expectKeys(t, ['order-37', 'order-49']);
  await t.page.reload();
  await t.page.getByText('2 matches, 20 records examined. The search is complete.').waitFor();
  await t.check('records-search');
  await t.page.getByLabel('SQL condition').fill('\'😀\' = vlaue');
  await t.page.keyboard.press('Enter');
  assert.equal(await t.page.locator('.mistake mark').textContent(), 'vlaue');
  await t.page.goBack();
  await expectKeys(t, ['order-37', 'order-49']);

  const slow = '(WITH RECURSIVE n(i) AS (SELECT offset UNION ALL SELECT i + 1 FROM n WHERE i < 100000) SELECT min(i) FROM n) < 0';
  await t.page.goto(`${t.cluster.url}/console/topics/records-orders?where=${encodeURIComponent(slow)}`);
  await t.page.getByText(/^Searching: 0 matches/).waitFor();
  await click(t, 'Cancel');
  await t.page.getByText('Cancelled: 0 matches').waitFor();
  await t.page.getByRole('button', {name: 'Continue the search'}).waitFor();
});

test('odd records stay text and exact, on the page and in downloads', async (t) => {
  await create(t, 'records-odd');
  await produce(t, 'records-odd', [
    {key: binary('=1+1'), value: binary(`{"id":${BIG},"id":1.50}`), headers: [{name: MARKUP, value: binary(MARKUP).data}, {name: 'none'}]},
    {key: binary(BIG), value: binary(MARKUP)}, {key: binary('gone')}, {key: binary('empty'), value: binary('')},
    {key: binary('broken'), value: binary([0, 0, 0, 3, 231, 255])}, {key: binary('huge'), value: binary(`${'x'.repeat(300_000)}END`)},
    {key: binary('avro'), value: {type: 'AVRO', schema: SCHEMA, data: {name: 'Ada', age: 36}}}]);
  await t.open('topics/records-odd?start=oldest');
  assert.deepEqual((await t.rows('Records')).map((row) => row[5].slice(0, 60)),
    [`{"id":${BIG},"id":1.50}`, MARKUP, 'Tombstone', 'empty', 'Not decoded00 00 00 03 e7 ff', 'x'.repeat(60), 'Avro{"name":"Ada","age":36}']);
  for (const offset of [0, 4, 6]) await t.page.getByRole('button', {name: `Offset ${offset} of partition 0`}).press('Enter');
  assert.deepEqual(await t.rows('Headers'), [[MARKUP, MARKUP], ['none', 'null']]);
  await t.page.getByText('so it is shown as bytes: Schema 999 not found').waitFor();
  await t.page.getByRole('link', {name: 'records-odd-value, version 1'}).waitFor();
  await t.page.getByRole('button', {name: 'Show the value in hex'}).last().click();
  await t.page.getByText('06 41 64 61 02 48').waitFor();
  await t.check('records-detail');

  const lines = (await downloaded(t, 'Download the records shown as JSON lines')).split('\n');
  assert.ok(lines[0].includes(`"value":{"format":"json","data":{"id":${BIG},"id":1.50}}`), lines[0]);
  assert.equal(JSON.parse(lines[5]).value.data.length, 300_003);
  const csv = (await downloaded(t, 'Download the records shown as CSV')).split('\r\n').map((line) => line.split(',').slice(3).join());
  assert.deepEqual([csv[1].slice(0, 6), csv[2].slice(0, 22), ...csv.slice(3, 6)], ['\'=1+1,', `'${BIG},`, 'gone,,{}', 'empty,"",{}', 'broken,\\x00000003e7ff,{}']);

  await t.open('topics/records-odd?partition=0&offset=5&open=0-5');
  await click(t, 'Show all');
  await t.page.getByRole('group', {name: 'Value'}).getByText('xEND').waitFor();
  assert.equal((await downloaded(t, 'Download the bytes of the value')).length, 300_003);
  await t.page.getByLabel('Decode as').selectOption('base64');
  await expectKeys(t, ['Bytes68 75 67 65', 'Bytes61 76 72 6f']);
});

test('a record is sent, and an edit changes no other byte', async (t) => {
  await create(t, 'records-sent', 2);
  const headers = [{name: 'a\nb', value: binary('1\r\n2').data}, {name: 'a\nb'}, {name: 'c', value: '/w=='}];
  await produce(t, 'records-sent', [
    {key: binary([255, 0]), value: binary('\ufeffone\r\ntwo'), headers}, {key: binary('a\rb\n'), value: binary(`{"id": ${BIG},  "n": 1.50}`)},
    {value: {type: 'AVRO', schema: SCHEMA, data: {name: 'Ada', age: 36}}}].map((record) => ({partition_id: 0, ...record})));
  const dialog = t.page.getByRole('dialog');
  const box = dialog.getByLabel('Value', {exact: true});
  /** @type {(query: string) => Promise<any>} */
  const read = async (query) => {
    const {records: [{key, value, headers: its}]} = await t.http('GET', `/api/v1/topics/records-sent/records?limit=1&${query}`);
    return {key, value, headers: its};
  };
  const submit = async () => {
    await click(t, 'Send');
    await dialog.waitFor({state: 'detached'});
  };
  /** @type {(offset: number, from: string, to: string) => Promise<unknown>} Returns the copy. */
  const edit = async (offset, from, to) => {
    await t.open(`topics/records-sent?partition=0&offset=${offset}&open=0-${offset}`);
    await click(t, 'Edit and send again');
    await box.fill((await box.inputValue()).replace(from, to));
    if (offset === 0) await t.check('records-edit');
    await submit();
    return read('partition=0&order=newest&format=base64');
  };
  /** @type {(offset: number, value: string) => Promise<unknown>} */
  const expected = async (offset, value) => ({...await read(`partition=0&from=${offset}&format=base64`), value: {format: 'base64', data: binary(value).data}});
  assert.deepEqual(await edit(0, 'two', '2'), await expected(0, '\ufeffone\r\n2'));
  assert.deepEqual(await edit(1, '"n"', '"m"'), await expected(1, `{"id": ${BIG},  "m": 1.50}`));
  await edit(2, 'Ada', 'Eve');
  assert.deepEqual((await read('partition=0&order=newest')).value.data, {name: 'Eve', age: 36});

  await t.open('topics/records-sent?partition=1');
  await click(t, 'Send a record');
  await dialog.getByLabel('Type of the value').selectOption('schema');
  await box.fill('{"name": 7}');
  await click(t, 'Send');
  await dialog.getByText('The record was not written.').waitFor();
  await box.fill('{"name": "Bob", "age": null}');
  await dialog.getByLabel('Type of the key').selectOption('hex');
  await dialog.getByLabel('Key', {exact: true}).fill('6b 31');
  await click(t, 'Add a header');
  await t.page.keyboard.type('via');
  await dialog.getByLabel('Header value').fill('console');
  await dialog.getByLabel('Partition').fill('1');
  await submit();
  await expectKeys(t, ['k1']);
  const {value, headers: its} = await read('partition=1');
  assert.deepEqual([value.format, value.data, its], ['avro', {name: 'Bob', age: null}, [{name: 'via', value: {format: 'text', data: 'console'}}]]);
});

test('a copy with another key is placed by that key, unless a partition is chosen', async (t) => {
  await create(t, 'records-rekeyed', 3);
  await produce(t, 'records-rekeyed', [{partition_id: 2, key: binary('old'), value: binary('v')}]);
  await t.open('topics/records-rekeyed?open=2-0');
  await click(t, 'Edit and send again');
  const [key, partition] = ['Key', 'Partition'].map((label) => t.page.getByRole('dialog').getByLabel(label, {exact: true}));
  for (const [text, expected] of [['new', ''], ['old', '2']]) {
    await key.fill(text);
    assert.equal(await partition.inputValue(), expected);
  }
  await partition.fill('1');
  await key.fill('new');
  await click(t, 'Send');
  await t.page.getByText('written to partition 1 at offset 0').waitFor();
});

test('the live view pauses, resumes, and keeps few records', async (t) => {
  await create(t, 'records-live');
  const write = (/** @type {string[]} */ keys) => produce(t, 'records-live', keys.map((key) => ({key: binary(key), value: binary('1')})));
  await write(keysFrom(0, 0));
  await t.open('topics/records-live');
  await click(t, 'Live');
  await t.page.getByText('New records appear at the top.').waitFor();
  await write(keysFrom(1, 2));
  await expectKeys(t, keysFrom(2, 0));
  await t.check('records-live');
  await click(t, 'Pause');
  await write(keysFrom(3, 299));
  await expectKeys(t, keysFrom(2, 0));
  await click(t, 'Resume');
  await expectKeys(t, keysFrom(299, 100));
  await click(t, 'Stop');
  await expectKeys(t, keysFrom(299, 250));
});

test('the page shows what it can while a broker is down', async (t) => {
  await t.cluster.run(['topic', 'create', 'records-down', '--partitions', '3', '--replicas', '1', '-C', 'retention.ms=-1']);
  await produce(t, 'records-down', keysFrom(0, 2).map((key, i) => ({partition_id: i, key: binary(key)})));
  /** @type {{partition: number, leader: number}[]} */
  const partitions = await t.http('GET', '/topics/records-down/partitions');
  t.cluster.stopBroker(3);
  await t.open('topics/records-down');
  await t.page.getByText('The records of 1 partition are missing.').waitFor();
  await expectKeys(t, partitions.filter(({leader}) => leader !== 3).map(({partition}) => `order-${partition}`).reverse());
  await t.check('records-broker-down');
});

test('a topic that is too wide for a cursor is read in ranges', async (t) => {
  await t.page.route('**/topics/records-wide/partitions', (route) => route.fulfill({json: Array(2500).fill({})}));
  /** @type {string[]} */
  const asked = [];
  await t.page.route('**/api/v1/topics/records-wide/records?*', (route) => {
    const query = new URL(route.request().url()).searchParams;
    asked.push(`${query.get('partition')}+${query.get('partition_count')}`);
    return route.fulfill({contentType: 'text/event-stream', body: 'event: done\ndata: {"more":false}\nid: c1\n\n'});
  });
  await t.open('topics/records-wide');
  await t.page.getByLabel('Partition', {exact: true}).selectOption('2000 to 2499');
  await eventually('two ranges are read', () => asked.join() === '0+1000,2000+500');
  await t.open('topics/records-missing');
  await t.page.getByText('topic records-missing does not exist').waitFor();
});

test('a row shows all fields of a typical event', async (t) => {
  const id = '6f1c2a9e-3b7d-4e58-9a10-c2d4e6f80b13';
  const event = {event_id: id, type: 'order.paid', at: '2026-01-01T00:00:00Z', customer: 'Ada Lovelace', total: 12.5, currency: 'EUR'};
  await create(t, 'records-events');
  await produce(t, 'records-events', Array(8).fill({key: binary(id), value: binary(JSON.stringify(event))}));
  await t.open('topics/records-events');
  await t.check('records-events');
  assert.ok(await t.page.locator('.record-value .truncate').first().evaluate((cell) => cell.scrollWidth <= cell.clientWidth && cell.scrollHeight <= cell.clientHeight));
});

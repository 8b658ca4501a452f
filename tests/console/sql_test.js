// Goal: the SQL page runs a query only on request, shows its rows exactly, and shows a mistake at its place.
import {readFileSync} from 'node:fs';

import {MARKUP, assert, test} from './support/harness.js';

/**
 * @param {import('./support/harness.js').Test} t
 * @param {string} sql
 */
async function run(t, sql) {
  await t.page.getByLabel('Query', {exact: true}).fill(sql);
  await t.page.keyboard.press('Control+Enter');
}

test('a query runs on request, and its rows are shown and downloaded exactly', async (t) => {
  await t.cluster.run(['topic', 'create', 'sql-orders', '--partitions', '1']);
  await t.cluster.run(['produce', 'sql-orders'], Array.from({length: 120}, (_, i) => `{"id":${i},"status":"paid","account":12345678901234567890,"total":1.50}\n`).join(''));
  let requests = 0;
  t.page.on('request', (request) => request.url().endsWith('/api/v1/sql') && requests++);
  await t.open('topics/sql-orders');
  await t.page.getByRole('link', {name: 'Query'}).click();
  await t.page.getByText('No query has run yet').waitFor();
  await t.check('sql-empty');
  assert.equal(requests, 0);
  await run(t, 'SELECT offset, value->>\'status\' AS status, value\nFROM "sql-orders"');
  await t.page.getByText('1–100 of 120').waitFor();
  await t.page.getByRole('button', {name: 'Next page'}).click();
  await t.check('sql');
  await t.page.getByRole('button', {name: '{"id":100,'}).press('Enter');
  await t.page.getByRole('dialog').getByText('"account": 12345678901234567890').waitFor();
  await t.page.keyboard.press('Escape');

  await run(t, `SELECT 9007199254740993 AS n, -1 AS n, '=1' AS "=f", NULL AS z, '${MARKUP.replace('\'', '\'\'')}' AS "<b>"`);
  await t.page.getByText('1 row,').waitFor();
  assert.deepEqual(await t.rows('Result'), [['9007199254740993', '-1', '=1', 'NULL', MARKUP]]);
  const files = [];
  for (const kind of ['CSV', 'JSON lines']) {
    const [download] = await Promise.all([t.page.waitForEvent('download'), t.page.getByRole('button', {name: `Download the rows as ${kind}`}).click()]);
    files.push(readFileSync(await download.path(), 'utf8'));
  }
  assert.deepEqual(files, [`\ufeffn,n,'=f,z,<b>\r\n'9007199254740993,-1,'=1,,"${MARKUP.replace('"', '""')}"\r\n`,
    `{"n":9007199254740993,"n:2":-1,"=f":"=1","z":null,"<b>":${JSON.stringify(MARKUP)}}\n`]);

  await t.page.getByLabel('Query', {exact: true}).fill('');
  await t.page.getByLabel('Search topics').fill('sql-ord');
  await t.page.getByRole('button', {name: 'sql-orders'}).click();
  const examples = await t.page.locator('.sql-list:not(.sql-topics) button').all();
  assert.ok(examples.length > 0);
  for (const example of examples) {
    await example.click();
    await t.page.getByRole('button', {name: 'Run'}).click();
    await t.settled();
    assert.match(await t.page.locator('.sql-result').innerText(), /^\d+ rows?, 1\d\d records/);
  }
});

test('a mistake is shown at its place, and a query can be cancelled', async (t) => {
  await t.open('sql');
  await run(t, 'SELECT \'😀\',\n  nothing_such');
  await t.page.getByText('Line 2, column 3:').waitFor();
  assert.equal(await t.page.locator('textarea').evaluate((/** @type {HTMLTextAreaElement} */ box) => box.value.slice(box.selectionStart, box.selectionEnd)), 'nothing_such');
  await t.check('sql-mistake');
  const endless = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)';
  // A caller may run two queries at once, so the third runs only if the others have ended.
  for (let i = 0; i < 2; i++) {
    await Promise.all([t.page.waitForResponse('**/api/v1/sql'), run(t, `${endless} SELECT count(*) FROM n`)]);
    await t.page.getByRole('button', {name: 'Cancel'}).click();
    await t.page.getByText('Cancelled: 0 rows').waitFor();
  }
  await run(t, `${endless} SELECT i FROM n`);
  await t.page.getByText('The result has more than these 10,000 rows.').waitFor();
});

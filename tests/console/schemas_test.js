// Goal: the pages of schemas show every version exactly, and register, configure and delete what the user
// chose. Method: the pages are driven, and the registry's own routes report the result.
import {readFileSync} from 'node:fs';

import {MARKUP, assert, test} from './support/harness.js';

/** @typedef {import('./support/harness.js').Test} Test */

const SUBJECT = `schemas ${MARKUP}-value`;
const ENCODED = encodeURIComponent(SUBJECT);
const ID = `{"name": "id", "type": "long", "default": 9007199254740993, "doc": ${JSON.stringify(MARKUP)}}`;

/** @param {...string} fields */
const record = (...fields) => `{"type": "record", "name": "Order", "fields": [${fields}]}`;
/** @type {(t: Test, name: string) => Promise<void>} */
const click = (t, name) => t.page.getByRole('button', {name, exact: true}).last().click();
/** @type {(t: Test, subject: string, body: object) => Promise<unknown>} */
const register = (t, subject, body) => t.http('POST', `/subjects/${encodeURIComponent(subject)}/versions`, body);

/** @type {(t: Test, action: string, typed?: string) => Promise<void>} */
async function confirmDeletion(t, action, typed) {
  await click(t, action);
  if (typed) await t.page.getByLabel('to confirm').fill(typed);
  await click(t, 'Delete');
}

test('a registry without schemas says so', async (t) => {
  const empty = await t.emptyCluster();
  await t.open('schemas', empty);
  await t.page.getByText('No schemas yet').waitFor();
  await t.check('schemas-empty');
  await t.open('schemas/missing', empty);
  await t.page.getByText('Not found', {exact: true}).waitFor();
});

test('versions are checked, registered, compared and downloaded', async (t) => {
  const {page} = t;
  const text = page.getByRole('dialog').getByLabel('Schema', {exact: true});
  await t.open('schemas');
  await click(t, 'Register schema');
  await page.keyboard.insertText(SUBJECT);
  await text.fill('{"type": "recor"}');
  await click(t, 'Check compatibility');
  await page.getByText('The schema cannot be registered.').waitFor();
  await text.fill(record(ID));
  await click(t, 'Register');
  await page.getByRole('heading', {name: 'Version 1'}).waitFor();
  assert.match(await page.getByRole('group', {name: 'Schema'}).innerText(), /9007199254740993.*<img|<img.*9007199254740993/s);

  await click(t, 'Register version');
  assert.match(await text.inputValue(), /9007199254740993/);
  await text.fill(record(ID, '{"name": "total", "type": "double"}'));
  await click(t, 'Register');
  await page.getByRole('listitem').filter({hasText: 'total'}).first().waitFor();
  await t.check('schema-incompatible');
  assert.deepEqual(await t.http('GET', `/subjects/${ENCODED}/versions`), [1]);
  await page.keyboard.press('Escape');

  await click(t, 'Change compatibility');
  await page.getByLabel('Level').selectOption('FORWARD');
  await click(t, 'Save');
  await page.locator('.tiles').getByText('FORWARD', {exact: true}).waitFor();
  await click(t, 'Register version');
  await text.fill(record(ID, '{"name": "total", "type": "double"}'));
  await click(t, 'Register');
  await page.getByRole('heading', {name: 'Version 2'}).waitFor();
  const [download] = await Promise.all([page.waitForEvent('download'), click(t, 'Download')]);
  assert.match(readFileSync(await download.path(), 'utf8'), /9007199254740993.*"total"/s);

  await page.getByRole('link', {name: 'Compare with version 1'}).click();
  await page.getByText('1 added').waitFor();
  assert.deepEqual((await t.rows('Differences')).filter((row) => row[2]).map((row) => row.slice(2)), [['+', '{"name": "total", "type": "double"}']]);
  await t.check('subject-differences');
  await page.getByLabel('From', {exact: true}).selectOption('2');
  await page.getByText('The schemas are the same').waitFor();
  assert.match(page.url(), /from=2&to=2/);

  await click(t, 'Change compatibility');
  await page.getByLabel('Level').selectOption('');
  await click(t, 'Save');
  await page.getByText('Compatibility (default)').waitFor();
});

test('references lead both ways, and the list is searched', async (t) => {
  const {page} = t;
  await register(t, 'schemas-money', {schemaType: 'PROTOBUF', schema: 'syntax = "proto3"; message Money { int64 cents = 1; }'});
  await register(t, 'schemas-clicks-value', {schemaType: 'JSON', schema: '{"type": "object"}'});
  await t.open('schemas');
  await click(t, 'Register schema');
  await page.getByLabel('Subject', {exact: true}).fill('schemas-invoices-value');
  await page.getByLabel('Format').selectOption('PROTOBUF');
  await page.getByLabel('Schema', {exact: true}).fill('syntax = "proto3"; import "money.proto"; message Invoice { string id = 1; Money total = 2; }');
  await click(t, 'Add a reference');
  await click(t, 'Remove the reference');
  await click(t, 'Add a reference');
  for (const [word, key] of [['money.proto', 'Tab'], ['schemas-money', 'Tab'], ['1', 'Enter']]) {
    await page.keyboard.insertText(word);
    await page.keyboard.press(key);
  }
  await page.getByRole('table', {name: 'References'}).waitFor();
  await t.check('subject');
  await page.getByRole('link', {name: 'schemas-money'}).click();
  await page.getByRole('table', {name: 'Referenced by'}).getByRole('link', {name: 'schemas-invoices-value'}).waitFor();
  await confirmDeletion(t, 'Delete version');
  await page.getByText('references exist').waitFor();

  await t.open('schemas?search=schemas');
  await t.check('schemas');
  await page.getByLabel('Search subjects').fill('SCHEMAS-MONEY');
  await page.getByText('1–1 of 1').waitFor();
  assert.deepEqual((await t.rows('Subjects'))[0].slice(0, 5), ['schemas-money', 'Protobuf', 'BACKWARD (default)', '1', '1']);
  await click(t, 'Change the default compatibility');
  await page.getByLabel('Level').selectOption('FULL');
  await click(t, 'Save');
  await page.getByRole('cell', {name: 'FULL (default)'}).waitFor();
  await t.http('DELETE', '/config');
});

test('a deletion takes only the versions that were shown', async (t) => {
  const {page} = t;
  const subject = `gone ${MARKUP}`;
  const address = `schemas/${encodeURIComponent(subject)}`;
  await register(t, subject, {schema: '"int"'});
  await t.open(address);
  await register(t, subject, {schema: '"long"'});
  await confirmDeletion(t, 'Delete subject', subject);
  await page.getByText('The subject has changed').waitFor();

  await t.open(`${address}?version=1`);
  await confirmDeletion(t, 'Delete version');
  await page.getByText('and 1 deleted').waitFor();
  await page.getByRole('link', {name: 'Version 1', exact: true}).click();
  await confirmDeletion(t, 'Delete version permanently', subject);
  await page.getByRole('heading', {name: 'Version 2'}).waitFor();
  assert.equal((await t.rows('Versions')).length, 1);
  await confirmDeletion(t, 'Delete subject', subject);
  await page.getByLabel('Deleted subjects').selectOption('true');
  await page.getByRole('link', {name: subject}).click();
  await confirmDeletion(t, 'Delete permanently', subject);
  await page.getByRole('heading', {name: 'Schemas'}).waitFor();
  assert.ok(!(await t.http('GET', '/subjects?deleted=true')).includes(subject));
});

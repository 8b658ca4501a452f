// Goal: an administrator manages users and rights in the console, sees each rule before it changes, and is
// warned before a lockout. Method: the pages are driven on a secure cluster, and commands report the result.
import {MARKUP, assert, test} from './support/harness.js';

/** @typedef {import('./support/harness.js').Test} Test */

/** @type {(t: Test, name: string) => Promise<void>} */
const click = (t, name) => t.page.getByRole('button', {name, exact: true}).last().click();
/** @type {(t: Test, label: string) => import('playwright-core').Locator} */
const control = (t, label) => t.page.getByLabel(label, {exact: true}).last();

/**
 * Moves through a form by keyboard. An empty text passes a button.
 * @type {(t: Test, ...texts: string[]) => Promise<void>}
 */
async function typeAndSubmit({page}, ...texts) {
  for (const [i, text] of texts.entries()) {
    if (text) await page.keyboard.insertText(text);
    await page.keyboard.press(i + 1 < texts.length ? 'Tab' : 'Enter');
  }
}

test('a cluster without logins and rules says how to switch them on', async (t) => {
  const empty = await t.emptyCluster();
  for (const name of ['users', 'rights']) {
    await t.open(name, empty);
    await t.page.getByText('is reached without logins, and does not use access rules').waitFor();
    await t.page.getByText('security.acls', {exact: true}).waitFor();
    await t.check(`${name}-empty`);
  }
  assert.ok(await t.page.getByRole('button', {name: 'Grant'}).isDisabled());
});

test('a user is created, gets rights and a new password, and is deleted', async (t) => {
  const {page} = t;
  const secure = await t.secureCluster();
  const name = `billing ${MARKUP}`;
  /** @type {Promise<string>[]} */
  const traffic = [];
  page.on('response', (response) => traffic.push(response.text().catch(() => '').then((text) => response.url() + text)));
  /** @param {string} password */
  const statusWith = async (password) =>
    (await page.request.get(`${secure.url}/subjects`, {headers: {Authorization: `Basic ${btoa(`${name}:${password}`)}`}})).status();

  await t.logIn('users', secure);
  await click(t, 'Create user');
  await typeAndSubmit(t, name, 'first-secret', '', 'mistyped');
  await page.getByText('The two passwords differ.').waitFor();
  await control(t, 'The same again').fill('first-secret');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', {name}).waitFor();
  assert.equal(await statusWith('first-secret'), 200);

  await click(t, 'Grant');
  await control(t, 'Topics').fill('orders, invoices.*');
  await control(t, 'Group').fill(MARKUP);
  await t.check('grant');
  await click(t, 'Preview');
  await page.getByRole('heading', {name: 'Add 3 rules?'}).waitFor();
  const previewed = await t.rows('Rules to add');
  assert.deepEqual(previewed.map((row) => row.slice(2, 5).join(' ')), ['Read Topic orders', 'Read Topic invoices.prefix', `Read Group ${MARKUP}`]);
  await t.check('grant-preview');
  await click(t, 'Add');
  await page.getByText('3 rules added.').waitFor();
  assert.deepEqual((await t.rows('Rules')).map((row) => row.slice(0, 6)), previewed);

  await secure.run(['kafka-configs', '--alter', '--user', name, '--add-config', 'producer_byte_rate=1048576']);
  await page.reload();
  await page.getByText('Produce 1 MiB/s').waitFor();
  await t.check('user');
  await page.getByRole('link', {name: 'Users'}).first().click();
  await page.getByRole('cell', {name: 'Produce 1 MiB/s'}).waitFor();
  await t.check('users');
  await page.getByRole('button', {name: `Change password of ${name}`}).click();
  await click(t, 'Generate');
  const generated = await control(t, 'Password').inputValue();
  await t.check('user-password');
  await click(t, 'Change');
  await page.getByText('is changed.').waitFor();
  assert.equal(await statusWith(generated), 200);

  await page.getByRole('button', {name: `Delete ${name}`}).click();
  await page.getByLabel('to confirm').fill(name);
  await click(t, 'Delete');
  await page.getByText('would get the 3 access rules').waitFor();
  await click(t, 'Close');
  await page.getByRole('link', {name}).click();
  await click(t, 'Revoke all');
  await click(t, 'Remove');
  await page.getByText('No rule applies').waitFor();
  assert.ok(!(await secure.run(['user', 'ls'])).includes('billing <img'));
  for (const text of await Promise.all(traffic)) assert.ok(!text.includes('first-secret') && !text.includes(generated), text);
});

test('rules are filtered, explained and revoked', async (t) => {
  const {page} = t;
  const secure = await t.secureCluster();
  await secure.run(['acl', 'grant', 'shipping', '--streams-app', 'routes', '--consumer-of', 'parcels*']);
  await t.logIn('rights', secure);
  await click(t, 'Grant');
  await control(t, 'User').fill('shipping');
  await control(t, 'Role').selectOption('operations');
  await control(t, 'Name').fill('parcels-eu');
  await control(t, 'Read').check();
  await control(t, 'Permission').selectOption('Deny');
  await click(t, 'Preview');
  await click(t, 'Add');
  await page.getByText('1 rule added.').waitFor();
  await t.check('rights');
  await control(t, 'Rules for the user').fill('shipping');
  await control(t, 'With the name').fill('parcels-eu');
  await page.keyboard.press('Enter');
  await page.getByText('1–2 of 2').waitFor();

  await page.getByRole('link', {name: 'Check a right'}).click();
  await control(t, 'Operation').waitFor();
  await control(t, 'User').fill('shipping');
  await control(t, 'Name').fill('parcels-eu');
  await page.keyboard.press('Enter');
  await page.getByText('User:shipping lacks Read on Topic parcels-eu').waitFor();
  assert.equal((await t.rows('Deciding rule'))[0][1], 'Deny');
  await t.check('rights-why');
  await click(t, 'Revoke the rule');
  await click(t, 'Remove');
  await page.getByText('User:shipping has Read').waitFor();
  await control(t, 'Operation').selectOption('Write');
  await click(t, 'Check');
  await click(t, 'Grant the right');
  await click(t, 'Add');
  await page.getByText('User:shipping has Write').waitFor();

  await t.open('rights?user=shipping', secure);
  await click(t, 'Revoke');
  await control(t, 'Role').selectOption('producer');
  await control(t, 'Topics').fill('parcels-eu');
  await click(t, 'Preview');
  await click(t, 'Remove');
  await page.getByText('1 rule removed.').waitFor();
  await assert.rejects(secure.run(['acl', 'why', 'shipping', 'write', 'parcels-eu']), /exited with 5/);
});

test('the caller is warned before it locks itself out', async (t) => {
  const {page} = t;
  const secure = await t.secureCluster();
  await secure.run(['user', 'add', 'manager', '--password-file', '-'], 'old');
  await secure.run(['acl', 'grant', 'manager', '--cluster', '--operation', 'alter', '--operation', 'describe-configs']);
  await t.logIn('users/manager', secure, {user: 'manager', password: 'old'});
  await click(t, 'Delete');
  await page.getByText('This locks you out.').waitFor();
  await click(t, 'Cancel');
  await click(t, 'Change password');
  await typeAndSubmit(t, 'new', '', 'new');
  await page.getByText('Log in with the new password.').waitFor();

  await t.logIn('users/manager', secure, {user: 'manager', password: 'new'});
  await click(t, 'Revoke Allow User:manager Alter on Cluster kafka-cluster');
  await page.getByText('This change can lock you out.').waitFor();
  await t.check('rights-lockout');
  await click(t, 'Remove');
  await secure.run(['acl', 'why', 'manager', 'alter', '--cluster']);
  await page.getByLabel('although I may lose access').check();
  await click(t, 'Remove');
  await page.getByText('1 rule removed.').waitFor();
  await page.getByText(/Describe on the cluster|CLUSTER_AUTHORIZATION_FAILED/).first().waitFor();
});

test('the pages appear while a broker is down', async (t) => {
  await t.open('users');
  t.cluster.stopBroker(3);
  for (const [name, text] of [['users', 'No users yet'], ['rights', 'No rules yet'], ['schemas', 'Default compatibility']]) {
    await t.open(name);
    await t.page.getByText(text).waitFor();
    assert.equal(await t.page.locator('.state.failed').count(), 0, name);
  }
});

// Goal: a cluster with logins shows nothing without one, the browser keeps no password, and a read-only
// gateway refuses changes that the page's buttons do not offer. Method: Chromium against
// `taffrail up --secure`, and against further gateways.
import {assert, end, test} from './support/harness.js';

/**
 * Sends a request from the page as its scripts do, and returns the status.
 * @param {import('./support/harness.js').Test} t
 * @param {[method: string, path: string, body?: unknown]} request
 */
function statusInPage(t, ...request) {
  return t.page.evaluate(`import('/console/static/lib/api.js').then(({send}) => send(...${JSON.stringify(request)})).then(() => 200, (error) => error.status)`);
}

test('a login leads to the page that was asked for, and a logout ends it in every tab', async (t) => {
  const secure = await t.secureCluster();
  assert.match(secure.output, /log in as admin, with the password in \S+client.properties/);
  await t.open('nothing?a=1', secure);
  await t.page.keyboard.type('admin');
  await t.page.keyboard.press('Tab');
  await t.page.keyboard.type('wrong\n');
  await t.page.getByRole('alert').waitFor();
  await t.check('login');
  await t.page.getByLabel('Password').fill(secure.admin.password);
  await t.page.keyboard.press('Enter');
  await t.page.getByRole('heading', {name: 'No such page'}).waitFor();
  assert.equal(t.page.url(), `${secure.url}/console/nothing?a=1`);
  assert.equal(await statusInPage(t, 'GET', '/subjects'), 200);

  const kept = await t.page.evaluate(() => ({...localStorage, ...sessionStorage}));
  assert.deepEqual(Object.keys(kept).sort(), ['taffrail.session', 'taffrail.user']);
  assert.ok(!JSON.stringify(kept).includes(secure.admin.password));
  assert.deepEqual(await t.page.context().cookies(), []);

  const tab = await t.page.context().newPage();
  await tab.goto(t.page.url());
  await tab.getByRole('button', {name: 'Log out'}).click();
  for (const page of [tab, t.page]) await page.getByRole('heading', {name: 'Log in'}).waitFor();
  const reused = await t.page.request.get(`${secure.url}/subjects`, {headers: {Authorization: `Session ${kept['taffrail.session']}`}});
  assert.equal(reused.status(), 401);
});

test('a session that has ended leads back to the form, with the reason', async (t) => {
  const secure = await t.secureCluster();
  await t.logIn('nothing', secure);
  assert.equal(await statusInPage(t, 'DELETE', '/api/v1/session'), 200);
  assert.equal(await statusInPage(t, 'GET', '/subjects'), 401);
  await t.page.getByText('The session has ended.').waitFor();
  assert.equal(await t.page.evaluate(() => localStorage.length), 0);
});

test('a gateway that takes tokens asks for one, and passes it to the brokers', async (t) => {
  const gateway = await (await t.secureCluster()).gateway(['--mechanism', 'SCRAM-SHA-256', '--mechanism', 'OAUTHBEARER']);
  await t.open('nothing', gateway);
  await t.page.getByRole('button', {name: 'Use a token'}).click();
  const sent = t.page.waitForRequest('**/api/v1/session');
  await t.page.keyboard.type('a.b.c\n');
  assert.equal((await sent).headers().authorization, 'Bearer a.b.c');
  await t.page.getByRole('alert').waitFor();
  await end(gateway.child);
});

test('a read-only console changes nothing, and programs still can', async (t) => {
  const cluster = await t.run.cluster('read-only', {nodes: 1, args: ['--console-read-only']});
  await cluster.run(['topic', 'create', 'kept']);
  await t.open('topics', cluster);
  await t.page.getByText('Read-only', {exact: true}).waitFor();
  assert.ok(await t.page.getByRole('button', {name: 'Create topic'}).isDisabled());
  await t.check('read-only');
  const schema = {schema: '"int"'};
  assert.equal(await statusInPage(t, 'POST', '/subjects/a/versions', schema), 403);
  assert.equal(await statusInPage(t, 'POST', '/topics/kept', {records: [{value: 1}]}), 403);
  assert.equal(await t.page.evaluate(() => fetch('/subjects/a', {method: 'DELETE'}).then((response) => response.status)), 403);
  assert.equal(await cluster.run(['consume', 'kept', '--until-end']), '');
  await t.http('POST', '/subjects/a/versions', schema, cluster);
  assert.equal(await statusInPage(t, 'POST', '/compatibility/subjects/a/versions', schema), 200);
  await cluster.stop();
});

// Goal: a user logs in at a real provider of OpenID Connect, has the rights of the token's groups for as
// long as the provider renews it, and logs out of both. Method: Chromium, npm's oidc-provider and a node.
import {assert, end, eventually, test} from './support/harness.js';
import {AUDIENCE, startWithProvider} from './support/provider.js';

/** @typedef {import('./support/harness.js').Test} Test */

/** @type {Awaited<ReturnType<typeof startWithProvider>> | undefined} */
let shared;

/** @param {Test} t */
async function setUp(t) {
  if (!shared) {
    shared = await startWithProvider(t.run);
    for (const topic of ['sales-eu', 'sales-pay', 'other']) await shared.cluster.run(['topic', 'create', topic]);
    await shared.cluster.run(['acl', 'grant', 'Group:sales', '--consumer-of', 'sales-*']);
    await shared.cluster.run(['acl', 'grant', 'Group:interns', '--deny', '--operation', 'all', '--topic', 'sales-pay']);
  }
  Object.assign(shared.provider, {groups: {ann: ['sales']}, tokenSeconds: 600, events: []});
  return shared;
}

/** @param {Test} t */
async function signOn(t, account = 'ann') {
  await t.page.getByRole('button', {name: 'Log in with single sign-on'}).click();
  await t.page.getByLabel('Account').fill(account);
  await t.page.keyboard.press('Enter');
}

/** @type {(t: Test) => Promise<string>} */
const topicsInPage = (t) => t.page.evaluate(`import('/console/static/lib/api.js').then(({get}) => get('/topics')).then((names) => names.sort().join())`);

test('a login leads to the wanted page with the rights of its groups, and a logout reaches the provider', async (t) => {
  const {provider, cluster} = await setUp(t);
  provider.groups.ann.push(...Array.from({length: 400}, (_, i) => `${i}`.padStart(38, 'g')));
  await t.open('topics?search=sales', cluster);
  await t.check('sign-on');
  await signOn(t);
  await t.page.getByRole('link', {name: 'sales-pay'}).waitFor();
  assert.equal(t.page.url(), `${cluster.url}/console/topics?search=sales`);
  assert.equal(await topicsInPage(t), 'sales-eu,sales-pay');
  const kept = await t.page.evaluate(() => ({...localStorage, ...sessionStorage}));
  assert.deepEqual(Object.keys(kept).sort(), ['taffrail.session', 'taffrail.user']);
  assert.equal(kept['taffrail.user'], 'ann@example.org');

  await t.page.getByRole('button', {name: 'Log out'}).click();
  await t.page.getByRole('button', {name: 'Sign out'}).click();
  await signOn(t, 'stranger');
  await t.page.getByText('the provider reports "access_denied"').waitFor();
  assert.deepEqual(provider.events, ['authorization_code', 'revocation']);
});

test('a session and its live records outlast their token, and follow a change of groups', async (t) => {
  const {provider, cluster} = await setUp(t);
  provider.tokenSeconds = 8;
  await t.open('topics/sales-eu', cluster);
  await signOn(t);
  const isLive = (/** @type {import('playwright-core').Response} */ response) => response.url().includes('follow=true');
  await Promise.all([t.page.waitForResponse(isLive), t.page.getByRole('button', {name: 'Live'}).click()]);
  Object.assign(provider, {groups: {ann: ['sales', 'interns']}, tokenSeconds: 600});
  await t.page.waitForResponse(isLive, {timeout: 60_000});
  await cluster.run(['produce', 'sales-eu'], 'after the first token\n');
  await t.page.getByText('after the first token').waitFor();
  await eventually('the new group counts', async () => await topicsInPage(t) === 'sales-eu');
});

test('a login with a wrong state, nonce, challenge or resource fails', async (t) => {
  const {cluster} = await setUp(t);
  for (const [name, value, reason] of [['state', 'x', 'the state belongs'], ['nonce', 'x', 'the nonce belongs'],
    ['code_challenge', 'x'.repeat(43), 'no longer accepts'], ['resource', 'urn:other', 'cannot be used']]) {
    await t.page.context().clearCookies();
    await t.open('', cluster);
    await t.page.route('**/api/v1/sso', async (route) => {
      const begun = await (await route.fetch()).json();
      const url = new URL(begun.url);
      url.searchParams.set(name, value);
      await route.fulfill({json: {...begun, url}});
    }, {times: 1});
    await signOn(t);
    await t.page.getByText(reason).waitFor();
  }
  await t.open('signed-in?code=a&state=b', cluster);
  await t.page.getByText('not begun in this tab').waitFor();
  assert.equal(await t.page.evaluate(() => localStorage.length), 0);
});

test('a gateway by itself finishes the login that another has begun', async (t) => {
  const {provider, cluster, secretFile} = await setUp(t);
  const other = await cluster.gateway(['--mechanism', 'OAUTHBEARER', '--sso-issuer', provider.issuer, '--sso-client-id', 'console',
    '--sso-client-secret-file', secretFile, '--sso-trusted', `${cluster.directory}/ca.pem`, '--sso-parameter', `resource=${AUDIENCE}`]);
  await t.open('topics', cluster);
  // It acts as a load balancer that ends TLS.
  await t.page.route(/\/api\/v1\/(?!sso$)/, async (route) => {
    const headers = {...await route.request().allHeaders(), host: new URL(cluster.url).host};
    await route.fulfill({response: await route.fetch({url: route.request().url().replace(cluster.url, other.url), headers})});
  });
  await signOn(t);
  await t.page.getByRole('link', {name: 'sales-pay'}).waitFor();
  await t.page.unrouteAll({behavior: 'ignoreErrors'});
  await end(other.child);
});

test('the console and the command line explain and grant the rights of groups', async (t) => {
  const {cluster} = await setUp(t);
  await assert.rejects(cluster.run(['acl', 'why', 'ann', 'read', 'sales-pay']), /rules of Group:interns, Group:sales were not considered/);
  assert.match(await cluster.run(['acl', 'why', 'ann', 'read', 'sales-pay', '--member-of', 'sales']), /Allow Group:sales Read/);
  await t.open('rights?tab=why&user=ann&operation=Read&resource_name=sales-pay&member_of=sales;interns', cluster);
  await t.page.getByRole('button', {name: 'Use a password'}).click();
  await t.page.getByLabel('User').fill('admin');
  await t.page.getByLabel('Password').fill(cluster.admin.password);
  await t.page.keyboard.press('Enter');
  await t.page.getByText('taffrail acl revoke Group:interns').waitFor();
  await t.check('rights-of-groups');
  const preview = async (/** @type {typeof cluster} */ of) =>
    JSON.stringify(await t.http('POST', '/api/v1/rules/preview', {action: 'grant', user: 'Group:ops', producer_of: ['other']}, of));
  assert.match(await preview(cluster), /"principal":"Group:ops"/);
  assert.doesNotMatch(await preview(cluster), /warning|note:/);
  assert.match(await preview(await t.secureCluster()), /oauth.groups_claim is not set/);
});

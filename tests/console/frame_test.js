// Goal: the frame leads to every view by mouse, keyboard and URL, in both themes, and other sites can
// only link to it. Method: Chromium against `taffrail up`, and a second server that plays another site.
import {once} from 'node:events';
import {createServer} from 'node:http';

import {MARKUP, assert, test} from './support/harness.js';

test('the printed address and the root lead to the console, and the sidebar to every part', async (t) => {
  assert.ok(t.cluster.output.includes(`${t.cluster.url}/console/ `), t.cluster.output);
  assert.deepEqual(await t.http('GET', '/'), {});
  await t.page.goto(t.cluster.url);
  await t.settled();
  assert.equal(t.page.url(), `${t.cluster.url}/console/`);
  await t.page.evaluate('window.isSameDocument = true');
  const sidebar = t.page.getByRole('navigation', {name: 'Main'});
  for (const name of await sidebar.getByRole('link').allInnerTexts()) {
    await sidebar.getByRole('link', {name}).click();
    await t.page.getByRole('heading', {level: 1, name}).waitFor();
    assert.equal(await sidebar.locator('[aria-current=page]').innerText(), name);
    assert.equal(await t.page.title(), `${name} · Taffrail`);
  }
  await t.page.goBack();
  await t.page.getByRole('heading', {level: 1, name: 'Users'}).waitFor();
  assert.ok(await t.page.evaluate('window.isSameDocument'));
});

test('a page says that it is loading until its script has arrived', async (t) => {
  const script = new Promise((arrived) => t.page.route('**/views/topics.js', arrived));
  await t.page.goto(`${t.cluster.url}/console/topics`, {waitUntil: 'commit'});
  const route = await script;
  await t.page.getByRole('main').getByText('Loading…').waitFor();
  await route.fallback();
  await t.page.getByRole('heading', {level: 1, name: 'Topics'}).waitFor();
});

test('the keyboard reaches the content and the theme, which follows the system until it is chosen', async (t) => {
  await t.open('groups/%ff');
  await t.page.getByRole('heading', {name: 'No such page'}).waitFor();
  for (const key of ['Tab', 'Enter', 'Tab']) await t.page.keyboard.press(key);
  assert.equal(await t.page.locator(':focus').innerText(), 'Go to the overview');
  const shows = (/** @type {string} */ theme) => t.page.locator(`html[data-theme=${theme}]`).waitFor();
  await shows('light');
  await t.page.emulateMedia({colorScheme: 'dark'});
  await shows('dark');
  await t.check('no-such-page');
  for (const key of ['Shift+Tab', 'ArrowRight']) await t.page.keyboard.press(key);
  await shows('light');
  await t.page.reload();
  assert.ok(await t.page.getByRole('radio', {name: 'Light'}).isChecked());
  await shows('light');
});

test('every name survives the URL of a page and of the API', async (t) => {
  const names = ['..', '.', '$..', MARKUP];
  // No request can spell "..", except in the console's way.
  await t.open('nothing');
  await t.page.evaluate(`(async () => {
    const [{send}, {path}] = await Promise.all([import('/console/static/lib/api.js'), import('/console/static/lib/urls.js')]);
    for (const name of ${JSON.stringify(names)}) await send('POST', path\`/subjects/\${name}/versions\`, {schema: '"int"'});
  })()`);
  const subjects = await t.http('GET', '/subjects');
  for (const name of names) {
    assert.ok(subjects.includes(name), name);
    await t.page.evaluate(`(async (name) => {
      const [{navigate}, {href}] = await Promise.all([import('/console/static/lib/router.js'), import('/console/static/lib/urls.js')]);
      await navigate(href\`schemas/\${name}\`);
    })(${JSON.stringify(name)})`);
    await t.settled();
    assert.equal(await t.page.locator('h1').textContent(), name);
  }
});

test('the policy stops a script that takes data for markup', async (t) => {
  await t.open('nothing');
  await assert.rejects(t.page.evaluate((markup) => (document.body.innerHTML = markup), MARKUP), /TrustedHTML/);
  await t.settled();
  assert.match(t.problems.splice(0).join(), /TrustedHTML/, 'the harness notices a violation');
});

test('another site can link to a page, and can neither call the API nor frame the console', async (t) => {
  const {url} = t.cluster;
  await t.cluster.run(['topic', 'create', 'frame-kept']);
  const site = createServer((_, response) => response.setHeader('Content-Type', 'text/html').end(
    `<a href="${url}/console/nothing">page</a> <a href="${url}/subjects">api</a> <iframe src="${url}/console/"></iframe>`));
  await once(site.listen(0, '127.0.0.1'), 'listening');
  const other = `http://other.test:${/** @type {import('node:net').AddressInfo} */ (site.address()).port}/`;
  try {
    await t.page.goto(other);
    assert.equal(await t.page.frames()[1].locator('script[src*=console]').count(), 0);
    const posted = t.page.waitForResponse(`${url}/topics/frame-kept`).then((response) => response.status());
    await t.page.evaluate((address) => fetch(address, {method: 'POST', mode: 'no-cors'}).then(() => {}, () => {}), `${url}/topics/frame-kept`);
    assert.equal(await posted, 403);
    await t.page.getByText('api').click();
    await t.page.getByText('Pages of other sites may not call the gateway').waitFor();
    await t.page.goto(other);
    t.problems.length = 0; // The other site's page has logged the refusals.
    await t.page.getByText('page').click();
    await t.page.getByRole('heading', {name: 'No such page'}).waitFor();
    const refusal = await t.page.goto(`${url.replace('127.0.0.1', 'rebound.test')}/`);
    assert.equal(refusal?.status(), 403);
    await t.page.getByText('gateway.hosts').waitFor();
  } finally {
    site.close().closeAllConnections();
  }
});

// What a test of the console uses. A file NAME_test.js registers its tests, which run one after another:
//
//   test('a topic is listed', async (t) => {
//     await t.cluster.run(['topic', 'create', 'listed']);
//     await t.open('topics');
//     await t.page.getByRole('link', {name: 'listed'}).waitFor();
//     await t.check('topics');
//   });
//
// All files share one cluster, so give your topics and groups names of their own. A test also fails if
// the page throws, logs an error, or violates the content security policy.
import assert from 'node:assert/strict';
import {existsSync, readFileSync} from 'node:fs';
import {createRequire} from 'node:module';
import {extname, join} from 'node:path';
import {fileURLToPath} from 'node:url';

import {Cluster} from './cluster.js';

export {assert};
export {end, eventually} from './cluster.js';

/** @typedef {import('playwright-core').Page} Page */

export const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
/** Loads a package of package.json, which `./dev console` installs under build/. */
export const load = createRequire(join(ROOT, 'build/console/'));

/** For names: it runs a script if it is taken for HTML, and breaks a URL if it is not encoded. */
export const MARKUP = '<img src=x onerror=alert(1)>"\'&amp; /%2F?#';

const SOURCES = join(ROOT, 'src/gateway/console');
/** @type {Record<string, string>} */
const TYPES = {'.html': 'text/html', '.js': 'text/javascript', '.css': 'text/css', '.svg': 'image/svg+xml'};

/** @type {{name: string, body: (t: Test) => Promise<unknown>}[]} */
export const tests = [];

/**
 * @param {string} name
 * @param {(t: Test) => Promise<unknown>} body
 */
export function test(name, body) {
  tests.push({name, body});
}

/** @param {import('playwright-core').Route} route */
function serveFromTree(route) {
  const name = /^\/console\/static\/(.*)/.exec(new URL(route.request().url()).pathname)?.[1] ?? 'index.html';
  const file = join(SOURCES, 'pages', name);
  if (!existsSync(file)) return route.fulfill({status: 404});
  const headers = {'Content-Security-Policy': readFileSync(join(SOURCES, 'policy.txt'), 'utf8').trim(), 'X-Content-Type-Options': 'nosniff'};
  return route.fulfill({body: readFileSync(file), contentType: `${TYPES[extname(file)]}; charset=utf-8`, headers});
}

/** What the tests of a run share. */
export class Run {
  /** @type {Map<string, Cluster>} */
  clusters = new Map();

  /**
   * @param {import('playwright-core').Browser} browser
   * @param {{program: string, fromTree: boolean, screenshots?: string}} options
   */
  constructor(browser, options) {
    this.browser = browser;
    this.options = options;
  }

  /**
   * @param {string} name
   * @param {import('./cluster.js').ClusterOptions} options
   */
  async cluster(name, options) {
    const running = this.clusters.get(name);
    if (running) return running;
    const cluster = new Cluster(this.options.program);
    this.clusters.set(name, cluster);
    await cluster.start(options);
    return cluster;
  }
}

export class Test {
  /** @type {string[]} What the pages did wrong. A test that provokes such an error removes it. */
  problems = [];

  /**
   * @param {Run} run
   * @param {Cluster} cluster
   * @param {Page} page
   */
  constructor(run, cluster, page) {
    this.run = run;
    /** Three brokers without security. */
    this.cluster = cluster;
    this.page = page;
  }

  /** @param {Run} run */
  static async start(run) {
    const cluster = await run.cluster('shared', {});
    const context = await run.browser.newContext({viewport: {width: 1360, height: 860}, ignoreHTTPSErrors: true, timezoneId: 'UTC', locale: 'en-US'});
    context.setDefaultTimeout(20_000);
    if (run.options.fromTree) await context.route(/^https?:\/\/[^/]+\/console\//, serveFromTree);
    const t = new Test(run, cluster, await context.newPage());
    context.on('weberror', (error) => t.problems.push(`The page threw: ${error.error().stack}`));
    context.on('dialog', (dialog) => t.problems.push(`The page opened a native dialog: ${dialog.message()}`) && dialog.dismiss());
    // Chromium logs each violation of the policy as an error, and also each response that is not 2xx.
    context.on('console', (message) => {
      if (message.type() === 'error' && !message.text().startsWith('Failed to load resource')) t.problems.push(`The page logged: ${message.text()}`);
    });
    return t;
  }

  /** One broker with TLS, logins and rights. It is started at its first use, and shared. */
  secureCluster() {
    return this.run.cluster('secure', {secure: true, nodes: 1});
  }

  /** One broker that is shared by the tests of empty pages, which must leave it empty. */
  emptyCluster() {
    return this.run.cluster('empty', {nodes: 1});
  }

  /**
   * Loads a page, such as 'topics?search=a', and waits for its data.
   * @param {string} path
   * @param {{url: string}} [cluster]
   */
  async open(path, cluster = this.cluster) {
    await this.page.goto(`${cluster.url}/console/${path}`);
    await this.settled();
  }

  /**
   * Loads a page of a secure cluster through the login form. An earlier login is forgotten.
   * @param {string} path
   * @param {Cluster} cluster
   * @param {{user: string, password: string}} [login]
   */
  async logIn(path, cluster, {user, password} = cluster.admin) {
    if (this.page.url().startsWith(cluster.url)) await this.page.evaluate(() => localStorage.clear());
    await this.open(path, cluster);
    await this.page.getByLabel('User').fill(user);
    await this.page.getByLabel('Password').fill(password);
    await this.page.keyboard.press('Enter');
    await this.page.getByRole('button', {name: 'Log out'}).waitFor();
    await this.settled();
  }

  /** Waits until the page has its heading, and nothing is loading. */
  async settled() {
    await this.page.locator('body:has(h1):not(:has([aria-busy=true], .state.loading))').waitFor();
  }

  /**
   * Sends a request to a gateway as a program would, and returns its JSON. It throws unless the status is 2xx.
   * @param {string} method
   * @param {string} path
   * @param {unknown} [data]
   * @param {Cluster} [cluster]
   */
  async http(method, path, data, cluster = this.cluster) {
    const {user, password} = cluster.admin;
    const headers = {'Content-Type': 'application/json', ...(password && {Authorization: `Basic ${btoa(`${user}:${password}`)}`})};
    const response = await this.page.request.fetch(cluster.url + path, {method, data, headers});
    const text = await response.text();
    assert.ok(response.ok(), `${method} ${path}: ${text}`);
    return text ? JSON.parse(text) : null;
  }

  /**
   * The texts of a table's cells, row by row.
   * @param {string} label
   */
  rows(label) {
    return this.page.getByRole('table', {name: label, exact: true}).locator('> tbody > tr').evaluateAll((rows) =>
      rows.map((row) => [...row.children].map((cell) => cell.textContent?.trim() ?? '')));
  }

  /**
   * Fails if axe finds anything serious on the page as it is now, or if the page is wider than the window.
   * With --screenshots, it also saves NAME-light.png and NAME-dark.png.
   * @param {string} name
   */
  async check(name) {
    await this.settled();
    await this.screenshot(name);
    if (!await this.page.evaluate('"axe" in window')) await this.page.evaluate(readFileSync(load.resolve('axe-core/axe.min.js'), 'utf8'));
    /** @type {import('axe-core').Result[]} */
    const violations = await this.page.evaluate('axe.run({resultTypes: ["violations"], preload: false}).then((found) => found.violations)');
    const serious = violations.filter(({impact}) => impact === 'serious' || impact === 'critical');
    const findings = serious.map(({id, nodes}) => `${id}: ${nodes[0].html.slice(0, 200)}\n${nodes[0].failureSummary}`);
    assert.ok(findings.length === 0, `axe on ${name}:\n${findings.join('\n')}`);
    assert.ok(await this.page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name} is wider than the window`);
  }

  /** @param {string} name It has no effect without --screenshots. */
  async screenshot(name) {
    const directory = this.run.options.screenshots;
    if (!directory) return;
    const shown = await this.page.evaluate(() => document.documentElement.dataset.theme ?? 'light');
    // The sidebar would be drawn at the place that the page is scrolled to.
    const scrolled = await this.page.evaluate(() => scrollY);
    await this.page.evaluate(() => scrollTo(0, 0));
    for (const theme of shown === 'dark' ? ['light', 'dark'] : ['dark', 'light']) {
      await this.page.evaluate((each) => (document.documentElement.dataset.theme = each), theme);
      await this.page.screenshot({path: join(directory, `${name}-${theme}.png`), fullPage: true, caret: 'initial'});
    }
    await this.page.evaluate((y) => scrollTo(0, y), scrolled);
  }
}

// Runs the tests of the console; ../run explains the arguments.
import {existsSync, mkdirSync, readdirSync} from 'node:fs';
import {delimiter, join, resolve} from 'node:path';
import {inspect, parseArgs} from 'node:util';

import {ROOT, Run, Test, load, tests} from './harness.js';

const TEST_TIME_MS = 180_000;

const {values, positionals: filters} = parseArgs({allowPositionals: true, options: {'from-tree': {type: 'boolean'}, 'screenshots': {type: 'string'}}});

function findChromium() {
  const places = (process.env.PATH ?? '').split(delimiter).flatMap((each) => ['chromium', 'chromium-browser'].map((name) => join(each, name)));
  const found = process.env.CHROMIUM ?? places.find(existsSync);
  if (!found) throw new Error('chromium is not on PATH. Install it, or name it in the variable CHROMIUM.');
  return found;
}

/**
 * Returns what went wrong.
 * @param {Run} run
 * @param {typeof tests[0]} test
 */
async function runTest(run, {name, body}) {
  const t = await Test.start(run);
  const late = new Promise((_, reject) => setTimeout(reject, TEST_TIME_MS, new Error('The test did not end.')).unref());
  await Promise.race([body(t), late]).catch(async (error) => {
    const path = join(ROOT, 'build/console-failures', `${name.replace(/\W+/g, '-').slice(0, 80)}.png`);
    t.problems.push(inspect(error), await t.page.screenshot({path, caret: 'initial'}).then(() => `See ${path}`, () => ''));
  });
  await t.page.context().close();
  for (const cluster of run.clusters.values()) for (const id of [...cluster.stopped.keys()]) await cluster.startBroker(id);
  return t.problems;
}

const chosen = [];
for (const file of readdirSync(join(ROOT, 'tests/console')).filter((name) => name.endsWith('_test.js')).sort()) {
  await import(`../${file}`);
  const named = tests.splice(0).map(({name, body}) => ({name: `${file.replace('_test.js', '')}: ${name}`, body}));
  chosen.push(...named.filter(({name}) => filters.length === 0 || filters.some((filter) => name.includes(filter))));
}
if (chosen.length === 0) throw new Error(`No test has ${filters.join(' or ')} in its name.`);
if (values.screenshots) mkdirSync(values.screenshots, {recursive: true});

/** @type {typeof import('playwright-core')} */
const {chromium} = load('playwright-core');
const browser = await chromium.launch({
  executablePath: findChromium(), handleSIGINT: false, handleSIGTERM: false,
  // Names that end in .test lead to this machine, and no other name is looked up.
  args: ['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update', '--disable-sync',
    '--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1', '--no-proxy-server'],
});
const program = resolve(process.env.TAFFRAIL ?? join(ROOT, 'build/release/taffrail'));
const run = new Run(browser, {program, fromTree: values['from-tree'] ?? false, screenshots: values.screenshots});
const stop = () => Promise.allSettled([browser.close(), ...[...run.clusters.values()].map((cluster) => cluster.stop())]);
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => stop().then(() => process.exit(1)));
process.on('unhandledRejection', (error) => {
  console.log(`FAILED outside of a test: ${inspect(error)}`);
  process.exitCode = 1;
});

let failed = 0;
try {
  for (const test of chosen) {
    const started = Date.now();
    const problems = await runTest(run, test);
    console.log(`${problems.length > 0 ? 'FAILED' : 'ok    '} ${test.name} (${((Date.now() - started) / 1000).toFixed(1)} s)`);
    for (const problem of problems) console.log(problem.replace(/^/gm, '       '));
    if (problems.length > 0) failed++;
  }
} finally {
  await stop();
}
console.log(`${chosen.length - failed} of ${chosen.length} tests passed`);
if (failed > 0) process.exitCode = 1;

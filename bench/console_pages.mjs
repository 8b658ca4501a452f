#!/usr/bin/env node
// Times the pages of the console in Chromium, on three brokers with many partitions and groups.
//
//   tests/console/install && bench/console_pages.mjs [--partitions 10000] [--groups 10000] [--runs 5]
//
// A time runs from the navigation until nothing on the page is loading. The exit status is 1 if the median
// of a page is above a second, or if a page fails.
// TAFFRAIL names the program, and CHROMIUM the browser.
import {once} from 'node:events';
import {connect} from 'node:net';
import {join, resolve} from 'node:path';
import {parseArgs} from 'node:util';

import {ROOT, Run, Test, eventually, load} from '../tests/console/support/harness.js';
import {populateEveryPage} from '../tests/console/support/pages.js';

const TARGET_MS = 1000;
const PARTITIONS_OF_TOPIC = 20;
const TOPICS_AT_ONCE = 16;
const TOPIC = 'timed';
const SORTED_PAGES = ['topics?sort=-size_bytes', 'brokers/1?sort=-size_bytes', 'brokers/1?tab=configs'];

const {values} = parseArgs({options: {
  partitions: {type: 'string', default: '10000'}, groups: {type: 'string', default: '10000'}, runs: {type: 'string', default: '5'},
}});
const [partitions, groups, runs] = [values.partitions, values.groups, values.runs].map(Number);
if (![partitions, groups, runs].every((number) => Number.isInteger(number) && number > 0)) throw new Error('Each option takes a positive integer.');

function integer(size, value) {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64BE(BigInt(value));
  return bytes.subarray(8 - size);
}

const string = (text) => Buffer.concat([integer(2, text.length), Buffer.from(text)]);

/** An OffsetCommit of version 2, which creates the group, with offset 0 for a partition of TOPIC. */
function commitRequest(group) {
  const request = Buffer.concat([
    integer(2, 8), integer(2, 2), integer(4, group), string('bench'), string(`group-${group}`), integer(4, -1), string(''), integer(8, -1),
    integer(4, 1), string(TOPIC), integer(4, 1), integer(4, group % 3), integer(8, 0), string('')]);
  return Buffer.concat([integer(4, request.length), request]);
}

/** Offers the commits to a broker, and removes from `pending` the groups that it coordinates. */
async function commitAt(address, pending) {
  const socket = connect(Number(address.split(':')[1]), '127.0.0.1');
  await once(socket, 'connect');
  let expected = pending.size;
  socket.write(Buffer.concat([...pending].map(commitRequest)));
  let rest = Buffer.alloc(0);
  for await (const chunk of socket) {
    for (rest = Buffer.concat([rest, chunk]); rest.length >= 4 && rest.length >= 4 + rest.readInt32BE(0); expected--) {
      const end = 4 + rest.readInt32BE(0);
      if (rest.readInt16BE(end - 2) === 0) pending.delete(rest.readInt32BE(4));
      rest = rest.subarray(end);
    }
    if (expected === 0) break;
  }
}

async function fill(t) {
  const topics = Array.from({length: Math.ceil(partitions / PARTITIONS_OF_TOPIC)}, (_, number) => (
    {name: `topic-${number}`, partitions: Math.min(PARTITIONS_OF_TOPIC, partitions - number * PARTITIONS_OF_TOPIC)}));
  while (topics.length > 0) await Promise.all(topics.splice(0, TOPICS_AT_ONCE).map((topic) => t.http('POST', '/api/v1/topics', topic)));
  console.log(`The topics exist after ${Math.round(process.uptime())} s.`);
  const pending = new Set(Array.from({length: groups}, (_, group) => group));
  await eventually('all groups exist', async () => {
    for (const {address} of t.cluster.brokers.values()) if (pending.size > 0) await commitAt(address, pending);
    return pending.size === 0;
  });
  await eventually('the cluster is healthy', () => t.cluster.run(['cluster', 'health']));
}

async function time(t, path) {
  await t.page.goto(`${t.cluster.url}/console/${path}`, {waitUntil: 'commit'});
  // The page's own clock begins at the navigation.
  const ms = await t.page.evaluate(() => new Promise((done) => {
    const timer = setInterval(() => {
      if (!globalThis.document.querySelector('body:has(h1):not(:has([aria-busy=true], .state.loading))')) return;
      clearInterval(timer);
      done(performance.now());
    }, 10);
  }));
  const failures = await t.page.locator('.state.failed').allTextContents();
  if (failures.length === 0) return Math.round(ms);
  console.log(`/console/${path} failed: ${failures}`);
  return Infinity;
}

const browser = await load('playwright-core').chromium.launch({
  executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium',
  args: ['--disable-gpu', '--disable-background-networking', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1', '--no-proxy-server'],
});
const run = new Run(browser, {program: resolve(process.env.TAFFRAIL ?? join(ROOT, 'build/release/taffrail')), fromTree: false});
try {
  const t = await Test.start(run);
  // The page of one mirror would need a second cluster.
  const pages = [...await populateEveryPage(t.cluster, TOPIC), ...SORTED_PAGES].filter((path) => !path.startsWith('mirrors/'));
  await fill(t);
  console.log(`${partitions} partitions, ${groups} groups, ${runs} runs\n${'page'.padEnd(36)}median ms  slowest ms`);
  for (const path of pages) {
    const times = [];
    for (let i = 0; i < runs; i++) times.push(await time(t, path));
    const median = times.sort((a, b) => a - b)[Math.floor(runs / 2)];
    console.log(`${`/console/${path}`.padEnd(36)}${String(median).padStart(9)}${String(times.at(-1)).padStart(12)}${median > TARGET_MS ? '  too slow' : ''}`);
    if (median > TARGET_MS || times.includes(Infinity)) process.exitCode = 1;
  }
} finally {
  await Promise.allSettled([browser.close(), ...[...run.clusters.values()].map((cluster) => cluster.stop())]);
}

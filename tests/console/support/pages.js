// Every page of the console, for the checks that visit them all.
import {readFileSync} from 'node:fs';
import {join} from 'node:path';

import {ROOT} from './harness.js';

/**
 * Creates a topic, a group, a transaction, a subject and a user, all called `name`, and a queue. It returns
 * the path of each view that the router knows, so a new view is visited without a change here.
 * @param {import('./cluster.js').Cluster} cluster
 * @param {string} name
 */
export async function populateEveryPage(cluster, name) {
  await cluster.run(['topic', 'create', name, '--partitions', '3']);
  await cluster.run(['produce', name, '--txn', name], '{"n": 1}\n{"n": 2}\n{"n": 3}\n');
  await cluster.run(['consume', name, '--group', name, '--count', '1']);
  await cluster.run(['queue', 'create', `${name}-queue`, '--topic', name]);
  await cluster.run(['user', 'add', name]);
  const registered = await fetch(`${cluster.url}/subjects/${name}/versions`, {
    method: 'POST', headers: {'Content-Type': 'application/json'}, body: JSON.stringify({schema: '"string"'}),
  });
  if (!registered.ok) throw new Error(await registered.text());

  const router = readFileSync(join(ROOT, 'src/gateway/console/pages/lib/router.js'), 'utf8');
  const views = /^const VIEWS = \{$(.*?)^\};$/ms.exec(router)?.[1] ?? '';
  const patterns = [...views.matchAll(/^ *'(.*?)':/gm)].map(([, pattern]) => pattern);
  if (!patterns.includes('topics')) throw new Error('The table of views was not found in router.js.');
  return patterns.map((pattern) => pattern.replace('{broker}', '1').replace('{partition}', '0')
    .replace('{queue}', `${name}-queue`).replace(/\{\w+\}/, name));
}

// Goal: a node takes an issuer's keys from the sources that users have, sends only the token and uses only
// the proxy that its settings name, and waives only the checks that they name. Method: a real node, and a key server
// and a proxy on loopback. The tokens reach the node through its gateway.
import {generateKeyPairSync, sign} from 'node:crypto';
import {readFileSync, writeFileSync} from 'node:fs';
import * as http from 'node:http';
import * as https from 'node:https';
import {connect} from 'node:net';
import {join} from 'node:path';

import {portOf} from './support/cluster.js';
import {assert, test} from './support/harness.js';

const {publicKey, privateKey} = generateKeyPairSync('ed25519');
const KEYS = JSON.stringify({keys: [publicKey.export({format: 'jwk'})]});
const CLAIMS = 'issuer = "i"\naudiences = ["kafka"]\n';

/** @typedef {import('./support/harness.js').Test} Test */

/** @param {Test} t */
const nodeOf = (t) => t.run.cluster('keys', {secure: true, nodes: 1});

/**
 * @param {Test} t
 * @param {object} claims
 */
async function statusWith(t, claims) {
  const text = [{alg: 'EdDSA'}, {iss: 'i', aud: 'kafka', sub: 'ann', exp: 9e9, ...claims}].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  const headers = {Authorization: `Bearer ${text}.${sign(null, Buffer.from(text), privateKey).toString('base64url')}`};
  return (await t.page.request.get(`${(await nodeOf(t)).url}/topics`, {headers})).status();
}

test('keys come with a token through a proxy', async (t) => {
  const node = await nodeOf(t);
  const pem = readFileSync(join(node.directory, 'node-1/node.pem'));
  const port = await portOf(https.createServer({cert: pem, key: pem}, ({headers}, response) => response.end(headers.authorization === 'Bearer mine' ? KEYS : '')));
  const tunnels = new Set();
  const proxy = await portOf(http.createServer().on('connect', (request, socket) => {
    tunnels.add(request.url);
    socket.on('error', () => {}).write('HTTP/1.1 200 Connection established\r\n\r\n');
    socket.pipe(connect(port, '127.0.0.1').on('error', () => {})).pipe(socket);
  }));
  writeFileSync(join(node.directory, 'node-1/keys.token'), 'mine\n');
  await node.restartWith(`[oauth]\n${CLAIMS}keys = "https://127.0.0.1:${port}/keys"\ntrusted = "../ca.pem"\nkeys_token_file = "keys.token"\nproxy = "http://127.0.0.1:${proxy}"`);
  assert.equal(await statusWith(t, {}), 200);
  assert.deepEqual([...tunnels], [`127.0.0.1:${port}`]);
});

test('keys come over plain HTTP on loopback, and each consent waives one check', async (t) => {
  const port = await portOf(http.createServer(({headers}, response) => response.end(headers.authorization ? '' : KEYS)));
  for (const [settings, statuses] of [['any_issuer = true\naudiences = ["kafka"]', [200, 401]], ['issuer = "i"\nany_audience = true', [401, 200]]]) {
    await (await nodeOf(t)).restartWith(`[oauth]\n${settings}\nkeys = "http://127.0.0.1:${port}/keys"`);
    assert.deepEqual([await statusWith(t, {iss: 'x'}), await statusWith(t, {aud: 'x'})], statuses);
  }
});

test('keys in a file verify a token of 22 KB', async (t) => {
  const node = await nodeOf(t);
  writeFileSync(join(node.directory, 'node-1/keys.json'), KEYS);
  await node.restartWith(`[oauth]\n${CLAIMS}keys = "keys.json"`);
  assert.equal(await statusWith(t, {padding: 'x'.repeat(16_500)}), 200);
  await node.stop();
});

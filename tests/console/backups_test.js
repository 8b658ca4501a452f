// The page of backups. A cluster of its own writes to a small S3 server in this process.
import {createHash} from 'node:crypto';
import {once} from 'node:events';
import {writeFileSync} from 'node:fs';
import {createServer} from 'node:http';
import {join} from 'node:path';
import {buffer} from 'node:stream/consumers';
import {assert, test} from './support/harness.js';

/** @param {Map<string, Buffer>} objects */
const storeOf = (objects) => createServer(async (request, response) => {
  const url = new URL(request.url ?? '', 'http://127.0.0.1');
  const key = decodeURIComponent(url.pathname).slice('/logs/'.length);
  const [body, object, md5] = [await buffer(request), objects.get(key), request.headers['content-md5']];
  if (md5 && md5 !== createHash('md5').update(body).digest('base64')) return response.writeHead(400).end('<Error><Code>BadDigest</Code></Error>');
  if (request.method === 'PUT') objects.set(key, body);
  if (request.method === 'DELETE') objects.delete(key);
  if (request.method !== 'GET') return response.end();
  if (key === '') {
    const rows = [...objects].filter(([name]) => name.startsWith(url.searchParams.get('prefix') ?? '')).map(([name, bytes]) =>
      `<Contents><Key>${name}</Key><Size>${bytes.length}</Size><LastModified>${new Date().toISOString()}</LastModified></Contents>`);
    return response.end(`<ListBucketResult><IsTruncated>false</IsTruncated>${rows.join('')}</ListBucketResult>`);
  }
  if (!object) return response.writeHead(404).end('<Error><Code>NoSuchKey</Code></Error>');
  const [from, to] = (request.headers.range ?? '').slice('bytes='.length).split('-');
  const first = from === '' ? Math.max(object.length - Number(to), 0) : Number(from);
  const part = object.subarray(first, from === '' ? undefined : Number(to) + 1);
  return response.writeHead(206, {'content-range': `bytes ${first}-${first + part.length - 1}/${object.length}`, 'content-length': part.length}).end(part);
});

test('the page of backups says when there are none', async (t) => {
  await t.open('backups');
  await t.page.getByText('No backups yet').waitFor();
  await t.check('backups-empty');
});

test('the page of backups shows them, the topics and the findings', async (t) => {
  /** @type {Map<string, Buffer>} */
  const objects = new Map();
  const store = storeOf(objects).listen(0, '127.0.0.1').unref();
  await once(store, 'listening');
  const {port} = /** @type {import('node:net').AddressInfo} */ (store.address());
  const keys = join(t.cluster.directory, 's3');
  writeFileSync(keys, 'aws_access_key_id = test\naws_secret_access_key = test\n', {mode: 0o600});
  const settings = ['url=s3://logs', `endpoint=http://127.0.0.1:${port}`, 'region=test', 'path_style=true', `credentials_file=${keys}`];
  const site = await t.run.cluster('backed-up', {nodes: 1, args: settings.flatMap((setting) => ['--set', `tier.${setting}`])});
  await site.run(['topic', 'create', 'saved', '-C', 'taffrail.backup=true']);
  await site.run(['produce', 'saved'], 'a\nb\nc\n');
  await site.run(['backup', 'create']);
  objects.set(`${[...objects.keys()].find((key) => key.includes('/backups/'))}-twin`, Buffer.from('x'));
  await site.run(['backup', 'create', '--keep']);

  await t.open('backups', site);
  assert.deepEqual((await t.rows('Backups')).slice(0, 2).map((row) => row.slice(2, 4)), [['Whole', 'yes'], ['Whole', 'no']]);
  assert.match(String((await t.rows('Uploaded topics')).find((row) => row[0] === 'saved')), /^saved,[1-9]\d+ B,0 B,0$/);
  await t.page.getByText('taffrail tier claim --yes').waitFor();
  await t.check('backups');
});

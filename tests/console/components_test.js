// Goal: the shared components keep data exact and inert, and keep the user's place while they refresh.
// Method: a view of the test's own stands in for the overview, and the test answers its requests.
import {MARKUP, assert, eventually, test} from './support/harness.js';

const VIEW = `
  import {get, send} from '../lib/api.js';
  import {timeChart} from '../lib/chart.js';
  import {append, h} from '../lib/dom.js';
  import {bytes, exact} from '../lib/format.js';
  import {dialog} from '../lib/forms.js';
  import {jsonView} from '../lib/json_view.js';
  import {live} from '../lib/live.js';
  import {pagedTable} from '../lib/table.js';
  import {topicHeader} from './topic_header.js';
  import {badge, button, columns, link, section, tiles, toast} from '../lib/ui.js';
  import {href, path} from '../lib/urls.js';
  const remove = (name) => dialog({title: 'Delete the row?', danger: true, submit: 'Delete', typed: name, body: h('p', name),
    action: async () => { await send('DELETE', path\`/rows/\${name}\`); toast('Deleted.'); }});
  const points = (phase) => Array.from({length: 60}, (_, i) => [i * 5000, i === 20 ? null : 3e6 + 1e6 * Math.sin(i / 5 + phase)]);
  export default (view) => append(view.root,
    topicHeader({...view, params: {topic: 'orders'}}, 'records', button('Send', () => {}, {kind: 'primary', icon: 'send'})).elements,
    live(view, {every: 0, load: (signal) => get('/rows', {signal, raw: (at) => at[0] === 'data'}), draw: ({data, total}) => [
      tiles([{label: 'Rows', value: total, detail: 'in all'}, {label: 'Health', value: 'Healthy', tone: 'good'}, {label: 'Size', value: bytes(null)}]),
      columns(timeChart({title: 'Throughput', binary: true, format: bytes, series: [{name: 'In', points: points(0)}, {name: 'Out', points: points(2)}]}),
              jsonView(data))]}),
    section('Rows', pagedTable(view, {label: 'Rows', path: '/rows', every: 100, sort: 'name', key: (row) => row.name, columns: [
      {title: 'Name', sort: 'name', cell: (row) => link(href\`groups/\${row.name}\`, row.name)},
      {title: 'State', cell: () => ['good', 'warn', 'bad', 'info', 'neutral'].map((tone) => badge(tone, tone))},
      {title: 'Offset', sort: '-offset', number: true, cell: (row) => exact(row.offset)},
      {title: 'Actions', actions: true, cell: (row) => button('Delete', () => remove(row.name), {small: true, kind: 'danger'})}]})));`;

/**
 * @param {import('./support/harness.js').Test} t
 * @param {string[]} names
 */
async function openRows(t, names, query = '') {
  const served = {names, offset: '9007199254740993', status: 200, loads: 0, query: '', deleted: /** @type {string[]} */ ([])};
  await t.page.route('**/views/overview.js', (route) => route.fulfill({contentType: 'text/javascript', body: VIEW}));
  await t.page.route((url) => url.pathname.startsWith('/rows'), (route) => {
    const {pathname, searchParams} = new URL(route.request().url());
    if (served.status !== 200) return route.fulfill({status: served.status, json: {message: `refused ${MARKUP}`}});
    if (route.request().method() === 'DELETE') served.deleted.push(pathname);
    served.loads++;
    served.query = searchParams.toString();
    const found = served.names.filter((name) => name.includes(searchParams.get('search') ?? ''));
    const items = found.slice(Number(searchParams.get('offset'))).slice(0, Number(searchParams.get('limit')))
      .map((name) => `{"name": ${JSON.stringify(name)}, "offset": ${served.offset}}`);
    return route.fulfill({body: `{"items": [${items}], "total": ${found.length}, "data": {"id":12345678901234567890,"price":1.50,"tags":["a\\"]",null],"none":{}}}`});
  });
  await t.open(query);
  return served;
}

test('data stays text, and numbers keep their digits', async (t) => {
  await openRows(t, [MARKUP, 'a\u202eb\n', '..']);
  assert.deepEqual((await t.rows('Rows')).map((row) => [row[0], row[2]]), [MARKUP, 'aU+202Eb\\n', '..'].map((name) => [name, '9007199254740993']));
  assert.equal(await t.page.getByRole('group', {name: 'JSON'}).textContent(),
    '{\n  "id": 12345678901234567890,\n  "price": 1.50,\n  "tags": [\n    "a\\"]",\n    null\n  ],\n  "none": {}\n}');
  await t.page.getByRole('group', {name: 'Throughput'}).press('ArrowLeft');
  assert.match(await t.page.locator('.tip').innerText(), /00:04:55/);
  await t.check('components');
  await t.page.emulateMedia({colorScheme: 'dark'});
  await t.page.setViewportSize({width: 800, height: 700});
  await t.check('components-narrow');
});

test('search, order and page are in the URL', async (t) => {
  const served = await openRows(t, Array.from({length: 30}, (_, i) => `row ${i}`), '?limit=10&offset=900');
  await t.page.getByText('21–30 of 30').waitFor();
  await t.page.getByRole('button', {name: 'Previous page'}).press('Enter');
  await t.page.getByText('11–20 of 30').waitFor();
  await t.page.getByRole('button', {name: 'Offset'}).press('Enter');
  await t.page.keyboard.press('/');
  await t.page.keyboard.type('w 2');
  await t.page.getByText('1–10 of 11').waitFor();
  assert.equal(new URL(t.page.url()).search, '?limit=10&sort=-offset&search=w%202');
  await t.page.reload();
  await t.page.getByText('1–10 of 11').waitFor();
  await eventually('the list is asked for', () => served.query === 'search=w+2&sort=-offset&offset=0&limit=10');
});

test('a refresh keeps focus and selection, and a failed refresh keeps the data', async (t) => {
  const served = await openRows(t, ['a', 'b', 'c']);
  await t.page.getByRole('link', {name: 'c', exact: true}).selectText();
  await t.page.getByRole('button', {name: 'Delete'}).nth(2).focus();
  Object.assign(served, {names: ['c', 'new', 'a'], offset: '7'});
  await t.page.getByRole('link', {name: 'new'}).waitFor();
  assert.deepEqual((await t.rows('Rows')).map((row) => row[0] + row[2]), ['c7', 'new7', 'a7']);
  assert.deepEqual(await t.page.evaluate(() => [String(getSelection()), document.activeElement?.closest('tr')?.dataset.key]), ['c', 'c']);
  served.status = 503;
  await t.page.getByText('The data below is from').waitFor();
  assert.equal((await t.rows('Rows')).length, 3);
  served.status = 403;
  await t.page.getByText('Not allowed').waitFor();
  assert.equal((await t.rows('Rows')).length, 0);
});

test('a dialog asks for the name, shows a refusal, and returns the focus', async (t) => {
  const served = await openRows(t, ['..']);
  await t.page.getByRole('button', {name: 'Delete'}).press('Enter');
  await t.page.keyboard.press('Enter');
  await t.page.getByText('does not match').waitFor();
  served.status = 503;
  await t.page.keyboard.type('..\n');
  await t.page.getByRole('dialog').getByText(`refused ${MARKUP}`).waitFor();
  await t.check('dialog');
  assert.equal(served.deleted.length, 0);
  served.status = 200;
  await t.page.keyboard.press('Enter');
  await t.page.getByText('Deleted.').waitFor();
  assert.deepEqual(served.deleted, ['/rows/$..']);
  await t.page.locator('td button:focus').waitFor();
});

test('a dialog is not cancelled while its change is under way, and reports an unknown outcome', async (t) => {
  await openRows(t, ['slow']);
  const sent = new Promise((resolve) => void t.page.route('**/rows/slow', resolve));
  await t.page.getByRole('button', {name: 'Delete'}).click();
  await t.page.keyboard.type('slow\n');
  const route = await sent;
  await t.page.keyboard.press('Escape');
  await t.page.getByRole('button', {name: 'Cancel'}).click({timeout: 5000});
  await route.fulfill({status: 504, body: 'Gateway Timeout'});
  await t.page.getByRole('dialog').getByText('504. The change may or may not have been made.').waitFor();
  await t.page.getByRole('button', {name: 'Cancel'}).click();
  await t.page.getByRole('dialog').waitFor({state: 'detached'});
});

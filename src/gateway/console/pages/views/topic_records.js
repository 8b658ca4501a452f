// The records of a topic. The parameters of the URL are `start` (oldest), `offset` or `time`, `partition`
// (3, or 1000-1999), `search`, `where`, `format`, `uncommitted`, `live`, and `open` for a record that is
// shown in full.
import {get} from '../lib/api.js';
import {append, h, patch} from '../lib/dom.js';
import {bytes, count, exact, plural, preciseTime} from '../lib/format.js';
import {field, input, select} from '../lib/forms.js';
import {icon} from '../lib/icons.js';
import {mistakeNotice} from '../lib/sql_mistake.js';
import {table} from '../lib/table.js';
import {badge, button, emptyState, errorState, link, loadingState, meter, notice} from '../lib/ui.js';
import {href, path, withQuery} from '../lib/urls.js';
import {idOf, saveRecords} from './record_data.js';
import {dataLine, showDetail, sizeOf} from './record_detail.js';
import {LIVE_RECORDS_MAX, RECORDS_MAX, RecordList} from './record_list.js';
import {sendDialog} from './record_send.js';
import {topicHeader} from './topic_header.js';

export const style = 'topic_records.css';

/** @typedef {import('../lib/router.js').View} View */
/** @typedef {import('./record_data.js').TopicRecord} TopicRecord */

const PARTITIONS_AT_ONCE = 1000; // The most that a cursor holds.
const DRAW_INTERVAL_MS = 200;

/**
 * The first choice is the default.
 * @param {number} partitions
 * @returns {[string, string][]}
 */
function partitionChoices(partitions) {
  const ranges = Array.from({length: Math.ceil(partitions / PARTITIONS_AT_ONCE)}, (_, i) => i * PARTITIONS_AT_ONCE)
    .map((first) => [first, Math.min(first + PARTITIONS_AT_ONCE, partitions) - 1]);
  /** @type {[string, string][]} */
  const all = ranges.length > 1 ? ranges.map(([first, last]) => [`${first}-${last}`, `${first} to ${last}`]) : [['', 'All']];
  return all.concat(Array.from({length: partitions}, (_, i) => [String(i), String(i)]));
}

/**
 * The parameters of the route for those of the URL.
 * @param {URLSearchParams} query
 * @param {number} partitions
 */
function routeQuery(query, partitions) {
  const chosen = query.get('partition') ?? (partitions > PARTITIONS_AT_ONCE ? `0-${PARTITIONS_AT_ONCE - 1}` : '');
  const [, first = chosen, last] = /^(\d+)-(\d+)$/.exec(chosen) ?? [];
  const from = query.get('offset') ?? (query.has('time') ? `@${query.get('time')}` : query.has('start') ? 'start' : null);
  return {order: from === null ? 'newest' : 'oldest', from, partition: first, partition_count: last && Number(last) - Number(first) + 1,
    search: query.get('search'), where: query.get('where'), format: query.get('format') ?? 'auto',
    isolation: query.has('uncommitted') ? 'read_uncommitted' : null};
}

/**
 * @param {View} view
 * @param {number} partitions
 * @param {() => void} reload
 */
function controls(view, partitions, reload) {
  const chosen = (/** @type {string} */ name) => view.query.get(name) ?? '';
  const choices = partitionChoices(partitions);
  const submit = () => element.requestSubmit();
  const local = preciseTime(Date.parse(chosen('time')) || Date.now() - 3_600_000).replace(' ', 'T').replace(chosen('time') ? /\.000$/ : /\.\d+$/, '');
  const offset = input({value: chosen('offset') || '0', inputmode: 'numeric', pattern: '\\d+', size: 12});
  const time = input({type: 'datetime-local', step: 'any', value: local});
  const places = {offset: field('Offset', offset), time: field('Local time', time)};
  const showPlace = () => {
    places.offset.hidden = offset.disabled = start.value !== 'offset';
    places.time.hidden = time.disabled = start.value !== 'time';
  };
  const start = select([['newest', 'Newest first'], ['oldest', 'From the start'], ['offset', 'From an offset'], ['time', 'From a time']], {
    value: ['offset', 'time'].find(chosen) ?? (chosen('start') ? 'oldest' : 'newest'),
    onchange: () => [showPlace(), submit()],
  });
  const partition = select(choices, {value: chosen('partition') || choices[0][0], onchange: submit});
  const format = select([['', 'Automatic'], ['json', 'JSON'], ['text', 'Text'], ['base64', 'Bytes']], {value: chosen('format'), onchange: submit});
  const uncommitted = select([['', 'Hidden'], ['1', 'Shown']], {value: chosen('uncommitted'), onchange: submit});
  const search = input({type: 'search', value: chosen('search'), placeholder: 'In keys, values and headers', 'aria-keyshortcuts': '/'});
  const where = input({type: 'search', class: 'mono', value: chosen('where'), placeholder: 'value->>\'total\' > 100'});
  offset.required = time.required = true;
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    view.setQuery({
      start: start.value === 'oldest' ? 'oldest' : null, offset: start.value === 'offset' ? offset.value : null,
      time: start.value === 'time' ? new Date(time.value).toJSON() : null, partition: partition.value, format: format.value, uncommitted: uncommitted.value,
      search: search.value, where: where.value.trim(), open: null, live: start.value === 'newest' ? view.query.get('live') : null,
    }, {push: true});
    reload();
  };
  const element = h('form.card.record-controls', {onsubmit, role: 'search', 'aria-label': 'Records'},
    field('Order', start), places.offset, places.time, field('Partition', partition), field('Decode as', format), field('Uncommitted', uncommitted),
    h('div.record-search', h('div.search', field('Search for text', search)), field('SQL condition', where), button('Search', 'submit', {icon: 'search'})));
  showPlace();
  const showNewest = () => {
    start.value = 'newest';
    showPlace();
  };
  return {element, showNewest};
}

/** @param {RecordList} list */
function statusOf({state, searches, progress, records, more, error}) {
  const examined = `${plural(progress.scanned, 'record')} examined`;
  if (state === 'live') return [badge('Live', 'good'), searches ? `Waiting for new matches. ${examined}.` : 'New records appear at the top.'];
  if (state === 'reconnecting') return [badge('Reconnecting', 'warn'), 'The connection to the gateway broke.'];
  if (state === 'paused') return [badge('Paused'), plural(records.length, 'record')];
  if (!searches) return state === 'reading' ? [h('span.spinner'), 'Reading…'] : plural(records.length, 'record');
  const found = plural(records.length, 'match', 'matches');
  if (state === 'reading') {
    return [h('span.spinner'), `Searching: ${found}, ${examined}, about ${count(progress.remaining)} left`, meter(progress.scanned / (progress.scanned + progress.remaining))];
  }
  if (state === 'cancelled') return `Cancelled: ${found}, ${examined}.`;
  return `${found}, ${examined}.${error ? '' : more ? ' There is more to search.' : ' The search is complete.'}`;
}

/** @param {import('./record_list.js').Hidden[]} hidden */
function hiddenNotice(hidden) {
  const items = hidden.slice(0, 3).map(({partition, first_offset: first, last_offset: last, transactional_id: id, producer_id: producer}) =>
    h('li', `Offsets ${first} to ${last} of partition ${partition} wait for `,
      id !== null ? ['transaction ', link(href`transactions/${id}`, id)] : producer !== null ? `a transaction of producer ${producer}` : 'a transaction', '.'));
  return notice('warn', 'An open transaction hides its own records and all later ones. To see them, set Uncommitted to Shown.',
    h('ul', items, hidden.length > 3 && h('li', `And ${count(hidden.length - 3)} more.`)));
}

/**
 * @param {RecordList} list
 * @param {boolean} isLive
 */
function noticesOf(list, isLive) {
  const {unavailable, lost, progress: {undecoded, warnings = []}} = list;
  return [
    list.error && (list.records.length > 0 || list.searches) ? mistakeNotice(list.error, String(list.query.where ?? '')) : null,
    unavailable.length > 0 && notice('warn', `The records of ${plural(unavailable.length, 'partition')} are missing.`,
      h('ul', unavailable.slice(0, 3).map(({partition, message}) => h('li', `Partition ${partition}: ${message}`)),
        unavailable.length > 3 && h('li', `And ${count(unavailable.length - 3)} more.`))),
    list.hidden.length > 0 && hiddenNotice(list.hidden),
    list.query.isolation && notice('info', 'The records of open and aborted transactions are included.'),
    lost.length > 0 && notice('warn', 'These records were deleted before they could be read: ',
      lost.slice(0, 3).map((each) => `offsets ${each.first_offset} to ${each.last_offset} of partition ${each.partition}`).join('; '), lost.length > 3 ? '; and more.' : '.'),
    warnings.map((text) => notice('warn', text)),
    undecoded > 0 && notice('info', `The key or value of ${plural(undecoded, 'record')} could not be decoded for this search.`),
    list.hasSkipped ? notice('info', 'Records arrive faster than they can be shown, so some were skipped. A search narrows them down.')
      : list.hasDropped && h('p.hint', `The page keeps the ${isLive ? `newest ${LIVE_RECORDS_MAX}` : `last ${count(RECORDS_MAX)}`} records that it has read.`),
  ];
}

/** @param {RecordList} list */
function emptyOf({state, error, searches, more, query, unavailable, hidden}) {
  if (error) return searches ? emptyState('No matches') : errorState(error);
  if (state === 'reading') return loadingState(searches ? 'Searching…' : 'Loading…');
  if (state === 'live' || state === 'reconnecting' || state === 'paused') return emptyState(searches ? 'No matches yet' : 'No records yet');
  if (searches) return emptyState(more ? 'No matches so far' : 'No record matches');
  if (unavailable.length > 0) return emptyState('No records could be read');
  if (hidden.length > 0) return emptyState('No records before the open transaction');
  return query.from ? emptyState('No records from here on') : emptyState(query.partition ? 'No records here' : 'This topic has no records', 'Send a record, or choose Live to wait for records.');
}

/**
 * @param {Set<string>} opened
 * @param {() => void} draw
 * @returns {import('../lib/table.js').Column<TopicRecord>[]}
 */
function columnsOf(opened, draw) {
  const toggle = (/** @type {TopicRecord} */ record) => h('button.record-toggle', {
    type: 'button', 'aria-expanded': opened.has(idOf(record)), 'aria-label': `Offset ${record.offset} of partition ${record.partition}`,
    onclick: () => [opened.delete(idOf(record)) || opened.add(idOf(record)), draw()],
  }, icon('right'));
  return [
    {title: 'Details', actions: true, cell: toggle},
    {title: 'Timestamp', class: 'nowrap', help: 'In the time zone of this browser', cell: ({timestamp}) => (timestamp < 0 ? h('span.muted', 'none') : preciseTime(timestamp))},
    {title: 'Partition', number: true, cell: (record) => record.partition},
    {title: 'Offset', number: true, cell: (record) => exact(record.offset)},
    {title: 'Key', class: 'record-key', cell: (record) => dataLine(record.key, h('span.muted', 'null'))},
    {title: 'Value', class: 'record-value', cell: (record) => dataLine(record.value, badge('Tombstone', 'warn', 'The value is null.'))},
    {title: 'Size', number: true, help: 'Of the key and the value', cell: (record) => h('span.muted', bytes(sizeOf(record)))},
  ];
}

/** @param {MouseEvent} event A click anywhere in a row opens it, unless the user selects text. */
function onRowClick({target}) {
  if (!(target instanceof Element) || target.closest('button, a, .below') || !getSelection()?.isCollapsed) return;
  /** @type {HTMLElement | null | undefined} */ (target.closest('tr')?.querySelector('.record-toggle'))?.click();
}

class RecordsPage {
  status = h('div.toolbar');
  notices = h('div.live');
  rows = h('div.records', {onclick: onRowClick});
  /** @type {Set<string>} */
  opened = new Set();
  /** @type {RecordList | undefined} */
  list;
  timer = 0;

  /**
   * @param {View} view
   * @param {number} partitions
   */
  constructor(view, partitions) {
    this.view = view;
    this.topic = view.params.topic;
    this.partitions = partitions;
    this.controls = controls(view, partitions, () => this.load());
  }

  load() {
    this.list?.work.abort();
    /** @type {RecordList} */
    const list = (this.list = new RecordList(this.topic, routeQuery(this.view.query, this.partitions), () => this.drawSoon(list)));
    this.opened = new Set(this.view.query.getAll('open'));
    patch(this.rows);
    return this.view.query.has('live') ? list.follow() : list.read();
  }

  /** @param {boolean} isLive */
  setLive(isLive) {
    this.controls.showNewest();
    this.view.setQuery({live: isLive ? 1 : null, start: null, offset: null, time: null, open: null}, {push: true});
    this.load();
  }

  /** @param {TopicRecord} [edited] */
  async send(edited) {
    const isSent = await sendDialog(this.topic, {edited, like: this.list?.records.find((record) => record.value)});
    if (isSent && !this.view.query.has('live') && this.list?.query.order === 'newest') this.load();
  }

  /** @param {RecordList} list While records arrive, it is drawn a few times a second. */
  drawSoon(list) {
    const isQuiet = list.state !== 'reading' && list.state !== 'live';
    if (isQuiet || !this.rows.hasChildNodes() || this.rows.dataset.state !== list.state) this.draw();
    else this.timer ||= setTimeout(() => this.draw(), DRAW_INTERVAL_MS);
  }

  /** @param {RecordList} list */
  actionsOf(list) {
    const {state, records} = list;
    const isLive = this.view.query.has('live');
    const download = (/** @type {'jsonl' | 'csv'} */ kind, /** @type {string} */ label) => button(label, () => saveRecords(this.topic, records, String(list.query.format), kind),
      {icon: 'download', name: `Download the records shown as ${label}`, disabled: records.length === 0});
    const main = state === 'paused' ? button('Resume', () => void list.follow(), {icon: 'play'})
      : isLive ? button('Pause', () => list.stop('paused'), {icon: 'pause'}) : button('Live', () => this.setLive(true), {icon: 'play'});
    const second = isLive ? button('Stop', () => this.setLive(false), {icon: 'close'})
      : state === 'reading' && list.searches ? button('Cancel', () => list.stop('cancelled'), {icon: 'close'}) : button('Refresh', () => void this.load(), {icon: 'refresh'});
    return h('div.actions', main, second, download('jsonl', 'JSON lines'), download('csv', 'CSV'));
  }

  draw() {
    clearTimeout(this.timer);
    this.timer = 0;
    const {list, opened} = this;
    if (!list) return;
    const isLive = this.view.query.has('live');
    const isReading = list.state === 'reading';
    const next = list.searches ? 'Continue the search' : list.query.order === 'newest' ? 'Load older records' : 'Load more records';
    const footer = !isLive && list.more && (list.cursor || list.state === 'cancelled') && h('div.pager', button(next, () => void list.read(), {small: true, disabled: isReading}));
    patch(this.status, h('div.row.muted', {role: isReading || isLive ? null : 'status'}, statusOf(list)), this.actionsOf(list));
    patch(this.notices, noticesOf(list, isLive));
    patch(this.rows, table({label: 'Records', rows: list.records, key: idOf, columns: columnsOf(opened, () => this.draw()), empty: emptyOf(list), footer,
      below: (record) => opened.has(idOf(record)) && h('div.record-detail.stack', {key: idOf(record), 'data-keep': true})}));
    this.rows.dataset.state = list.state;
    this.rows.setAttribute('aria-busy', String(isReading));
    for (const place of this.rows.querySelectorAll('.record-detail:empty')) {
      const record = list.records.find((each) => idOf(each) === place.getAttribute('data-key'));
      if (record) showDetail(place, {topic: this.topic, format: String(list.query.format), edit: (edited) => this.send(edited)}, record);
    }
  }
}

/** @param {View} view */
export default async function show(view) {
  const {topic} = view.params;
  /** @type {RecordsPage | undefined} */
  let page = undefined;
  const query = link(withQuery(href`sql`, {query: `SELECT *\nFROM "${topic.replaceAll('"', '""')}"\nLIMIT 100`}), icon('sql'), 'Query');
  query.className = 'button';
  const loading = loadingState();
  const header = topicHeader(view, 'records', [query, button('Send a record', () => page?.send(), {kind: 'primary', icon: 'send', changes: true})]);
  header.load();
  append(view.root, header.elements, loading);
  const {length: partitions} = await get(path`/topics/${topic}/partitions`).finally(() => loading.remove());
  page = new RecordsPage(view, partitions);
  append(view.root, h('div.stack', page.controls.element,
    partitions > PARTITIONS_AT_ONCE && notice('info', `This topic has ${count(partitions)} partitions, and this page reads ${count(PARTITIONS_AT_ONCE)} at a time. Choose the others under Partition, or use Query to search them all.`),
    page.status, page.notices, page.rows));
  page.load();
}

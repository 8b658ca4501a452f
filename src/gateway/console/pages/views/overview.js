// The cluster at a glance: its health, its key figures and its throughput.
import {ApiError, get} from '../lib/api.js';
import {timeChart} from '../lib/chart.js';
import {append, h, patch} from '../lib/dom.js';
import {bytes, compact, count, percent, plural} from '../lib/format.js';
import {select} from '../lib/forms.js';
import {live} from '../lib/live.js';
import {table} from '../lib/table.js';
import {badge, columns, link, meter, notice, pageHeader, section, tiles} from '../lib/ui.js';
import {href} from '../lib/urls.js';
import {explanation, missingNotice, partitionsTile} from './cluster_parts.js';

/** @typedef {import('../lib/router.js').View} View */

/** @type {[minutes: string, label: string][]} */
const RANGES = [['5', 'Past 5 minutes'], ['60', 'Past hour'], ['1440', 'Past day'], ['10080', 'Past week']];
const LIVE_MS = 300_000;

/** @type {(text: string) => string} */
const capitalized = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** @type {(signal: AbortSignal) => Promise<any>} Null for a user without the right, as most users are. */
const loadHealth = (signal) => get('/api/v1/cluster/health', {signal}).catch((error) => {
  if (error instanceof ApiError && error.status === 403) return null;
  throw error;
});

/** @param {any} health */
function drawHealth(health) {
  if (health === null) return notice('info', 'To see the health of the cluster, you need Describe on the cluster.');
  const verdict = health.problems > 0 ? notice('bad', h('strong', `The cluster has ${plural(health.problems, 'problem')}.`))
    : health.healthy ? notice('good', h('strong', 'The cluster is healthy.'), ' All brokers are up, and all replicas are in sync.')
      : notice('info', 'No problem was found.');
  return [verdict, missingNotice(health), health.items.length > 0 && table({
    label: 'Findings', rows: /** @type {any[]} */ (health.items),
    footer: health.total > health.items.length && h('div.pager', h('span', h('code', 'taffrail cluster health'), ` lists ${count(health.total - health.items.length)} more.`)),
    columns: [
      {title: 'Finding', cell: ({severity, what}) => badge(capitalized(what), severity === 'problem' ? 'bad' : 'info')},
      {title: 'Where', cell: ({where, topic, places}) => [
        topic ? link(href`topics/${topic}/partitions`, where) : where === 'group 0' ? 'metadata log' : where, places.slice(where.length)]},
      {title: 'Cause and remedy', class: 'wide', cell: ({why}) => explanation(why)},
    ],
  })];
}

/** @param {any} cluster */
function drawFigures(cluster) {
  const away = cluster.brokers - cluster.brokers_up;
  return [tiles([
    {label: 'Brokers', href: href`brokers`, value: away > 0 ? `${cluster.brokers_up} of ${cluster.brokers}` : count(cluster.brokers),
      detail: away > 0 ? `${away} not responding` : 'all up', tone: away > 0 ? 'bad' : undefined},
    {label: 'Topics', href: href`topics`, value: count(cluster.topics), detail: 'without internal topics'},
    partitionsTile(cluster),
    {label: 'Records', value: count(cluster.records), detail: 'counted by offsets'},
    {label: 'Size', value: bytes(cluster.size_bytes), detail: 'of one replica each'},
  ]), missingNotice(cluster)];
}

/** @param {View} view */
function pastThroughput(view) {
  const range = () => RANGES.find(([minutes]) => minutes === view.query.get('minutes')) ?? RANGES[1];
  const chart = live(view, {
    every: 60_000,
    load: (signal) => get('/api/v1/cluster/throughput/history', {query: {minutes: range()[0]}, signal}),
    draw: ({begin, step_ms: step, records, records_ahead: ahead, missing}) => [
      timeChart({
        title: range()[1], from: begin, to: begin + Number(range()[0]) * 60_000, empty: 'Unknown',
        // Each step is drawn level, because its figure is an average.
        series: [{name: 'records/s', points: (records ?? []).flatMap((/** @type {number} */ each, /** @type {number} */ i) =>
          [begin + i * step, begin + (i + 1) * step - 1].map((ms) => [ms, Number(each) * 1000 / step]))}],
      }),
      h('p.hint', 'Counted from the timestamps of the stored records. Deleted records are not counted.',
        ahead > 0 && ` Not shown: ${plural(ahead, 'record')} at or after a timestamp in the future.`, missing.map((/** @type {string} */ each) => ` ${each}`)),
    ],
  });
  const chooser = select(RANGES, {'aria-label': 'Time range', value: range()[0], onchange: ({target}) => {
    view.setQuery({minutes: target.value === RANGES[1][0] ? null : target.value});
    chart.reload();
  }});
  return {chart, chooser};
}

/** @param {any} sample */
function drawBusiest(sample) {
  if (!sample?.busiest_topics.length) return null;
  return section('Busiest topics', table({
    label: 'Busiest topics', rows: /** @type {any[]} */ (sample.busiest_topics), key: (topic) => topic.name,
    columns: [
      {title: 'Topic', class: 'wide', cell: ({name}) => link(href`topics/${name}`, name)},
      {title: 'Share', cell: ({records}) => h('span.row', meter(records / sample.records), percent(records / sample.records))},
      {title: 'Records/s', number: true, cell: ({records}) => compact(records * 1000 / sample.elapsed_ms)},
    ],
  }));
}

/**
 * @param {View} view
 * @param {HTMLElement} busiest
 */
function liveThroughput(view, busiest) {
  const opened = Date.now();
  /** @type {[number, number | null][]} */
  let points = [];
  let loads = 0;
  return live(view, {
    every: 500,
    load: async (signal) => {
      // A sample takes seconds, so the empty chart is drawn before the first one.
      if (loads++ === 0) return null;
      const sample = await get('/api/v1/cluster/throughput', {query: {seconds: points.length === 0 ? 1 : 3}, signal});
      const [now, rate] = [Date.now(), sample.records === null ? null : sample.records * 1000 / sample.elapsed_ms];
      const begin = now - sample.elapsed_ms;
      const last = points.at(-1)?.[0];
      // Nothing was measured while the tab was hidden or the gateway was away.
      if (last !== undefined && begin - last > 10_000) points.push([last + 1, null]);
      if (last === undefined || begin - last > 10_000) points.push([begin, rate]);
      points = [...points.filter(([ms]) => ms > now - LIVE_MS), [now, rate]];
      return sample;
    },
    draw: (sample) => {
      patch(busiest, drawBusiest(sample));
      const from = Math.max(opened, Date.now() - LIVE_MS);
      return [
        timeChart({title: 'Now', series: [{name: 'records/s', points}], from, to: Math.max(Date.now(), from + 30_000), empty: sample ? 'Unknown' : 'Measuring…'}),
        h('p.hint', 'Measured from the end offsets while this page is open.',
          sample?.missing.map((/** @type {string} */ each) => ` ${each}`)),
      ];
    },
  });
}

/** @param {View} view */
export default function show(view) {
  const id = h('span');
  const busiest = h('div');
  const past = pastThroughput(view);
  append(view.root,
    pageHeader({title: 'Overview', description: id}),
    live(view, {every: 15_000, load: loadHealth, draw: drawHealth}),
    live(view, {load: (signal) => get('/api/v1/cluster', {signal}), draw: (cluster) => {
      patch(id, 'Cluster ', h('span.mono', cluster.id));
      return drawFigures(cluster);
    }}),
    section({title: 'Throughput', description: 'Records written to all topics, including transaction markers.', actions: past.chooser},
      columns(past.chart, liveThroughput(view, busiest))),
    busiest);
}

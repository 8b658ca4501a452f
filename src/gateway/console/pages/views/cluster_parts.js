// What the pages of the cluster, its brokers and its topics share.
import {h} from '../lib/dom.js';
import {bytes, count, duration} from '../lib/format.js';
import {badge, known, link, meter, notice} from '../lib/ui.js';
import {href} from '../lib/urls.js';

/** @typedef {import('../lib/ui.js').Tone} Tone */

/** @type {Record<string, [string, Tone]>} */
const HEALTH = {healthy: ['Healthy', 'good'], under_replicated: ['Under-replicated', 'warn'], no_leader: ['No leader', 'bad']};

/** @type {Record<string, [string, Tone, string]>} */
const BROKER_STATES = {
  up: ['Up', 'good', 'The broker is running.'],
  down: ['Down', 'bad', 'The other brokers have not heard from it recently.'],
  unreachable: ['Unreachable', 'bad', 'The cluster counts it as alive, but it does not respond to the gateway.'],
  draining: ['Draining', 'warn', 'Its leaderships are moving to other brokers.'],
  drained: ['Drained', 'warn', 'It gets no leaderships, and new replicas only if the other brokers are too few.'],
  retiring: ['Retiring', 'warn', 'Its replicas are moving to other brokers, and then it leaves the cluster.'],
};

/** @type {Record<string, string>} */
const SOURCES = {topic: 'This topic', broker: 'One broker', cluster: 'All brokers', static: 'Broker\'s file', default: 'Default'};

/** @type {(health: string) => HTMLElement} */
export const healthBadge = (health) => badge(...HEALTH[health]);

/** @type {(state: string) => HTMLElement} */
export const stateBadge = (state) => badge(...BROKER_STATES[state]);

/** @type {(id: number) => HTMLElement} */
export const brokerLink = (id) => link(href`brokers/${id}`, `Broker ${id}`);

/** @type {(id: number | null) => import('../lib/dom.js').Child} */
export const leaderLink = (id) => (id === null ? h('span.muted', 'none') : brokerLink(id));

/**
 * Says which figures of a response are unknown, and why.
 * @param {{missing: string[]}} response
 */
export function missingNotice({missing}) {
  return missing.length > 0 && notice('warn', missing.map((sentence) => h('p', sentence)));
}

/**
 * The replicas of a partition, each with its state.
 * @param {{replicas: number[], in_sync: number[], offline: number[]}} partition
 */
export function replicaBadges({replicas, in_sync: inSync, offline}) {
  return replicas.map((id) => {
    if (offline.includes(id)) return badge(`${id} down`, 'bad');
    return inSync.includes(id) ? badge(id, 'neutral', 'In sync') : badge(`${id} not in sync`, 'warn');
  });
}

/**
 * How full the file system of a data directory is.
 * @param {{state: string, total_bytes: number | null, free_bytes: number | null}} disk
 */
export function diskUse({state, total_bytes: total, free_bytes: free}) {
  if (state === 'failed') return badge('Failed', 'bad');
  if (total === null || free === null) return known(null);
  const used = 1 - Number(free) / Number(total);
  return h('span.row', meter(used, state === 'full' ? 'bad' : used > 0.85 ? 'warn' : 'info'),
    `${bytes(Number(total) - Number(free))} used, ${bytes(free)} free`, state === 'full' && badge('Full', 'bad'));
}

/** @type {(disks: {size_bytes: number | null}[] | null) => number | null} */
export const storedOn = (disks) => (!disks || disks.some((disk) => disk.size_bytes === null) ? null
  : disks.reduce((sum, disk) => sum + Number(disk.size_bytes), 0));

/**
 * What a config's number means, such as "7 d"; empty if the number says it already.
 * @param {string} name
 * @param {string} value
 */
export function meaningOf(name, value) {
  if (!/\.(ms|bytes)$/.test(name)) return '';
  if (value === '9223372036854775807' || (value === '-1' && /(^|log\.)retention\./.test(name))) return 'no limit';
  if (!/^\d{4,}$/.test(value)) return '';
  return name.endsWith('.ms') ? duration(Number(value)) : bytes(Number(value));
}

/** @type {import('../lib/table.js').Column<any>[]} */
export const CONFIG_COLUMNS = [
  {title: 'Config', sort: 'name', class: 'wide', cell: (config) => [h('span.mono', config.name), h('p.hint', config.help)]},
  {title: 'Value', cell: ({name, value, sensitive}) => (value
    ? [h('span.mono', value), meaningOf(name, value) && h('span.muted', ` (${meaningOf(name, value)})`)]
    : h('span.muted', sensitive ? 'hidden' : value === null ? 'not set' : 'empty'))},
  {title: 'Source', sort: 'source', class: 'nowrap',
    cell: ({source}) => (source === 'default' ? h('span.muted', SOURCES.default) : badge(SOURCES[source] ?? source, 'info'))},
];

export const RECORDS_HELP = 'The number of offsets. It includes the markers of transactions, and records that compaction has removed.';

/**
 * The tile that counts partitions, and says how many of them have a problem.
 * @param {{partitions: number, partitions_without_leader: number, partitions_under_replicated: number}} totals
 * @returns {{label: string, value: string, detail: string, tone?: Tone}}
 */
export function partitionsTile({partitions, partitions_without_leader: leaderless, partitions_under_replicated: behind}) {
  const problems = [leaderless > 0 && `${count(leaderless)} without a leader`, behind > 0 && `${count(behind)} under-replicated`];
  return {
    label: 'Partitions', value: count(partitions), tone: leaderless > 0 ? 'bad' : behind > 0 ? 'warn' : undefined,
    detail: problems.filter(Boolean).join(', ') || (partitions > 0 ? 'all in sync' : ''),
  };
}

/** @type {(why: string) => import('../lib/dom.js').Child} A finding quotes commands in backticks. It may begin with a name, so its case is kept. */
export const explanation = (why) => why.split('`').map((part, i) => (i % 2 === 1 ? h('code', part) : part));

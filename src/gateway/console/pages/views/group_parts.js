// What the pages of groups, queues and transactions share.
import {h, patch} from '../lib/dom.js';
import {count, duration} from '../lib/format.js';
import {pagedTable} from '../lib/table.js';
import {badge, emptyState, known, link} from '../lib/ui.js';
import {href, withQuery} from '../lib/urls.js';
import {missingNotice} from './cluster_parts.js';

/** @typedef {import('../lib/dom.js').Child} Child */
/** @typedef {import('../lib/ui.js').Tone} Tone */
/** @typedef {{cause: string, reason: string, advice: string, transactional_id: string | null, partitions?: number}} Stall */

/** @type {Record<string, [label: string, tone: 'info' | 'warn' | 'bad']>} */
export const CAUSES = {
  no_leader: ['No leader', 'bad'],
  rebalance: ['Rebalance', 'warn'],
  no_owner: ['No consumer', 'warn'],
  offset_out_of_range: ['Offset out of range', 'bad'],
  open_transaction: ['Open transaction', 'warn'],
  not_committing: ['Not committing', 'bad'],
  awaiting_commit: ['Awaiting a commit', 'info'],
  queue_stalled: ['Queue stalled', 'warn'],
};

/** @type {Record<string, Tone>} */
const TONES = {
  Stable: 'good', PreparingRebalance: 'warn', CompletingRebalance: 'warn', Assigning: 'warn', Reconciling: 'warn',
  Ongoing: 'info', PrepareCommit: 'warn', PrepareAbort: 'warn', CompleteCommit: 'good',
};

/** @param {string | null} state Kafka's name for the state of a group or of a transaction. */
export const stateBadge = (state) => (state === null ? null : badge(state, TONES[state]));

/** @param {string | null} state Kafka calls a group without members empty, however many records wait for it. */
export const queueStateBadge = (state) => stateBadge(state === 'Empty' ? 'No members' : state);

/** @param {string} name The empty name would leave nothing to click. */
export const groupLink = (name) => link(href`groups/${name}`, name || h('em', 'empty name'));

/** @param {string} name */
export const topicLink = (name) => link(href`topics/${name}`, name);

/** @type {(row: {topic: string, partition: number}, offset: number | bigint) => string} */
export const recordsHref = ({topic, partition}, offset) => withQuery(href`topics/${topic}`, {partition, offset});

/**
 * "0–3, 7"
 * @param {number[]} sorted
 */
function ranges(sorted) {
  const firsts = sorted.filter((index, i) => sorted[i - 1] !== index - 1);
  const lasts = sorted.filter((index, i) => sorted[i + 1] !== index + 1);
  return firsts.map((first, i) => (first === lasts[i] ? first : `${first}–${lasts[i]}`)).join(', ');
}

/** @param {{topic: string, partitions: number[]}[]} topics */
export function assignmentOf(topics) {
  return topics.length === 0 ? h('span.muted', 'none') : topics.map(({topic, partitions}) => h('div.assignment', topicLink(topic), ' ', ranges(partitions)));
}

/**
 * A figure that may be unknown, or known only for some partitions.
 * @param {any} row
 * @param {'lag' | 'lag_ms'} name
 * @returns {Child}
 */
export function lagFigure(row, name) {
  const isComplete = row[`${name}_complete`];
  if (row[name] === null) return isComplete ? h('span.muted', 'none') : known(null, row.why_incomplete);
  if (row[name] === 0 && isComplete === false) return known(null, row.why_incomplete);
  const text = (name === 'lag' ? count : duration)(row[name]);
  return isComplete === false ? h('span', {title: row.why_incomplete}, `≥ ${text}`) : text;
}

/** @type {(sort?: string) => import('../lib/table.js').Column<any>[]} */
export const lagColumns = (sort) => [
  {title: 'Lag', sort, number: true, cell: (row) => lagFigure(row, 'lag'),
    help: 'The offsets from the committed offset to the end. Transaction markers and removed records count too.'},
  {title: 'Time lag', number: true, cell: (row) => lagFigure(row, 'lag_ms'), help: 'The age of the first unread record.'},
];

const LAG_ORDINARY_MS = 60_000; // Readers commit only now and then, so they always have some lag.

/** @param {number | null} age Of the oldest record that is left, in milliseconds. */
export function lagBadge(age) {
  if (age === null) return badge('Behind');
  return badge(`${duration(age)} behind`, age < LAG_ORDINARY_MS ? 'neutral' : 'warn');
}

/**
 * @param {Stall | null | undefined} stall
 * @param {any} row A group or a partition.
 * @returns {Child}
 */
export function progressBadge(stall, row) {
  if (stall) return badge(...CAUSES[stall.cause], stall.reason);
  if (row.lag_ms === 0 && row.lag_ms_complete !== false) {
    return badge('Caught up', 'good', row.lag > 0 ? 'Only transaction markers, or aborted or removed records, are left.' : undefined);
  }
  return row.lag > 0 ? lagBadge(row.lag_ms) : '';
}

/** @param {any} group */
function topicsOf({first_topics: names, topic_count: total}) {
  if (total === null) return null;
  const shown = /** @type {string[]} */ (names).slice(0, 2);
  return [shown.map((name, i) => [i > 0 && ', ', topicLink(name)]), total > shown.length && h('span.muted.nowrap', ` and ${count(total - shown.length)} more`)];
}

/**
 * Names the reasons for the figures of `rows` that are unknown, which tooltips alone would hide from a keyboard.
 * @param {{missing: string[]}} response
 * @param {{why_incomplete: string | null}[]} rows
 */
export function gapsNotice({missing}, rows) {
  const reasons = [...new Set(rows.map((row) => row.why_incomplete))].filter((reason) => reason !== null);
  return missingNotice({missing: [...missing, ...reasons.slice(0, 3).map((reason) => `The lag is incomplete. ${reason}`)]});
}

/**
 * All groups, or those that read `topic`.
 * @param {import('../lib/router.js').View} view
 * @param {string} [topic]
 */
export function groupsTable(view, topic) {
  const states = ['Stable', 'Empty', 'PreparingRebalance', 'CompletingRebalance', 'Assigning', 'Reconciling'];
  const counts = h('div.row');
  return pagedTable(view, {
    label: 'Groups', path: withQuery('/api/v1/groups', {topic}), key: (group) => group.name, sort: 'name',
    filters: [{name: 'state', label: 'State', options: [['', 'All states'], ...states]}],
    actions: counts, above: (response) => gapsNotice(response, response.items),
    onload: (response) => patch(counts, Object.entries(response.states).map(([state, number]) => badge(`${count(number)} ${state}`, TONES[state]))),
    empty: emptyState('No groups to show',
      ['A group appears when a consumer joins it or commits an offset, as with ', h('code', `taffrail consume ${topic ?? 'TOPIC'} --group NAME`), '.']),
    columns: [
      {title: 'Group', sort: 'name', cell: (group) => (group.type === 'share' ? link(href`queues/${group.name}`, group.name) : groupLink(group.name))},
      {title: 'State', sort: 'state', cell: (group) => (group.type === 'share' ? queueStateBadge : stateBadge)(group.state)},
      {title: 'Protocol', sort: 'type', cell: (group) => group.type},
      {title: 'Members', number: true, cell: (group) => count(group.members)},
      topic ? {title: 'Partitions', number: true, cell: (group) => count(group.partitions)} : {title: 'Topics', cell: topicsOf},
      ...lagColumns('-lag'),
      {title: 'Progress', cell: (group) => progressBadge(group.stalls[0], group)},
    ],
  });
}

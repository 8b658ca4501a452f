// One queue: why it stands still, its records by state, and its partitions, members and configs.
import {get} from '../lib/api.js';
import {append, h, patch} from '../lib/dom.js';
import {count, exact, plural} from '../lib/format.js';
import {live} from '../lib/live.js';
import {pagedTable, table} from '../lib/table.js';
import {badge, emptyState, facts, link, notice, pageHeader, tabs, tiles} from '../lib/ui.js';
import {href, path, withQuery} from '../lib/urls.js';
import {meaningOf, missingNotice} from './cluster_parts.js';
import {assignmentOf, queueStateBadge, recordsHref, topicLink} from './group_parts.js';
import {CAUSES, COUNT_COLUMNS, STATES, lagFigure, oldestFigure, progressBadge} from './queue_parts.js';
import {redriveButton} from './queue_redrive.js';

/** @typedef {import('../lib/router.js').View} View */

/** @param {{cause: string, reason: string, advice: string, partitions: number}} stall */
function stallNotice({cause, reason, advice, partitions}) {
  const [label, tone] = CAUSES[cause];
  return notice(tone,
    h('p', h('strong', partitions > 0 ? `${label}: ${plural(partitions, 'partition')}.` : `${label}.`), ' ', reason),
    h('p', advice.split('`').map((part, i) => (i % 2 ? h('code', part) : part))));
}

/** @param {any} queue */
function deadLetters({configs, dead_letter_topic: topic, lacks_dead_letter_topic: isMissing}) {
  if (configs === null) return null;
  if (topic === null) return h('span.muted', 'none; a record that is given up is finished');
  return isMissing ? `${topic}, which does not exist` : topicLink(topic);
}

/** @param {any} queue */
function summaryOf(queue) {
  const topics = /** @type {string[]} */ (queue.topics).map((name, i) => [i > 0 && ', ', topicLink(name)]);
  return [
    queue.stalls.map(stallNotice),
    missingNotice(queue),
    tiles([
      {label: 'Lag', value: lagFigure(queue), detail: 'unfinished records'},
      ...STATES.map(([name, label, detail]) => ({label, value: count(queue[name]), detail})),
      {label: 'Oldest', value: oldestFigure(queue), detail: 'unfinished record'},
    ]),
    facts([
      ['Topics', queue.partitions === null ? null : topics.length > 0 ? topics : h('span.muted', 'none')],
      ['Members', count(queue.members)],
      ['Dead letters', deadLetters(queue)],
    ]),
  ];
}

/** @type {(view: View, address: string) => import('../lib/live.js').Live} */
const partitionsTable = (view, address) => pagedTable(view, {
  label: 'Partitions', path: `${address}/partitions`, key: (p) => `${p.topic} ${p.partition}`, sort: 'partition',
  empty: emptyState('No partitions to show', 'They appear when a member subscribes to a topic.'),
  columns: [
    {title: 'Topic', sort: 'partition', cell: (p) => topicLink(p.topic)},
    {title: 'Partition', number: true, cell: (p) => p.partition},
    {title: 'Members', number: true, cell: (p) => count(p.members)},
    {title: 'Start', number: true, help: 'All records below this offset are finished.',
      cell: (p) => (p.start_offset !== null && p.lag > 0 ? link(recordsHref(p, p.start_offset), exact(p.start_offset)) : exact(p.start_offset))},
    ...COUNT_COLUMNS,
    {title: 'Progress', cell: (p) => progressBadge(p.stall, p)},
  ],
});

/** @type {(view: View, address: string) => import('../lib/live.js').Live} */
const membersTable = (view, address) => pagedTable(view, {
  label: 'Members', path: `${address}/members`, key: (member) => member.id, sort: 'id',
  empty: emptyState('No members to show'),
  columns: [
    {title: 'Member', sort: 'id', class: 'mono', cell: (m) => m.id},
    {title: 'Client', sort: 'client_id', cell: (m) => m.client_id},
    {title: 'Host', sort: 'host', class: 'nowrap', cell: (m) => m.host},
    {title: 'Assignment', cell: (m) => assignmentOf(m.assignment)},
  ],
});

/** @param {{name: string, value: string, source: string}[] | null} configs */
const configsTable = (configs) => table({
  label: 'Configs', rows: configs ?? [], key: ({name}) => name, empty: emptyState('The configs are unknown'),
  columns: [
    {title: 'Config', class: 'mono', cell: ({name}) => name},
    {title: 'Value', cell: ({name, value}) => [h('span.mono', value), meaningOf(name, value) && h('span.muted', ` (${meaningOf(name, value)})`)]},
    {title: 'Source', cell: ({source}) => (source === 'group' ? badge('Queue', 'info') : h('span.muted', 'Default'))},
  ],
});

export const style = 'group.css';

/** @param {View} view */
export default function show(view) {
  const name = view.params.queue;
  const address = path`/api/v1/queues/${name}`;
  const tab = ['members', 'configs'].find((each) => each === view.query.get('tab')) ?? 'partitions';
  const [badges, actions, configs] = [h('span.row'), h('div.actions'), h('div')];
  const details = h('div.stack', tabs('Queue', ['Partitions', 'Members', 'Configs'].map((label) => ({
    label, current: label.toLowerCase() === tab, href: withQuery(href`queues/${name}`, {tab: label === 'Partitions' ? null : label.toLowerCase()}),
  }))), tab === 'configs' ? configs : (tab === 'members' ? membersTable : partitionsTable)(view, address));
  let wasLoaded = false;
  const load = async (/** @type {AbortSignal} */ signal) => {
    try {
      const queue = await get(address, {signal});
      wasLoaded = true;
      details.hidden = badges.hidden = actions.hidden = false;
      return queue;
    } catch (error) {
      // The error is shown once, in place of the summary.
      if (!signal.aborted && (!wasLoaded || [403, 404].includes(/** @type {any} */ (error).status))) details.hidden = badges.hidden = actions.hidden = true;
      throw error;
    }
  };
  /** @type {import('../lib/live.js').Live} */
  const summary = live(view, {load, draw: (queue) => {
    patch(badges, queueStateBadge(queue.state));
    patch(actions, redriveButton(queue, summary.reload));
    patch(configs, configsTable(queue.configs));
    return summaryOf(queue);
  }});
  append(view.root, pageHeader({title: name, crumbs: [['Queues', href`queues`]], badges, actions}), summary, details);
}

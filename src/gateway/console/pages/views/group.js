// One group: why it stands still, its lag, and its partitions, members and topics.
import {get, send} from '../lib/api.js';
import {append, h, patch} from '../lib/dom.js';
import {count, duration, exact, plural} from '../lib/format.js';
import {dialog} from '../lib/forms.js';
import {live} from '../lib/live.js';
import {navigate} from '../lib/router.js';
import {pagedTable} from '../lib/table.js';
import {badge, button, emptyState, link, notice, pageHeader, tabs, tiles, toast} from '../lib/ui.js';
import {href, path, withQuery} from '../lib/urls.js';
import {CAUSES, assignmentOf, gapsNotice, lagColumns, lagFigure, progressBadge, recordsHref, stateBadge, topicLink} from './group_parts.js';
import {resetOffsets} from './group_reset.js';

/** @typedef {import('../lib/router.js').View} View */

const UNKNOWN_OFFSETS = 'The offsets of the group are unknown.';

/** @param {import('./group_parts.js').Stall} stall */
function stallNotice({cause, reason, advice, transactional_id: id, partitions = 0}) {
  const [label, tone] = CAUSES[cause];
  return notice(tone,
    h('p', h('strong', partitions > 0 && cause !== 'awaiting_commit' ? `${label}: ${plural(partitions, 'partition stands', 'partitions stand')} still.` : `${label}.`), ' ', reason),
    h('p', advice.split('`').map((part, i) => (i % 2 ? h('code', part) : part)), id !== null && [' ', link(href`transactions/${id}`, 'Show the transaction')],
      cause === 'no_leader' && [' ', link(href`brokers`, 'Show the brokers')]));
}

/** @param {any} group */
function summaryOf(group) {
  return [
    group.stalls.map(stallNotice),
    gapsNotice(group, group.partitions === null ? [] : [group]),
    tiles([
      {label: 'Lag', value: lagFigure(group, 'lag'), detail: 'offsets before the end'},
      {label: 'Time lag', value: lagFigure(group, 'lag_ms'), detail: 'oldest unread record'},
      {label: 'Members', value: count(group.members), detail: group.assignor && `${group.assignor} assignor`},
      {label: 'Partitions', value: count(group.partitions), detail: group.partitions !== null && `in ${plural(group.topics.length, 'topic')}`},
      {label: 'Coordinator', value: group.coordinator === null ? null : link(href`brokers/${group.coordinator}`, `Broker ${group.coordinator}`),
        detail: group.epoch !== null && `group epoch ${group.epoch}`},
    ]),
  ];
}

/** @type {(view: View, address: string) => import('../lib/live.js').Live} */
const partitionsTable = (view, address) => pagedTable(view, {
  label: 'Partitions', path: `${address}/partitions`, key: (p) => `${p.topic} ${p.partition}`, sort: 'partition',
  search: 'Search partitions or members',
  empty: emptyState('No partitions to show', 'They appear when the group commits an offset, or a member is assigned a partition.'),
  columns: [
    {title: 'Topic', sort: 'partition', cell: (p) => topicLink(p.topic)},
    {title: 'Partition', number: true, cell: (p) => p.partition},
    {title: 'Member', sort: 'member', cell: (p) => (p.member === null ? h('span.muted', 'none') : h('span.truncate.member', {title: p.member}, p.member))},
    {title: 'Committed', number: true, cell: (p) => (p.committed_offset === null ? h('span.muted', 'none') : exact(p.committed_offset))},
    {title: 'Last commit', number: true, cell: (p) => (p.committed_offset === null ? '' : p.commit_age_ms === null ? null : `${duration(p.commit_age_ms)} ago`)},
    {title: 'End', number: true, cell: (p) => exact(p.end_offset)},
    ...lagColumns('-lag'),
    {title: 'Progress', cell: (p) => progressBadge(p.stall, p)},
    {title: 'Records', actions: true, cell: (p) => (p.first_unread_offset === null ? '' :
      h('a', {href: recordsHref(p, p.first_unread_offset), 'aria-label': `Unread records of ${p.topic}-${p.partition}`}, 'Unread'))},
  ],
});

/** @type {(view: View, address: string) => import('../lib/live.js').Live} */
const membersTable = (view, address) => pagedTable(view, {
  label: 'Members', path: `${address}/members`, key: (member) => member.id, sort: 'id',
  empty: emptyState('No members to show'),
  columns: [
    {title: 'Member', sort: 'id', cell: (m) => [h('span.mono', m.id), m.instance_id !== null && h('div.muted', 'instance ', m.instance_id)]},
    {title: 'Client', sort: 'client_id', cell: (m) => m.client_id},
    {title: 'Host', sort: 'host', class: 'nowrap', cell: (m) => m.host},
    {title: 'Assignment', sort: '-partitions', cell: (m) => [assignmentOf(m.assignment),
      m.target_assignment && JSON.stringify(m.target_assignment) !== JSON.stringify(m.assignment) &&
        h('div', badge('Changing to', 'warn'), ' ', assignmentOf(m.target_assignment))]},
    ...lagColumns('-lag'),
  ],
});

/**
 * @param {any} group
 * @param {any} topic
 */
function deleteOffsets({name}, topic) {
  return dialog({
    title: 'Delete these offsets?', danger: true, submit: 'Delete offsets',
    body: h('p', 'The group ', h('strong', name), ' will forget how far it has read ', h('strong', topic.name),
      '. If it reads the topic again, it begins where auto.offset.reset says. No record is deleted.'),
    action: async () => {
      const {partitions} = await send('DELETE', path`/api/v1/groups/${name}/offsets/${topic.name}`, undefined, {query: {offsets_digest: topic.offsets_digest}});
      toast(`The offsets of ${plural(partitions, 'partition')} were deleted.`);
    },
  });
}

/** @param {any} group */
async function deleteGroup({name, partitions, topics, offsets_digest: digest}) {
  const isDeleted = await dialog({
    title: 'Delete the group?', danger: true, submit: 'Delete group',
    body: h('p', 'The group ', h('strong', name), ` will be deleted, with its offsets in ${plural(partitions, 'partition')} of ${plural(topics.length, 'topic')}, `,
      'and in any topic that you may not describe. If its consumers return, they begin where auto.offset.reset says. No record is deleted.'),
    action: async () => {
      await send('DELETE', path`/api/v1/groups/${name}`, undefined, {query: {offsets_digest: digest}});
      toast(['The group ', h('strong', name), ' was deleted.']);
    },
  });
  if (isDeleted) navigate(href`groups`);
}

/** @param {any} group */
function whyUnchangeable(group) {
  if (group.offsets_digest === null) return UNKNOWN_OFFSETS;
  return group.members > 0 && 'The group has members. Stop them first.';
}

/**
 * @param {View} view
 * @param {() => any} shown The group as it was last loaded.
 * @param {(isChanged: boolean) => unknown} after
 */
function topicsTable(view, shown, after) {
  return pagedTable(view, {
    label: 'Topics', key: (topic) => topic.name, every: 0, empty: emptyState('No topics to show'),
    load: async ({search, offset, limit}) => {
      const all = /** @type {any[]} */ (shown()?.topics ?? []).filter(({name}) => name.toLowerCase().includes(String(search ?? '').toLowerCase()));
      return {items: all.slice(Number(offset), Number(offset) + Number(limit)), total: all.length};
    },
    columns: [
      {title: 'Topic', cell: (topic) => topicLink(topic.name)},
      {title: 'Partitions', number: true, cell: (topic) => count(topic.partitions)},
      ...lagColumns(),
      {title: 'Actions', actions: true, cell: (topic) => [
        button('Reset', () => resetOffsets(view, shown(), topic.name).then(after),
          {small: true, changes: true, disabled: whyUnchangeable(shown()), name: `Reset the offsets of ${topic.name}`}),
        button('Delete offsets', () => deleteOffsets(shown(), topic).then(after),
          {small: true, changes: true, disabled: topic.offsets_digest === null && UNKNOWN_OFFSETS, name: `Delete offsets of ${topic.name}`}),
      ]},
    ],
  });
}

export const style = 'group.css';

/** @param {View} view */
export default function show(view) {
  const name = view.params.group;
  const address = path`/api/v1/groups/${name}`;
  const tab = ['members', 'topics'].find((each) => each === view.query.get('tab')) ?? 'partitions';
  const [badges, actions] = [h('span.row'), h('div.actions')];
  /** @type {any} */
  let group = null;
  /** @type {(isChanged: boolean) => unknown} */
  const after = (isChanged) => isChanged && Promise.all([summary.reload(), list.reload()]);
  const list = tab === 'topics' ? topicsTable(view, () => group, after) : (tab === 'members' ? membersTable : partitionsTable)(view, address);
  const details = h('div.stack', tabs('Group', ['Partitions', 'Members', 'Topics'].map((label) => ({
    label, current: label.toLowerCase() === tab, href: withQuery(href`groups/${name}`, {tab: label === 'Partitions' ? null : label.toLowerCase()}),
  }))), list);
  const load = async (/** @type {AbortSignal} */ signal) => {
    try {
      group = await get(address, {signal});
    } catch (error) {
      // The error is shown once, in place of the summary.
      if (!signal.aborted && (group === null || [403, 404].includes(/** @type {any} */ (error).status))) details.hidden = actions.hidden = badges.hidden = true;
      throw error;
    }
    details.hidden = actions.hidden = badges.hidden = false;
    if (tab === 'topics') await list.reload();
    return group;
  };
  const summary = live(view, {load, draw: () => {
    const disabled = whyUnchangeable(group);
    patch(badges, stateBadge(group.state), group.type && badge(`${group.type} protocol`),
      group.protocol_type && group.protocol_type !== 'consumer' && badge(group.protocol_type));
    patch(actions,
      button('Reset offsets', () => resetOffsets(view, group).then(after), {icon: 'refresh', changes: true, disabled}),
      button('Delete group', () => deleteGroup(group), {kind: 'danger', icon: 'trash', changes: true, disabled}));
    return summaryOf(group);
  }});
  append(view.root, pageHeader({title: name || 'Group with an empty name', crumbs: [['Groups', href`groups`]], badges, actions}), summary, details);
}

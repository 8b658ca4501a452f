// One transactional id: its open transaction, that transaction's partitions, and the groups that it holds back.
import {get, send} from '../lib/api.js';
import {append, h, patch} from '../lib/dom.js';
import {count, duration, exact, plural, time} from '../lib/format.js';
import {dialog} from '../lib/forms.js';
import {live} from '../lib/live.js';
import {pagedTable} from '../lib/table.js';
import {badge, button, emptyState, known, link, pageHeader, section, tiles, toast} from '../lib/ui.js';
import {href, path} from '../lib/urls.js';
import {missingNotice} from './cluster_parts.js';
import {groupLink, recordsHref, stateBadge, topicLink} from './group_parts.js';

/** @param {any} shown */
function abort({id, partitions, producer_id: producer, producer_epoch: epoch, start_timestamp: started}) {
  return dialog({
    title: 'Abort the transaction?', danger: true, submit: 'Abort transaction',
    body: h('p', 'The transaction of ', h('strong', id), ` that began at ${time(started)} will be aborted. Its records in ${plural(partitions, 'partition')} `,
      'can then never be committed. Its producer gets an error, as after a timeout.'),
    action: async () => {
      await send('POST', path`/api/v1/transactions/${id}/abort`, {producer_id: producer, producer_epoch: epoch, start_timestamp: started});
      toast('The transaction has ended.');
    },
  });
}

/** @param {any} shown */
function summaryOf(shown) {
  const isOpen = shown.age_ms !== null;
  const left = shown.timeout_ms - shown.age_ms;
  return tiles([
    {label: 'Open for', value: isOpen ? duration(shown.age_ms) : h('span.muted', 'not open'), detail: isOpen && `since ${time(shown.start_timestamp)}`,
      tone: isOpen && left < 0 ? 'bad' : undefined},
    {label: 'Timeout', value: duration(shown.timeout_ms), detail: shown.state === 'Ongoing' && (left > 0 ? `aborted in ${duration(left)}` : 'overdue')},
    {label: 'Partitions', value: count(shown.partitions)},
    {label: 'Producer', value: exact(shown.producer_id), detail: `epoch ${shown.producer_epoch}`},
    {label: 'Coordinator', value: link(href`brokers/${shown.coordinator}`, `Broker ${shown.coordinator}`)},
  ]);
}

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  const id = view.params.transaction;
  const address = path`/api/v1/transactions/${id}`;
  const [badges, actions] = [h('span.row'), h('div.actions')];
  const groups = pagedTable(view, {
    label: 'Groups held back', path: `${address}/groups`, prefix: 'groups_', key: (group) => group.name, sort: '-waiting', above: missingNotice,
    search: 'Search groups', empty: emptyState('No group is held back'),
    columns: [
      {title: 'Group', sort: 'name', cell: (group) => groupLink(group.name)},
      {title: 'State', cell: (group) => stateBadge(group.state)},
      {title: 'Progress', sort: '-waiting', cell: (group) => (group.waiting_partitions > 0 ?
        badge(`Waits in ${plural(group.waiting_partitions, 'partition')}`, 'warn') : badge('Has earlier records to read'))},
      {title: 'Partitions', number: true, cell: (group) => count(group.partitions)},
      {title: 'Offsets held back', number: true, cell: (group) => count(group.held_offsets)},
    ],
  });
  const partitions = pagedTable(view, {
    label: 'Partitions', path: `${address}/partitions`, key: (p) => `${p.topic} ${p.partition}`, above: missingNotice, search: false,
    empty: emptyState('No transaction is open'),
    columns: [
      {title: 'Topic', cell: (p) => [topicLink(p.topic), p.topic === '__consumer_offsets' && badge('commits offsets of a group')]},
      {title: 'Partition', number: true, cell: (p) => p.partition},
      {title: 'First offset', number: true, cell: (p) => (p.first_offset === null ?
        known(null, 'The transaction has no record here yet, or the right Read on one of its topics is missing.') :
        link(recordsHref(p, p.first_offset), exact(p.first_offset)))},
      {title: 'Last stable offset', number: true, help: 'Consumers with read_committed stop here.', cell: (p) => exact(p.last_stable_offset)},
      {title: 'End', number: true, cell: (p) => exact(p.end_offset)},
    ],
  });
  const details = h('div.stack', {hidden: true},
    section({title: 'Groups held back', description: 'Consumers with read_committed cannot pass the first record of an open transaction.'}, groups),
    section('Partitions', partitions));
  /** @type {import('../lib/live.js').Live} */
  const summary = live(view, {load: (signal) => get(address, {signal}), draw: (shown) => {
    const reload = () => Promise.all([summary, groups, partitions].map((part) => part.reload()));
    details.hidden = shown.age_ms === null;
    patch(badges, stateBadge(shown.state));
    patch(actions, button('Abort transaction', async () => await abort(shown) && reload(),
      {kind: 'danger', changes: true, disabled: shown.state !== 'Ongoing' && 'No transaction is ongoing.'}));
    return summaryOf(shown);
  }});
  append(view.root, pageHeader({title: id, crumbs: [['Transactions', href`transactions`]], badges, actions}), summary, details);
}

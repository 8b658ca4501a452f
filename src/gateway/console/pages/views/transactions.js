// The list of transactional ids, and the search for hanging transactions.
import {get, send} from '../lib/api.js';
import {append, fill, h} from '../lib/dom.js';
import {count, duration, exact} from '../lib/format.js';
import {dialog} from '../lib/forms.js';
import {live} from '../lib/live.js';
import {pagedTable, table} from '../lib/table.js';
import {button, emptyState, link, pageHeader, section, toast} from '../lib/ui.js';
import {href} from '../lib/urls.js';
import {missingNotice} from './cluster_parts.js';
import {recordsHref, stateBadge, topicLink} from './group_parts.js';

/** @param {any} hanging */
function abortHanging({topic, partition, producer_id: producer, first_offset: first}) {
  return dialog({
    title: 'Abort the hanging transaction?', danger: true, submit: 'Abort transaction',
    body: h('p', `The records that producer ${producer} has written to `, h('strong', `${topic}-${partition}`),
      ` from offset ${first} on can then never be committed. Its other partitions are not affected.`),
    action: async () => {
      await send('POST', '/api/v1/hanging-transactions/abort', {topic, partition, producer_id: producer, first_offset: first});
      toast('The transaction was aborted.');
    },
  });
}

/** @param {import('../lib/router.js').View} view */
function hangingTable(view) {
  /** @type {import('../lib/live.js').Live} */
  const found = live(view, {every: 0, load: (signal) => get('/api/v1/hanging-transactions', {signal}), draw: ({items}) => table({
    label: 'Hanging transactions', rows: /** @type {any[]} */ (items), empty: emptyState('No transaction hangs', 'Partitions without a leader were not searched.'),
    columns: [
      {title: 'Topic', cell: (row) => topicLink(row.topic)},
      {title: 'Partition', number: true, cell: (row) => row.partition},
      {title: 'First offset', number: true, cell: (row) => link(recordsHref(row, row.first_offset), exact(row.first_offset))},
      {title: 'Producer', number: true, cell: (row) => exact(row.producer_id)},
      {title: 'Epoch', number: true, cell: (row) => row.producer_epoch},
      {title: 'Actions', actions: true, cell: (row) => button('Abort', async () => await abortHanging(row) && found.reload(),
        {small: true, changes: true, name: `Abort in ${row.topic}-${row.partition}`})},
    ],
  })});
  return found;
}

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  const hanging = h('div');
  append(view.root, pageHeader({title: 'Transactions'}),
    pagedTable(view, {
      label: 'Transactions', path: '/api/v1/transactions', key: (row) => row.id, sort: '-age', above: missingNotice,
      filters: [{name: 'open', label: 'State', options: [['', 'All states'], ['true', 'Only open']]}],
      empty: emptyState('No transactions to show', ['A producer with a transactional id appears here, as with ', h('code', 'taffrail produce TOPIC --txn ID'), '.']),
      columns: [
        {title: 'Transactional id', sort: 'id', cell: (row) => link(href`transactions/${row.id}`, row.id)},
        {title: 'State', sort: 'state', cell: (row) => stateBadge(row.state)},
        {title: 'Open for', sort: '-age', number: true, cell: (row) => (row.age_ms === null ? '' : duration(row.age_ms))},
        {title: 'Timeout', number: true, cell: (row) => duration(row.timeout_ms)},
        {title: 'Partitions', number: true, cell: (row) => (row.age_ms === null ? '' : count(row.partitions))},
        {title: 'Producer', number: true, cell: (row) => exact(row.producer_id)},
        {title: 'Epoch', number: true, cell: (row) => row.producer_epoch},
        {title: 'Coordinator', class: 'nowrap', cell: (row) => link(href`brokers/${row.coordinator}`, `Broker ${row.coordinator}`)},
      ],
    }),
    section({
      title: 'Hanging transactions',
      description: 'A transaction hangs if it is open in a partition, but no coordinator will end it. An unclean election can cause this.',
      actions: button('Search all partitions', () => fill(hanging, hangingTable(view)), {icon: 'search'}),
    }, hanging));
}

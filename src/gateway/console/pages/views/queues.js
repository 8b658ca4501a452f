// The list of queues, which are share groups.
import {append, h} from '../lib/dom.js';
import {count} from '../lib/format.js';
import {pagedTable} from '../lib/table.js';
import {emptyState, link, pageHeader} from '../lib/ui.js';
import {href} from '../lib/urls.js';
import {missingNotice} from './cluster_parts.js';
import {queueStateBadge} from './group_parts.js';
import {COUNT_COLUMNS, progressBadge} from './queue_parts.js';

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  append(view.root, pageHeader({title: 'Queues'}), pagedTable(view, {
    label: 'Queues', path: '/api/v1/queues', key: (queue) => queue.name, sort: 'name', above: missingNotice,
    empty: emptyState('No queues to show', ['A queue appears when a share consumer joins its group, or with ', h('code', 'taffrail queue create'), '.']),
    columns: [
      {title: 'Queue', sort: 'name', cell: (queue) => link(href`queues/${queue.name}`, queue.name)},
      {title: 'State', sort: 'state', cell: (queue) => queueStateBadge(queue.state)},
      {title: 'Members', number: true, cell: (queue) => count(queue.members)},
      ...COUNT_COLUMNS,
      {title: 'Progress', cell: (queue) => progressBadge(queue.stalls[0], queue)},
    ],
  }));
}

// The list of topics.
import {append} from '../lib/dom.js';
import {bytes, count} from '../lib/format.js';
import {pagedTable} from '../lib/table.js';
import {badge, button, emptyState, link, pageHeader} from '../lib/ui.js';
import {href} from '../lib/urls.js';
import {RECORDS_HELP, healthBadge, missingNotice} from './cluster_parts.js';
import {createTopic, deleteTopic, whyFixed} from './topic_actions.js';

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  /** @type {import('../lib/live.js').Live} */
  const list = pagedTable(view, {
    label: 'Topics', path: '/api/v1/topics', key: (topic) => topic.id, sort: 'name', above: missingNotice,
    filters: [{name: 'internal', label: 'Internal topics', options: [['false', 'Hide internal topics'], ['true', 'Show internal topics']]}],
    empty: emptyState('No topics yet', 'Create a topic, or write a record to it. Only the topics that you may describe are listed.'),
    columns: [
      {title: 'Name', sort: 'name', cell: ({name, internal}) => [link(href`topics/${name}`, name), internal && badge('internal')]},
      {title: 'Health', sort: 'health', cell: ({health}) => healthBadge(health)},
      {title: 'Partitions', sort: '-partitions', number: true, cell: ({name, partitions}) => link(href`topics/${name}/partitions`, count(partitions))},
      {title: 'Replicas', sort: '-replication_factor', number: true, cell: (topic) => count(topic.replication_factor)},
      {title: 'Records', sort: '-records', number: true, help: RECORDS_HELP, cell: (topic) => count(topic.records)},
      {title: 'Size', sort: '-size_bytes', number: true, help: 'The size of one replica of each partition.', cell: (topic) => bytes(topic.size_bytes)},
      {title: 'Actions', actions: true, cell: (topic) => button(`Delete ${topic.name}`, () => deleteTopic(topic, list.reload),
        {kind: 'quiet', icon: 'trash', iconOnly: true, small: true, changes: true, disabled: whyFixed(topic)})},
    ],
  });
  append(view.root, pageHeader({title: 'Topics', actions: button('Create topic', createTopic, {kind: 'primary', icon: 'plus', changes: true})}), list);
}

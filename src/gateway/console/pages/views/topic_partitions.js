// A topic's figures and partitions, and the actions on the topic.
import {get} from '../lib/api.js';
import {append, h, patch} from '../lib/dom.js';
import {bytes, count, exact} from '../lib/format.js';
import {live} from '../lib/live.js';
import {pagedTable} from '../lib/table.js';
import {button, link, tiles} from '../lib/ui.js';
import {href, path} from '../lib/urls.js';
import {RECORDS_HELP, healthBadge, leaderLink, missingNotice, partitionsTile, replicaBadges} from './cluster_parts.js';
import {topicButtons, trimPartition} from './topic_actions.js';
import {topicHeader} from './topic_header.js';

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  const name = view.params.topic;
  const actions = h('div.actions');
  const header = topicHeader(view, 'partitions', actions);
  const changed = () => Promise.all([summary.reload(), list.reload()]);
  /** @type {import('../lib/live.js').Live} */
  const summary = live(view, {
    // The list below shows the same error.
    load: (signal) => get(path`/api/v1/topics/${name}`, {signal}).catch((error) => ([403, 404].includes(error.status) ? null : Promise.reject(error))),
    draw: (topic) => {
      header.show(topic);
      patch(actions, topic && topicButtons(topic, changed));
      return topic && [tiles([
        partitionsTile(topic),
        {label: 'Replicas', value: count(topic.replication_factor), detail: 'of each partition'},
        {label: 'Records', value: count(topic.records), detail: 'counted by offsets'},
        {label: 'Size', value: bytes(topic.size_bytes), detail: 'of one replica each'},
        {label: 'Id', value: h('span.mono', topic.id)},
      ]), missingNotice(topic)];
    },
  });
  /** @type {import('../lib/live.js').Live} */
  const list = pagedTable(view, {
    label: 'Partitions', search: false, sort: 'partition', key: ({partition}) => partition,
    load: async (query, signal) => {
      const page = await get(path`/api/v1/topics/${name}/partitions`, {query, signal});
      return {...page, items: page.items.map((/** @type {any} */ item) => ({...item, id: page.topic_id}))};
    },
    columns: [
      {title: 'Partition', sort: 'partition', class: 'nowrap', help: 'Each partition\'s page shows its Raft state.',
        cell: ({partition}) => link(href`topics/${name}/partitions/${partition}`, `Partition ${partition}`)},
      {title: 'Health', sort: 'health', cell: ({health}) => healthBadge(health)},
      {title: 'Leader', sort: 'leader', class: 'nowrap', cell: ({leader}) => leaderLink(leader)},
      {title: 'Replicas', help: 'A replica is in sync unless it is marked. The first is the preferred leader.', cell: (partition) => replicaBadges(partition)},
      {title: 'First offset', number: true, cell: (partition) => exact(partition.begin_offset)},
      {title: 'End offset', number: true, help: 'The offset of the next record.', cell: (partition) => exact(partition.end_offset)},
      {title: 'Records', sort: '-records', number: true, help: RECORDS_HELP, cell: (partition) => count(partition.records)},
      {title: 'Size', sort: '-size_bytes', number: true, help: 'The size of its largest replica.', cell: (partition) => bytes(partition.size_bytes)},
      {title: 'Actions', actions: true, cell: (row) => button(`Delete records of partition ${row.partition}`, () => trimPartition({name, id: row.id}, row, changed), {
        kind: 'quiet', icon: 'trash', iconOnly: true, small: true, changes: true,
        disabled: row.records === null ? 'The offsets are unknown.' : row.records === 0 && 'The partition has no records.',
      })},
    ],
  });
  append(view.root, header.elements, summary, list);
}

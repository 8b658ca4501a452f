// The brokers, and the Raft group in which they keep the cluster's metadata.
import {append, h} from '../lib/dom.js';
import {bytes, count} from '../lib/format.js';
import {pagedTable} from '../lib/table.js';
import {pageHeader, section} from '../lib/ui.js';
import {balancing} from './balancing.js';
import {brokerLink, diskUse, missingNotice, stateBadge, storedOn} from './cluster_parts.js';
import {raftState} from './raft.js';

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  append(view.root,
    pageHeader({title: 'Brokers'}),
    pagedTable(view, {
      label: 'Brokers', path: '/api/v1/brokers', key: (broker) => broker.id, sort: 'id', search: false, above: missingNotice,
      columns: [
        {title: 'Broker', sort: 'id', class: 'nowrap', cell: ({id}) => brokerLink(id)},
        {title: 'State', cell: ({state}) => stateBadge(state)},
        {title: 'Version', class: 'nowrap', cell: ({version}) => version},
        {title: 'Address', class: 'mono', cell: ({address}) => address},
        {title: 'Rack', cell: ({rack}) => rack ?? h('span.muted', 'none')},
        {title: 'Leaders', sort: '-leaders', number: true, cell: ({leaders}) => count(leaders)},
        {title: 'Replicas', sort: '-replicas', number: true, cell: ({replicas}) => count(replicas)},
        {title: 'Size', number: true, help: 'The size of its replicas.', cell: ({disks}) => bytes(storedOn(disks))},
        {title: 'Disks', class: 'nowrap', cell: ({disks}) => disks?.map((/** @type {any} */ disk) => h('div', {title: disk.path}, diskUse(disk)))},
      ],
    }),
    section({title: 'Balancing', description: 'The cluster spreads replicas and leaders over its brokers.'}, balancing(view)),
    section({title: 'Metadata', description: 'The brokers keep topics, configs and users in the metadata log. Its leader is the controller.'},
      raftState(view, '/api/v1/cluster/raft', {hasRecords: false})));
}

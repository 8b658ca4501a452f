// The Raft state of a partition.
import {append} from '../lib/dom.js';
import {pageHeader} from '../lib/ui.js';
import {href, path} from '../lib/urls.js';
import {raftState} from './raft.js';

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  const {topic, partition} = view.params;
  append(view.root,
    pageHeader({
      title: `Partition ${partition}`, crumbs: [['Topics', href`topics`], [topic, href`topics/${topic}/partitions`]],
      description: 'The replicas form a Raft group, and report their state every second. An entry of the log holds a batch of records or a command, so indexes differ from offsets.',
    }),
    raftState(view, path`/api/v1/topics/${topic}/partitions/${partition}/raft`, {hasRecords: true}));
}

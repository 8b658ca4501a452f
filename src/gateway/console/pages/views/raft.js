// The state of a Raft group, as its replicas report it every second.
import {get} from '../lib/api.js';
import {h} from '../lib/dom.js';
import {count, duration, exact} from '../lib/format.js';
import {live} from '../lib/live.js';
import {table} from '../lib/table.js';
import {badge, notice, tiles} from '../lib/ui.js';
import {brokerLink} from './cluster_parts.js';

/** @type {Record<string, [string, import('../lib/ui.js').Tone]>} */
const ROLES = {'leader': ['Leader', 'good'], 'follower': ['Follower', 'neutral'], 'pre-candidate': ['Pre-candidate', 'warn'], 'candidate': ['Candidate', 'warn']};

/** @type {import('../lib/table.js').Column<any>[]} */
const COLUMNS = [
  {title: 'Replica', class: 'nowrap', cell: ({broker, disk}) => h('span', {title: disk && `Disk ${disk}`}, brokerLink(broker))},
  {title: 'Role', cell: ({role}) => role && badge(...ROLES[role] ?? [role])},
  {title: 'Membership', help: 'A learner receives the log, but does not vote.', cell: ({membership}) => membership && (membership === 'voter' ? 'Voter' : 'Learner')},
  {title: 'Term', number: true, cell: (replica) => exact(replica.term)},
  {title: 'Last index', number: true, help: 'The last entry of its log.', cell: (replica) => exact(replica.last_index)},
  {title: 'On disk', number: true, help: 'The last entry that it has synced to its disk.', cell: (replica) => exact(replica.durable_index)},
  {title: 'Committed', number: true, help: 'The last entry that it knows to be committed.', cell: (replica) => exact(replica.commit_index)},
  {title: 'Acknowledged', number: true, help: 'The last entry that the leader knows to be on its disk.', cell: (replica) => exact(replica.match_index)},
  {title: 'Lag', number: true, help: 'The entries of the leader that it has not acknowledged.', cell: (replica) => count(replica.lag_entries)},
  {title: 'Last response', number: true, help: 'When the leader last heard from it.',
    cell: ({role, silent_ms: ms}) => (role === 'leader' ? '' : ms === null ? null : `${duration(ms)} ago`)},
];

/**
 * @param {any} state
 * @param {boolean} hasRecords
 */
function draw(state, hasRecords) {
  const replicas = /** @type {any[]} */ (state.replicas);
  const voters = replicas.filter(({membership}) => membership === 'voter');
  const responding = voters.filter(({role}) => role !== null).length;
  const majority = Math.floor(voters.length / 2) + 1;
  const isKnown = state.term !== null;
  return [
    isKnown && state.leader === null && notice('bad', h('strong', 'The group has no leader, so it takes no writes. '),
      responding < majority ? `An election needs ${majority} of its ${voters.length} voters.` : 'An election is under way.'),
    tiles([
      {label: 'Leader', value: !isKnown ? null : state.leader === null ? 'none' : `Broker ${state.leader}`, tone: state.leader === null ? 'bad' : undefined},
      {label: 'Term', value: exact(state.term), detail: 'rises with each election'},
      {label: 'Commit index', value: exact(state.commit_index), detail: 'the last committed entry'},
      hasRecords && {label: 'High watermark', value: exact(state.high_watermark), detail: 'the offset after that entry'},
      {label: 'Voters responding', value: isKnown ? `${responding} of ${voters.length}` : null, detail: isKnown && `a majority is ${majority}`,
        tone: responding < majority ? 'bad' : responding < voters.length ? 'warn' : undefined},
    ]),
    table({label: 'Replicas', columns: COLUMNS, rows: replicas, key: ({broker, disk}) => `${broker} ${disk}`, below: ({problem}) => problem}),
  ];
}

/**
 * @param {import('../lib/router.js').View} view
 * @param {string} address
 * @param {{hasRecords: boolean}} options
 */
export function raftState(view, address, {hasRecords}) {
  return live(view, {every: 1000, load: (signal) => get(address, {signal}), draw: (state) => draw(state, hasRecords)});
}

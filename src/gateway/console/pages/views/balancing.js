// The state of the balancer, and the progress of each partition that moves.
import {h} from '../lib/dom.js';
import {bytes, count, plural} from '../lib/format.js';
import {pagedTable} from '../lib/table.js';
import {badge, emptyState, link, meter} from '../lib/ui.js';
import {href} from '../lib/urls.js';

/** @type {Record<string, [string, import('../lib/ui.js').Tone]>} */
const STATES = {
  balanced: ['Balanced', 'good'], balancing: ['Balancing', 'info'], paused: ['Paused', 'warn'], stopped: ['Stopped', 'neutral'], blocked: ['Blocked', 'bad'],
};

/** @param {{state: string, reason: string | null, running_moves: number, waiting_moves: number, remaining_bytes: number}} status */
function summary({state, reason, running_moves: running, waiting_moves: waiting, remaining_bytes: remaining}) {
  const [label, tone] = STATES[state] ?? [state, 'neutral'];
  return h('p.row', badge(label, tone), reason && h('span', `because ${reason}.`), running + waiting > 0 &&
    h('span', `${plural(running, 'move')} running, ${count(waiting)} waiting`, remaining > 0 && `, ${bytes(remaining)} to copy`));
}

/**
 * @param {{topic: string, partition: number, from: number[], to: number[], goal: string, state: string,
 *     total_bytes: number | null, copied_bytes: number | null}} move
 */
function progress({total_bytes: total, copied_bytes: copied}) {
  if (total === null) return null;
  return total > 0 ? h('span.row', meter(Number(copied) / Number(total)), `${bytes(copied)} of ${bytes(total)}`) : h('span.muted', 'nothing to copy');
}

/** @param {import('../lib/router.js').View} view */
export function balancing(view) {
  return pagedTable(view, {
    label: 'Moves', path: '/api/v1/cluster/balance', prefix: 'moves_', search: false, above: summary,
    key: ({topic, partition, from, to}) => `${topic} ${partition} ${from} ${to}`, empty: emptyState('No partition is moving'),
    columns: [
      {title: 'Partition', cell: ({topic, partition}) => link(href`topics/${topic}/partitions/${partition}`, `${topic}-${partition}`)},
      {title: 'From brokers', cell: ({from}) => from.join(', ')},
      {title: 'To brokers', cell: ({to}) => to.join(', ')},
      {title: 'Goal', cell: ({goal}) => goal},
      {title: 'State', cell: ({state}) => (state === 'running' ? badge('Running', 'info') : badge('Waiting'))},
      {title: 'Copied', class: 'nowrap', cell: progress},
    ],
  });
}

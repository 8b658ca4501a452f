// What the pages of queues share.
import {h} from '../lib/dom.js';
import {count, duration} from '../lib/format.js';
import {badge} from '../lib/ui.js';
import {lagBadge} from './group_parts.js';

/** @typedef {import('../lib/dom.js').Child} Child */

/** @type {Record<string, [label: string, tone: 'warn' | 'bad']>} */
export const CAUSES = {
  refused: ['Refused', 'bad'],
  unavailable: ['No leader', 'bad'],
  no_dead_letter_topic: ['No dead-letter topic', 'bad'],
  held_back: ['Held back', 'warn'],
  no_members: ['No workers', 'warn'],
};

/** @type {[name: string, label: string, meaning: string][]} */
export const STATES = [
  ['new', 'New', 'never delivered'],
  ['locked', 'Locked', 'held by a worker'],
  ['waiting', 'Waiting', 'for a retry or a time'],
  ['dying', 'Dying', 'dead letter not yet written'],
];

/** @type {(row: any) => Child} The row is a queue or a partition. */
export function lagFigure({lag, lag_complete: isComplete}) {
  if (isComplete) return count(lag ?? 0);
  return lag ? `≥ ${count(lag)}` : null;
}

/** @type {(row: any) => Child} */
export const oldestFigure = (row) => (row.lag === 0 && row.lag_complete ? h('span.muted', 'none') : duration(row.oldest_age_ms));

/** @type {import('../lib/table.js').Column<any>[]} */
export const COUNT_COLUMNS = [
  {title: 'Lag', sort: '-lag', number: true, cell: lagFigure, help: 'The records that are not finished.'},
  ...STATES.map(([name, title, help]) => ({title, help, number: true, cell: (/** @type {any} */ row) => count(row[name])})),
  {title: 'Oldest', number: true, cell: oldestFigure, help: 'The age of the oldest unfinished record.'},
];

/**
 * @param {{cause: string, reason: string} | null | undefined} stall
 * @param {any} row
 * @returns {Child}
 */
export function progressBadge(stall, row) {
  if (stall) return badge(...CAUSES[stall.cause], stall.reason);
  if (row.lag > 0) return row.lag === row.waiting ? badge('Waiting', 'neutral', 'All unfinished records wait for a retry or a time.') : lagBadge(row.oldest_age_ms);
  return row.lag === 0 && row.lag_complete ? badge('Caught up', 'good') : '';
}

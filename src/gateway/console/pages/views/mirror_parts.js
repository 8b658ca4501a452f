// What the list of mirrors and the page of one mirror share.
import {count, duration} from '../lib/format.js';
import {badge} from '../lib/ui.js';

/** @type {Record<string, [label: string, tone: import('../lib/ui.js').Tone]>} */
const STATES = {
  empty: ['No topics', 'neutral'], promoted: ['Promoted', 'neutral'], sealed: ['Sealed', 'warn'],
  following: ['Following', 'good'], incomplete: ['Incomplete', 'info'], first_copy: ['First copy', 'info'],
  promoting: ['Promoting', 'info'], retrying: ['Retrying', 'warn'], paused: ['Paused', 'warn'],
  unknown: ['No leader', 'bad'], stopped: ['Stopped', 'bad'],
};

/** @param {any} row */
export const mirrorBadge = ({state}) => badge(...STATES[state]);

/** @type {import('../lib/table.js').Column<any>} */
export const LAG = {title: 'Lag', number: true, help: 'The offsets that are known to be left to copy.', cell: (row) => count(row.lag)};

/** @type {import('../lib/table.js').Column<any>} */
export const DELAY = {title: 'Delay', number: true, help: 'The time since the copy last had all records.', cell: (row) => duration(row.lag_ms)};

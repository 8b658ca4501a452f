// Line icons on a grid of 16 by 16. They only decorate: the text beside an icon has the meaning.
import {svg} from './dom.js';

const RING = 'M8 1.75a6.25 6.25 0 1 0 0 12.5a6.25 6.25 0 0 0 0-12.5';
const PATHS = {
  overview: 'M2 2h5v6H2zM9 2h5v3H9zM9 7h5v7H9zM2 10h5v4H2z',
  brokers: 'M2 2.5h12v4.5H2zM2 9h12v4.5H2zM4.5 4.75h.5M4.5 11.25h.5',
  mirrors: 'M8 1.5v13M5.5 4v8h-4zM10.5 4v8h4z',
  backups: 'M1.5 2.5h13v3h-13zM2.5 5.5v8h11v-8M6.5 8.5h3',
  topics: 'M8 2l6 3l-6 3l-6-3zM2 8l6 3l6-3M2 11l6 3l6-3',
  groups: 'M2 6.5h3v3H2zM11 2h3v3h-3zM11 11h3v3h-3zM5 8h3M11 3.5H8v9h3',
  queues: 'M2 4v8M5 4v8M8 4v8M10.5 8H14M12 5.5L14.5 8L12 10.5',
  transactions: 'M2 5h11M10.5 2.5L13 5l-2.5 2.5M14 11H3M5.5 8.5L3 11l2.5 2.5',
  schemas: 'M6 2Q4 2 4 4v2q0 2-2 2q2 0 2 2v2q0 2 2 2M10 2q2 0 2 2v2q0 2 2 2q-2 0-2 2v2q0 2-2 2',
  users: 'M8 2a2.75 2.75 0 1 0 0 5.5A2.75 2.75 0 0 0 8 2M2.5 14q.5-4.5 5.5-4.5t5.5 4.5',
  rights: 'M8 1.75l5.5 2v4q0 4.5-5.5 6.5q-5.5-2-5.5-6.5v-4zM5.75 8l1.5 1.5l3-3',
  quotas: 'M3 13a6.25 6.25 0 1 1 10 0zM8 10l2.5-3.5',
  sql: 'M1.75 2.75h12.5v10.5H1.75zM4.5 6l2 2l-2 2M8.5 10.25h3',
  search: 'M7 2.25a4.75 4.75 0 1 0 0 9.5a4.75 4.75 0 0 0 0-9.5M10.5 10.5L14 14',
  plus: 'M8 3v10M3 8h10',
  close: 'M4 4l8 8M12 4l-8 8',
  check: 'M3 8.5l3.25 3.25L13 4.5',
  copy: 'M5.5 5.5H14V14H5.5zM10.5 3V2H2v8.5h1',
  download: 'M8 2v8M4.75 7L8 10.25L11.25 7M2.5 13.5h11',
  send: 'M14 2L2 6.75L7 9l2.25 5zM14 2L7 9',
  edit: 'M11 2.25L13.75 5L5.5 13.25L2 14l.75-3.5z',
  trash: 'M2.5 4h11M6 4V2h4v2M4 4l.5 10h7L12 4',
  play: 'M4.5 2.75L13 8l-8.5 5.25z',
  pause: 'M5.5 3v10M10.5 3v10',
  refresh: 'M13.5 8a5.5 5.5 0 1 1-1.75-4L13.5 5.5M13.5 2v3.5H10',
  left: 'M10 3.5L5.5 8l4.5 4.5',
  right: 'M6 3.5L10.5 8L6 12.5',
  up: 'M8 13V3M4.5 6.5L8 3l3.5 3.5',
  down: 'M8 3v10M4.5 9.5L8 13l3.5-3.5',
  lock: 'M3.25 7h9.5v7h-9.5zM5.25 7V4.75a2.75 2.75 0 0 1 5.5 0V7',
  logout: 'M6.5 2.5h-4v11h4M6.5 8H14M11 5l3 3l-3 3',
  light: 'M8 5.25a2.75 2.75 0 1 0 0 5.5a2.75 2.75 0 0 0 0-5.5M8 1.5v1M8 13.5v1M1.5 8h1M13.5 8h1M3.4 3.4l.7.7M11.9 11.9l.7.7M3.4 12.6l.7-.7M11.9 4.1l.7-.7',
  dark: 'M13.75 9.5A6 6 0 1 1 6.5 2.25a5.2 5.2 0 0 0 7.25 7.25',
  system: 'M1.75 2.75h12.5v8H1.75zM5.5 13.75h5M8 11v2.5',
  info: `${RING}M8 7.5V11M8 5v.1`,
  good: `${RING}M5.25 8.25l2 2l3.5-4`,
  warn: 'M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5v.1',
  bad: `${RING}M8 4.75V8.5M8 11v.1`,
  empty: 'M2 9l2-6h8l2 6v4.5H2zM2 9h3.5l1 1.75h3l1-1.75H14',
};

/** @typedef {keyof typeof PATHS} IconName */

/** @param {IconName} name */
export function icon(name) {
  return svg('svg.icon', {viewBox: '0 0 16 16', 'aria-hidden': true}, svg('path', {d: PATHS[name]}));
}

// One mirror: its lag, what holds it up, and its partitions.
import {append, h, patch} from '../lib/dom.js';
import {count, duration, exact} from '../lib/format.js';
import {pagedTable} from '../lib/table.js';
import {emptyState, notice, pageHeader, tiles} from '../lib/ui.js';
import {href, path} from '../lib/urls.js';
import {topicLink} from './group_parts.js';
import {DELAY, LAG, mirrorBadge} from './mirror_parts.js';

const REMARKS_MAX = 10;

/** @param {string[]} remarks */
const remarksNotice = (remarks) => remarks.length > 0 && notice('info', remarks.slice(0, REMARKS_MAX).map((text) => h('p', text)),
  remarks.length > REMARKS_MAX && h('p', h('code', 'taffrail mirror show'), ` lists ${count(remarks.length - REMARKS_MAX)} more.`));

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  const name = view.params.mirror;
  const [badges, summary] = [h('span.row'), h('div')];
  const above = (/** @type {any} */ {mirror}) => {
    patch(badges, mirrorBadge(mirror));
    patch(summary, tiles([
      {label: 'Topics', value: count(mirror.topics), detail: `from ${mirror.source}`},
      {label: 'Lag', value: count(mirror.lag), detail: 'offsets to copy'},
      {label: 'Delay', value: duration(mirror.lag_ms), detail: 'since it had all records'},
      {label: 'Last round', value: duration(mirror.round_age_ms), detail: 'age of the group offsets'},
    ]));
    return remarksNotice(mirror.remarks);
  };
  append(view.root, pageHeader({title: name, crumbs: [['Mirrors', href`mirrors`]], badges}), summary, pagedTable(view, {
    label: 'Partitions', path: path`/api/v1/mirrors/${name}`, key: (p) => `${p.topic} ${p.partition}`, sort: 'topic', above,
    empty: emptyState('No partitions to show'),
    columns: [
      {title: 'Topic', sort: 'topic', cell: (p) => topicLink(p.topic)},
      {title: 'Partition', number: true, cell: (p) => p.partition},
      {title: 'State', sort: 'state', cell: mirrorBadge},
      {title: 'End', number: true, cell: (p) => exact(p.end)},
      {...LAG, sort: '-lag'}, DELAY,
      {title: 'Details', cell: (p) => (p.fork === null ? p.reason : `Copied up to offset ${p.fork}`)},
    ],
  }));
}

// The list of mirrors.
import {append, h} from '../lib/dom.js';
import {count, duration} from '../lib/format.js';
import {pagedTable} from '../lib/table.js';
import {emptyState, link, pageHeader} from '../lib/ui.js';
import {href} from '../lib/urls.js';
import {DELAY, LAG, mirrorBadge} from './mirror_parts.js';

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  append(view.root, pageHeader({title: 'Mirrors', description: 'A mirror copies the topics of another cluster at the same offsets.'}), pagedTable(view, {
    label: 'Mirrors', path: '/api/v1/mirrors', key: (mirror) => mirror.name, sort: 'name',
    empty: emptyState('No mirrors yet', ['Add a mirror with ', h('code', 'taffrail mirror add'), '.']),
    columns: [
      {title: 'Mirror', sort: 'name', cell: (mirror) => link(href`mirrors/${mirror.name}`, mirror.name)},
      {title: 'State', cell: mirrorBadge},
      {title: 'Source cluster', class: 'mono', cell: (mirror) => mirror.source_cluster},
      {title: 'Topics', number: true, cell: (mirror) => count(mirror.topics)},
      LAG, DELAY,
      {title: 'Last round', number: true, help: 'The age of the copied group offsets.', cell: (mirror) => duration(mirror.round_age_ms)},
    ],
  }));
}

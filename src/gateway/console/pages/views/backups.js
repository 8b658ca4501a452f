// The backups, the topics in the bucket, and what is wrong with either.
import {append, h, patch} from '../lib/dom.js';
import {bytes, count, time} from '../lib/format.js';
import {pagedTable} from '../lib/table.js';
import {badge, emptyState, notice, pageHeader, section} from '../lib/ui.js';
import {explanation} from './cluster_parts.js';
import {topicLink} from './group_parts.js';

/** @param {{findings: any[], findings_total: number}} page */
const drawFindings = ({findings, findings_total: total}) => [
  findings.map(({problem, what, where, why}) => notice(problem ? 'bad' : 'info', h('strong', what), ` (${where}): `, explanation(why))),
  total > findings.length && notice('info', h('code', 'taffrail tier status'), ` lists ${count(total - findings.length)} more.`)];

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  const badges = h('span.row');
  append(view.root, pageHeader({title: 'Backups', badges, description: 'A backup is a consistent state of the topics in the bucket.'}), pagedTable(view, {
    label: 'Backups', path: '/api/v1/backups', key: (backup) => backup.name, sort: '-name', above: drawFindings,
    onload: ({bucket}) => patch(badges, bucket !== '' && h('code', bucket)),
    empty: emptyState('No backups yet', ['Give the nodes a bucket, and run ', h('code', 'taffrail cluster config -C taffrail.backup=true'), '.']),
    columns: [
      {title: 'Backup', sort: '-name', class: 'mono', cell: (backup) => backup.name},
      {title: 'Time', cell: (backup) => time(backup.time_ms)},
      {title: 'State', cell: (backup) => (backup.whole ? badge('Whole', 'good') : badge('Partial', 'warn'))},
      {title: 'Kept', help: 'A kept backup does not expire.', cell: (backup) => (backup.kept ? 'yes' : 'no')},
      {title: 'Details', cell: (backup) => backup.reason},
    ],
  }), section('Uploaded topics', pagedTable(view, {
    label: 'Uploaded topics', path: '/api/v1/uploads', prefix: 'topics_', key: (topic) => topic.name, sort: 'name',
    empty: emptyState('No topic is uploaded'),
    columns: [
      {title: 'Topic', sort: 'name', cell: (topic) => topicLink(topic.name)},
      {title: 'Uploaded', number: true, cell: (topic) => bytes(topic.uploaded_bytes)},
      {title: 'Waiting', number: true, help: 'The records that are not uploaded yet.', cell: (topic) => bytes(topic.waiting_bytes)},
      {title: 'Cold offsets', number: true, help: 'The offsets that only the bucket has.', cell: (topic) => count(topic.cold_offsets)},
    ],
  })));
}

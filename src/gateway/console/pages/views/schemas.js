// The subjects of the schema registry.
import {get, isCancelled} from '../lib/api.js';
import {append, h} from '../lib/dom.js';
import {count, exact} from '../lib/format.js';
import {live} from '../lib/live.js';
import {pagedTable} from '../lib/table.js';
import {badge, button, emptyState, known, link, messageOf, pageHeader} from '../lib/ui.js';
import {href} from '../lib/urls.js';
import {FORMATS, LEVELS, changeLevel, registerSchema} from './schema_dialogs.js';

export const style = 'schemas.css';

/** @param {import('../lib/router.js').View} view */
function defaultLevel(view) {
  const load = (/** @type {AbortSignal} */ signal) => get('/config', {signal}).catch((error) => {
    if (isCancelled(error)) throw error;
    return {reason: messageOf(error)};
  });
  return live(view, {every: 0, load, draw: ({compatibilityLevel: level, reason}) => h('div.row', h('span.muted', 'Default compatibility'), level
    ? [badge(level, 'neutral', LEVELS[level]), button('Change', () => changeLevel(null, level), {small: true, changes: true, name: 'Change the default compatibility'})]
    : [known(null), h('span.muted', reason)])});
}

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  append(view.root,
    pageHeader({title: 'Schemas', actions: button('Register schema', () => registerSchema(), {kind: 'primary', icon: 'plus', changes: true})}),
    pagedTable(view, {
      label: 'Subjects', path: '/api/v1/subjects', sort: 'name', every: 15_000, key: (subject) => subject.name,
      filters: [{name: 'deleted', label: 'Deleted subjects', options: [['false', 'Without deleted subjects'], ['true', 'With deleted subjects']]}],
      actions: defaultLevel(view),
      empty: emptyState('No schemas yet', 'Register a schema here, or let a producer\'s serializer register it. Only the subjects that you may describe are listed.'),
      columns: [
        {title: 'Subject', sort: 'name', cell: (subject) => [link(href`schemas/${subject.name}`, subject.name), subject.deleted && badge('Deleted', 'bad')]},
        {title: 'Format', sort: 'type', cell: (subject) => badge(FORMATS[subject.type], 'info')},
        {title: 'Compatibility', cell: ({compatibility: level, own_compatibility: isOwn}) => [level, !isOwn && h('span.muted', ' (default)')]},
        {title: 'Versions', sort: '-versions', number: true, cell: (subject) => count(subject.versions)},
        {title: 'Latest version', number: true, cell: (subject) => exact(subject.version)},
        {title: 'Latest id', sort: '-id', number: true, cell: (subject) => exact(subject.id)},
      ],
    }));
}

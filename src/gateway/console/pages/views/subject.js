// A subject: its versions, the text and references of one of them, and the differences between two.
import {get, save} from '../lib/api.js';
import {append, fill, h} from '../lib/dom.js';
import {count, exact} from '../lib/format.js';
import {field, select} from '../lib/forms.js';
import {codeView, coloured, jsonView} from '../lib/json_view.js';
import {live} from '../lib/live.js';
import {table} from '../lib/table.js';
import {badge, button, columns, copyButton, emptyState, link, loadingState, notice, pageHeader, section, tabs, tiles} from '../lib/ui.js';
import {href, path, withQuery} from '../lib/urls.js';
import {FORMATS, LEVELS, changeLevel, deleteSubject, deleteVersion, registerSchema} from './schema_dialogs.js';

/** @typedef {import('../lib/router.js').View} View */
/** @typedef {import('./schema_dialogs.js').Version} Version */
/** @typedef {{items: Version[], total: number}} Versions The highest comes first. */

export const style = 'schemas.css';

const COLOURED_MAX = 50_000; // Characters. More would make too many elements.
const DIFF_LINES_MAX = 3000;
/** @type {Record<string, string>} */
const EXTENSIONS = {AVRO: 'avsc', PROTOBUF: 'proto', JSON: 'json'};

/** @type {(subject: string, version: number) => string} */
const versionHref = (subject, version) => withQuery(href`schemas/${subject}`, {version});

/** @param {any} shown */
function relations({references, referenced_by: referrers}) {
  /** @type {import('../lib/table.js').Column<any>[]} */
  const target = [
    {title: 'Subject', cell: ({subject, version}) => link(versionHref(subject, version), subject)},
    {title: 'Version', number: true, cell: ({version}) => exact(version)},
  ];
  return references.length + referrers.total > 0 && columns(
    references.length > 0 && section('References', table({label: 'References', rows: references, columns: [{title: 'Name', class: 'mono', cell: ({name}) => name}, ...target]})),
    referrers.total > 0 && section('Referenced by', table({label: 'Referenced by', rows: referrers.items, columns: target,
      footer: referrers.total > referrers.items.length && h('div.pager', `The first ${count(referrers.items.length)} of ${count(referrers.total)}`)})));
}

/**
 * @param {View} view
 * @param {Versions} versions
 * @param {number} number
 */
function versionText(view, versions, number) {
  const {subject} = view.params;
  const earlier = versions.items.find(({version}) => version < number);
  const list = table({label: 'Versions', rows: versions.items, columns: [
    {title: 'Version', class: 'nowrap', cell: ({version, deleted}) => [
      h('a', {href: versionHref(subject, version), 'aria-current': version === number ? 'true' : null}, `Version ${version}`), deleted && badge('Deleted', 'bad')]},
    {title: 'Id', number: true, cell: ({id}) => exact(id)},
  ], footer: versions.total > versions.items.length && h('div.pager', `The last ${count(versions.items.length)} of ${count(versions.total)}`)});
  return h('div.subject', list, live(view, {every: 0, load: (signal) => get(path`/api/v1/subjects/${subject}/versions/${number}`, {signal}), draw: (shown) => {
    // The formatted text of Protobuf has escapes, so it is only for reading.
    const file = shown.type === 'PROTOBUF' ? shown.schema : shown.formatted;
    return [
      section({title: `Version ${number}`, description: `${FORMATS[shown.type]}, id ${shown.id}${shown.deleted ? ', softly deleted' : ''}`, actions: [
        earlier && link(withQuery(href`schemas/${subject}`, {tab: 'diff', from: earlier.version, to: number}), `Compare with version ${earlier.version}`),
        copyButton(file, 'Copy the schema'),
        button('Download', () => save(`${subject}-${number}.${EXTENSIONS[shown.type]}`, file), {small: true, icon: 'download'}),
        button(shown.deleted ? 'Delete version permanently' : 'Delete version', () => deleteVersion(subject, shown, versions.total === 1), {small: true, kind: 'danger', changes: true}),
      ]}, shown.type === 'PROTOBUF' || file.length > COLOURED_MAX ? codeView(shown.formatted, 'Schema')
        : h('pre.code', {tabindex: 0, role: 'group', 'aria-label': 'Schema'}, coloured(file))),
      relations(shown),
      shown.metadata && section('Metadata', jsonView(shown.metadata, 'Metadata')),
      shown.rule_set && section('Rule set', jsonView(shown.rule_set, 'Rule set')),
    ];
  }}));
}

/** @param {string} diff Hunks in the unified format. */
function diffTable(diff) {
  const lines = diff.split('\n').slice(0, -1);
  const counted = (/** @type {string} */ sign) => lines.filter((line) => line[0] === sign).length;
  let [before, after] = [0, 0];
  const rows = lines.slice(0, DIFF_LINES_MAX).map((line) => {
    const hunk = /^@@ -(\d+),\d+ \+(\d+),/.exec(line);
    if (hunk) {
      [before, after] = [Number(hunk[1]), Number(hunk[2])];
      return before > 1 && h('tr.gap', h('td', {colspan: 4}, 'Unchanged lines are left out.'));
    }
    const sign = line[0];
    return h('tr', {class: {'+': 'good', '-': 'bad'}[sign]},
      h('td.number', sign !== '+' && before++), h('td.number', sign !== '-' && after++), h('td', sign), h('td', line.slice(1)));
  });
  return [
    h('div.row', badge(`${count(counted('+'))} added`, 'good'), badge(`${count(counted('-'))} removed`, 'bad')),
    h('div.table', h('table.diff.mono', {'aria-label': 'Differences'}, h('tbody', rows))),
    lines.length > DIFF_LINES_MAX && notice('info', `Only the first ${count(DIFF_LINES_MAX)} lines are shown. `,
      button('Download all', () => save('schema.diff', diff), {small: true, icon: 'download'})),
  ];
}

/**
 * @param {View} view
 * @param {Versions} versions
 */
function differences(view, {items}) {
  /** @type {Record<string, string>} */
  const ends = {from: view.query.get('from') ?? String((items[1] ?? items[0]).version), to: view.query.get('to') ?? String(items[0].version)};
  const shown = live(view, {every: 0, load: (signal) => get(path`/api/v1/subjects/${view.params.subject}/diff`, {query: ends, signal}),
    draw: ({same, diff}) => (same ? emptyState('The schemas are the same') : diffTable(diff))});
  const labels = new Map(items.map(({version, deleted}) => [String(version), `Version ${version}${deleted ? ' (deleted)' : ''}`]));
  for (const version of Object.values(ends)) if (!labels.has(version)) labels.set(version, `Version ${version}`);
  const choice = (/** @type {string} */ end) => select([...labels], {value: ends[end], onchange: ({target}) => {
    ends[end] = target.value;
    view.setQuery(ends);
    return shown.reload();
  }});
  return h('div.stack', h('div.row', field('From', choice('from')), field('To', choice('to'))), shown);
}

/** @param {View} view */
export default async function show(view) {
  const {subject} = view.params;
  const [badges, actions, loading] = [h('span.row'), h('div.row'), loadingState()];
  append(view.root, pageHeader({title: subject, crumbs: [['Schemas', href`schemas`]], badges, actions}), loading);
  const address = path`/api/v1/subjects/${subject}`;
  const [about, versions] = await Promise.all([get(address), get(`${address}/versions`, {query: {limit: 1000}})]).finally(() => loading.remove());
  const register = async () => registerSchema(subject, await get(`${address}/versions/${about.version}`), versions.items[0].version);
  const extent = {permanent: about.deleted, versions: about.deleted ? versions.total : about.versions};
  fill(badges, about.deleted && badge('Deleted', 'bad'), about.mode && about.mode !== 'READWRITE' && badge(about.mode, 'warn'));
  fill(actions,
    button('Change compatibility', () => changeLevel(subject, about.own_compatibility ? about.compatibility : ''), {changes: true}),
    button(about.deleted ? 'Delete permanently' : 'Delete subject', () => deleteSubject(subject, versions.items[0], extent), {kind: 'danger', icon: 'trash', changes: true}),
    button('Register version', register, {kind: 'primary', icon: 'plus', changes: true}));
  const isDiff = view.query.get('tab') === 'diff';
  append(view.root,
    tiles([
      {label: 'Format', value: FORMATS[about.type]},
      {label: 'Latest version', value: exact(about.version), detail: `id ${about.id}`},
      {label: 'Versions', value: count(about.versions), detail: versions.total > about.versions && `and ${count(versions.total - about.versions)} deleted`},
      {label: about.own_compatibility === false ? 'Compatibility (default)' : 'Compatibility', value: about.compatibility, detail: LEVELS[about.compatibility]},
    ]),
    tabs('Subject', [
      {label: 'Versions', href: href`schemas/${subject}`, current: !isDiff},
      {label: 'Differences', href: withQuery(href`schemas/${subject}`, {tab: 'diff'}), current: isDiff},
    ]),
    isDiff ? differences(view, versions) : versionText(view, versions, Number(view.query.get('version') ?? about.version)));
}

// Tables. table() shows the rows that it is given. pagedTable() loads a list that the gateway filters,
// sorts and pages, and keeps these choices in the URL:
//
//   append(view.root, pagedTable(view, {
//     label: 'Topics', path: '/api/v1/topics', key: (topic) => topic.name, sort: 'name',
//     empty: emptyState('No topics yet'),
//     columns: [{title: 'Name', sort: 'name', cell: (topic) => link(href`topics/${topic.name}`, topic.name)},
//               {title: 'Size', sort: '-size', number: true, cell: (topic) => bytes(topic.size_bytes)}]}));
import {get} from './api.js';
import {h} from './dom.js';
import {count} from './format.js';
import {searchBox, select} from './forms.js';
import {icon} from './icons.js';
import {live} from './live.js';
import {button, emptyState, known} from './ui.js';

/** @typedef {import('./dom.js').Child} Child */

/**
 * @template Row
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: Row) => Child} cell Null and undefined are shown as unknown; return '' for nothing.
 * @property {string} [sort] The value of `sort` at the first click: 'name', or '-size' for the largest first.
 * @property {boolean} [number] It is aligned to the right.
 * @property {boolean} [actions] It holds buttons, and its title is only for screen readers.
 * @property {string} [class] Of its cells, such as 'mono', 'nowrap' or 'wide'.
 * @property {string} [help] A tooltip for the title.
 */

/**
 * @template Row
 * @typedef {object} TableOptions
 * @property {string} label The table's name for screen readers and tests.
 * @property {Column<Row>[]} columns
 * @property {(row: Row) => string | number | bigint} [key] It identifies a row from one refresh to the next.
 * @property {Child} [empty] It is shown if there are no rows.
 * @property {(row: Row) => Child} [below] Content for a row of full width after the row, if any.
 * @property {string} [sort] The order of the rows; for pagedTable(), the gateway's default order.
 */

const PAGE_SIZES = [25, 50, 100, 500];
const DEFAULT_PAGE_SIZE = 50;

/**
 * @template Row
 * @param {Column<Row>} column
 * @param {string} order
 * @param {(sort: string) => unknown} [onsort]
 */
function headerCell({title, sort, number, actions, help}, order, onsort) {
  const attributes = {scope: 'col', class: number ? 'number' : null, title: help};
  if (!sort || !onsort) return h('th', attributes, actions ? h('span.unseen', title) : title);
  const name = sort.replace(/^-/, '');
  const direction = order === name ? 'ascending' : order === `-${name}` ? 'descending' : null;
  const next = direction === 'ascending' ? `-${name}` : direction ? name : sort;
  return h('th', {...attributes, 'aria-sort': direction},
    h('button', {type: 'button', onclick: () => onsort(next)}, title, icon((direction ? order : sort).startsWith('-') ? 'down' : 'up')));
}

/**
 * @template Row
 * @param {TableOptions<Row> & {rows: readonly Row[], onsort?: (sort: string) => unknown, footer?: Child}} options
 */
export function table({label, columns, rows, key, empty, below, sort = '', onsort, footer}) {
  if (rows.length === 0) return h('div.table', empty ?? emptyState('Nothing to show'), footer);
  const body = rows.map((row) => {
    const id = key?.(row);
    const more = below?.(row);
    return [
      h('tr', {key: id}, columns.map((column) => h('td',
        {class: [column.number && 'number', column.actions && 'row-actions', column.class].filter(Boolean).join(' ') || null},
        known(column.cell(row))))),
      more ? h('tr.below', {key: id === undefined ? null : `below ${id}`}, h('td', {colspan: columns.length}, more)) : null,
    ];
  });
  return h('div.table',
    h('div.scroller', {tabindex: 0, role: 'group', 'aria-label': `${label}, scrollable`},
      h('table', {'aria-label': label},
        h('thead', h('tr', columns.map((column) => headerCell(column, sort, onsort)))), h('tbody', body))),
    footer);
}

/**
 * @param {{offset: number, limit: number, total: number}} page
 * @param {(changes: {offset: number | null, limit?: string | null}) => unknown} go
 */
function pager({offset, limit, total}, go) {
  const sizes = [...new Set([...PAGE_SIZES, limit])].sort((a, b) => a - b).map(String);
  const onchange = (/** @type {{target: HTMLSelectElement}} */ {target}) =>
    go({offset: null, limit: Number(target.value) === DEFAULT_PAGE_SIZE ? null : target.value});
  return h('div.pager',
    h('span', `${count(offset + 1)}–${count(Math.min(offset + limit, total))} of ${count(total)}`),
    total > Math.min(limit, PAGE_SIZES[0]) && [
      h('label', 'Rows', select(sizes, {value: limit, onchange})),
      button('Previous page', () => go({offset: Math.max(offset - limit, 0) || null}), {icon: 'left', iconOnly: true, small: true, disabled: offset === 0}),
      button('Next page', () => go({offset: offset + limit}), {icon: 'right', iconOnly: true, small: true, disabled: offset + limit >= total}),
    ]);
}

/**
 * @typedef {object} ListOptions
 * @property {string} [path] A route that takes search, sort, offset and limit, and returns {items, total}.
 * @property {(query: import('./urls.js').Query, signal: AbortSignal) => Promise<any>} [load] In place of `path`.
 * @property {string | false} [search] The label of the search box, or false for none.
 * @property {{name: string, label: string, options: import('./forms.js').Choice[]}[]} [filters] Lists to
 *     choose from. `name` is a parameter of the URL and of the route. The first option is the default.
 * @property {Child} [actions] Buttons at the right of the search box.
 * @property {(response: any) => Child} [above] Notices between the search box and the rows.
 * @property {(response: any) => unknown} [onload] It sees each response, to update other parts of the page.
 * @property {string} [prefix] For the parameters in the URL, if a page has several lists.
 * @property {number} [every] As for live().
 */

/**
 * @template [Row=any]
 * @param {import('./router.js').View} view
 * @param {TableOptions<Row> & ListOptions} options
 * @returns {import('./live.js').Live}
 */
export function pagedTable(view, options) {
  const {label, path = '', prefix = '', filters = [], search = `Search ${label.toLowerCase()}`} = options;
  const {load = (query, signal) => get(path, {query, signal})} = options;
  const chosen = (/** @type {string} */ name) => view.query.get(prefix + name);
  const change = (/** @type {import('./urls.js').Query} */ changes) =>
    view.setQuery(Object.fromEntries(Object.entries({offset: null, ...changes}).map(([name, value]) => [prefix + name, value])));
  const go = (/** @type {import('./urls.js').Query} */ changes) => {
    change(changes);
    return list.reload();
  };
  const first = (/** @type {typeof filters[0]} */ filter) => [filter.options[0]].flat()[0];

  /** @type {(signal: AbortSignal) => Promise<{response: any, offset: number, limit: number}>} */
  const loadPage = async (signal) => {
    const offset = Math.max(Math.trunc(Number(chosen('offset'))) || 0, 0);
    const limit = Math.max(Math.trunc(Number(chosen('limit'))) || DEFAULT_PAGE_SIZE, 1);
    const narrowed = Object.fromEntries(filters.map((filter) => [filter.name, chosen(filter.name) ?? first(filter)]));
    const response = await load({...narrowed, search: chosen('search'), sort: chosen('sort'), offset, limit}, signal);
    if (offset === 0 || offset < response.total) return {response, offset, limit};
    // The list has become shorter, so its last page is shown.
    change({offset: Math.max(Math.ceil(response.total / limit) - 1, 0) * limit || null});
    return loadPage(signal);
  };
  /** @type {import('./live.js').Live} */
  const list = live(view, {every: options.every, load: loadPage, draw: ({response, offset, limit}) => {
    options.onload?.(response);
    const isNarrowed = chosen('search') || filters.some((filter) => chosen(filter.name));
    return [options.above?.(response), table({
      ...options, rows: response.items, sort: chosen('sort') ?? options.sort,
      onsort: (sort) => go({sort: sort === options.sort ? null : sort}),
      empty: isNarrowed ? emptyState('Nothing matches', 'Change the search or the filters.') : options.empty,
      footer: response.items.length > 0 && pager({offset, limit, total: response.total}, go),
    })];
  }});
  const toolbar = h('div.toolbar',
    search !== false && searchBox(search, chosen('search') ?? '', (text) => view.signal.aborted || go({search: text})),
    filters.map((filter) => select(filter.options, {
      'aria-label': filter.label, value: chosen(filter.name) ?? first(filter),
      onchange: ({target}) => go({[filter.name]: target.value === first(filter) ? null : target.value}),
    })),
    options.actions ? h('div.actions', options.actions) : null);
  return {...list, element: h('div.stack', toolbar.hasChildNodes() && toolbar, list)};
}

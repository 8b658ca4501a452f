// The paged list of access rules.
import {get} from '../lib/api.js';
import {pagedTable} from '../lib/table.js';
import {button, emptyState} from '../lib/ui.js';
import {RULE_COLUMNS} from './rule_columns.js';
import {confirmChange} from './rule_dialogs.js';

/** @typedef {import('./rule_columns.js').Rule} Rule */

/**
 * @param {import('../lib/router.js').View} view
 * @param {import('../lib/urls.js').Query} filter
 * @param {(response: any) => unknown} [onload]
 */
export function rulesTable(view, filter, onload) {
  const isFiltered = Object.values(filter).some(Boolean);
  const revoke = (/** @type {Rule} */ rule) => button('Revoke', () => confirmChange('revoke', {rules: [rule]}, list.reload), {
    small: true, kind: 'danger', changes: true,
    name: `Revoke ${rule.permission} ${rule.principal} ${rule.operation} on ${rule.resource_type} ${rule.resource_name}`,
  });
  /** @type {import('../lib/live.js').Live} */
  const list = pagedTable(view, {
    label: 'Rules', search: 'Search users and resources', sort: 'principal', every: 30_000, onload,
    load: (query, signal) => get('/api/v1/rules', {query: {...query, ...filter}, signal}),
    key: (/** @type {Rule} */ rule) => JSON.stringify(rule),
    empty: emptyState(isFiltered ? 'No rule applies' : 'No rules yet'),
    columns: [...RULE_COLUMNS, {title: 'Actions', actions: true, cell: revoke}],
  });
  return list;
}

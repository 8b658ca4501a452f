// The quotas of users, client ids and addresses.
import {append} from '../lib/dom.js';
import {pagedTable} from '../lib/table.js';
import {button, emptyState, pageHeader} from '../lib/ui.js';
import {addQuota, editQuota} from './quota_dialog.js';
import {limitsOf} from './user_parts.js';

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  /** @type {import('../lib/live.js').Live} */
  const list = pagedTable(view, {
    label: 'Quotas', path: '/api/v1/quotas', sort: 'name', empty: emptyState('No quotas yet'),
    key: (/** @type {import('./quota_dialog.js').Quota} */ quota) => JSON.stringify(quota.entity),
    columns: [
      {title: 'Applies to', sort: 'name', cell: ({name}) => name},
      {title: 'Limits', cell: limitsOf},
      {title: 'Actions', actions: true,
        cell: (quota) => button('Edit', () => editQuota(quota, list.reload), {small: true, changes: true, name: `Edit ${quota.name}`})},
    ],
  });
  append(view.root, pageHeader({
    title: 'Quotas', description: 'Each broker slows down the clients that exceed a limit there. The most specific quota applies.',
    actions: button('Set quota', () => addQuota(list.reload), {kind: 'primary', icon: 'plus', changes: true}),
  }), list);
}

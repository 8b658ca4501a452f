// The users that the cluster stores, and those that its rules, quotas and settings name.
import {append, h} from '../lib/dom.js';
import {count, plural} from '../lib/format.js';
import {navigate} from '../lib/router.js';
import {pagedTable} from '../lib/table.js';
import {badge, button, emptyState, link, notice, pageHeader} from '../lib/ui.js';
import {href} from '../lib/urls.js';
import {setupNotices} from './access_notices.js';
import {changePassword, createUser, deleteUser, limitsOf, userBadges} from './user_parts.js';

/** @typedef {import('./user_parts.js').User} User */

export const style = 'access.css';

/** @param {User} user */
function quotaSummary({quotas}) {
  if (quotas === null) return null;
  const own = quotas.find((quota) => quota.client_id === null && !quota.each_client_id);
  const others = quotas.length - (own ? 1 : 0);
  return [own && limitsOf(own), others > 0 && `${plural(others, 'quota')} by client id`].filter(Boolean).join('; ') || h('span.muted', 'Default');
}

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  /** @type {import('../lib/live.js').Live} */
  const list = pagedTable(view, {
    label: 'Users', path: '/api/v1/users', sort: 'name', every: 30_000, key: (/** @type {User} */ user) => user.name,
    empty: emptyState('No users yet', 'Users of security.users_file, of certificates and of tokens are listed once a rule or a quota names them.'),
    above: (response) => [setupNotices(response), response.quotas_unknown && notice('info', `The quotas are unknown: ${response.quotas_unknown}.`)],
    columns: [
      {title: 'Name', sort: 'name', cell: (user) => [link(href`users/${user.name}`, user.name), userBadges(user)]},
      {title: 'Mechanisms', cell: (user) => (user.stored ? user.mechanisms.map(({name}) => badge(name))
        : h('span.muted', {title: 'It may log in by a file of users, a certificate or a token.'}, 'No stored password'))},
      {title: 'Quotas', cell: quotaSummary},
      {title: 'Rules', sort: '-rules', number: true, cell: (user) => count(user.rules)},
      {title: 'Actions', actions: true, cell: (user) => user.stored && [
        button('Change password', () => changePassword(user), {small: true, changes: true, name: `Change password of ${user.name}`}),
        button('Delete', () => deleteUser(user, list.reload), {small: true, changes: true, kind: 'danger', name: `Delete ${user.name}`}),
      ]},
    ],
  });
  const create = () => createUser((name) => navigate(href`users/${name}`));
  append(view.root, pageHeader({title: 'Users', actions: button('Create user', create, {kind: 'primary', icon: 'plus', changes: true})}), list);
}

// A user: how it logs in, its quotas, and its rules.
import {get} from '../lib/api.js';
import {append, h, patch} from '../lib/dom.js';
import {count} from '../lib/format.js';
import {live} from '../lib/live.js';
import {navigate} from '../lib/router.js';
import {button, card, columns, facts, link, pageHeader, section} from '../lib/ui.js';
import {href, path, withQuery} from '../lib/urls.js';
import {setupNotices} from './access_notices.js';
import {editQuota} from './quota_dialog.js';
import {changeRights, confirmChange} from './rule_dialogs.js';
import {rulesTable} from './rule_list.js';
import {changePassword, deleteUser, limitsOf, userBadges} from './user_parts.js';

/** @typedef {import('./user_parts.js').Quota} Quota */

export const style = 'access.css';

/** @param {{quotas: Quota[] | null, default_quotas: Quota[], quotas_unknown: string}} user */
function quotaFacts({quotas, default_quotas: defaults, quotas_unknown: reason}) {
  if (quotas === null) return h('p.muted', `The quotas are unknown: ${reason}.`);
  if (quotas.length + defaults.length === 0) return h('p.muted', 'Neither this user nor the default user has a quota.');
  const clients = (/** @type {Quota} */ quota) => (quota.client_id !== null ? `client id ${quota.client_id}` : quota.each_client_id ? 'each client id' : 'all clients');
  /** @type {(whose: string) => (quota: Quota) => [string, string]} */
  const pair = (whose) => (quota) => [`${whose}, ${clients(quota)}`, limitsOf(quota)];
  return facts([...quotas.map(pair('This user')), ...defaults.map(pair('Default user'))]);
}

/** @param {import('./user_parts.js').User} user */
function loginFacts({stored, mechanisms}) {
  return stored ? facts(mechanisms.map(({name, iterations}) => [name, `${count(iterations)} iterations`]))
    : h('p.muted', 'The cluster stores no password for this name. It may still log in by security.users_file, a certificate or a token.');
}

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  const name = view.params.user;
  const [badges, actions, ruleActions] = [h('span.row'), h('div.row'), h('div.row')];
  // A name that begins with "User:" would otherwise be taken for a principal.
  const principal = `User:${name}`;
  const rules = rulesTable(view, {user: principal});
  const revokeAll = () => confirmChange('revoke', {user: principal, all: true}, rules.reload);
  /** @type {import('../lib/live.js').Live} */
  const summary = live(view, {every: 30_000, load: (signal) => get(path`/api/v1/users/${name}`, {signal}), draw: (user) => {
    const disabled = user.rules_mode === 'off' && 'The cluster does not use access rules.';
    patch(badges, userBadges(user));
    const own = user.quotas?.find((/** @type {Quota} */ quota) => quota.client_id === null && !quota.each_client_id);
    const setQuota = () => editQuota({name: `user ${name}`, entity: {user: name}, limits: own?.limits ?? {}}, summary.reload);
    patch(actions, user.quotas && button('Set quota', setQuota, {changes: true}), user.stored && [
      button('Change password', () => changePassword(user), {changes: true}),
      button('Delete', () => deleteUser(user, () => navigate(href`users`)), {kind: 'danger', icon: 'trash', changes: true}),
    ]);
    patch(ruleActions,
      link(withQuery(href`rights`, {tab: 'why', user: name}), 'Check a right'),
      button('Revoke all', revokeAll, {kind: 'danger', changes: true, disabled}),
      button('Grant', () => changeRights('grant', {user: name}, rules.reload), {kind: 'primary', icon: 'plus', changes: true, disabled}));
    return [setupNotices(user), columns(card(h('h2', 'Password'), loginFacts(user)), card(h('h2', 'Quotas'), quotaFacts(user)))];
  }});
  append(view.root, pageHeader({title: name, crumbs: [['Users', href`users`]], badges, actions}), summary,
    section({title: 'Rules', description: 'The rules of this user, and those of all users.', actions: ruleActions}, rules));
}

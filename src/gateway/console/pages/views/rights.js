// The access rules, and why a user has or lacks a right.
import {get} from '../lib/api.js';
import {append, fill, h, patch} from '../lib/dom.js';
import {field, form, input, select} from '../lib/forms.js';
import {live} from '../lib/live.js';
import {navigate} from '../lib/router.js';
import {table} from '../lib/table.js';
import {button, card, copyButton, notice, pageHeader, section, tabs} from '../lib/ui.js';
import {href, withQuery} from '../lib/urls.js';
import {noteList, setupNotices} from './access_notices.js';
import {OPERATIONS, RULE_COLUMNS} from './rule_columns.js';
import {changeRights, confirmChange, resourceTerms} from './rule_dialogs.js';
import {rulesTable} from './rule_list.js';

/** @typedef {import('../lib/router.js').View} View */

export const style = 'access.css';

/** @type {(view: View, ...names: string[]) => Record<string, string>} */
const chosen = (view, ...names) => Object.fromEntries(names.map((name) => [name, view.query.get(name) ?? '']));

/**
 * @param {View} view
 * @param {HTMLElement} actions
 */
function allRules(view, actions) {
  const filter = chosen(view, 'user', 'resource_type', 'resource_name');
  const notices = h('div.stack', {hidden: true});
  /** @type {import('../lib/live.js').Live} */
  const rules = rulesTable(view, filter, (response) => {
    const disabled = response.rules_mode === 'off' && 'The cluster does not use access rules.';
    patch(notices, setupNotices(response));
    notices.hidden = !notices.hasChildNodes();
    patch(actions,
      button('Revoke', () => changeRights('revoke', filter, rules.reload), {changes: true, disabled}),
      button('Grant', () => changeRights('grant', filter, rules.reload), {kind: 'primary', icon: 'plus', changes: true, disabled}));
  });
  const apply = (/** @type {Record<string, string>} */ values) =>
    navigate(withQuery(href`rights`, {...values, resource_type: values.resource_type || (values.resource_name && 'Topic')}));
  return [notices, card(form({action: apply, class: 'inline'},
    field('Rules for the user', input({name: 'user', value: filter.user})),
    field('On the resource', select([['', 'Any'], ...Object.keys(OPERATIONS)], {name: 'resource_type', value: filter.resource_type})),
    field('With the name', input({name: 'resource_name', value: filter.resource_name})),
    button('Filter', 'submit'))), rules];
}

/**
 * @param {View} view
 * @param {Record<string, string>} question
 */
function answer(view, question) {
  const missing = {user: question.user, operations: [question.operation], literal: true, ...resourceTerms(question.resource_type, question.resource_name)};
  /** @type {import('../lib/live.js').Live} */
  const shown = live(view, {every: 0, load: (signal) => get('/api/v1/rules/why', {query: question, signal}), draw: (why) => [
    h('div', {role: 'status'}, notice(why.allowed ? 'good' : 'warn',
      h('strong', `${why.principal} ${why.allowed ? 'has' : 'lacks'} ${why.right}`), h('p', `Reason: ${why.reason}.`))),
    why.rule && section('The deciding rule', table({label: 'Deciding rule', columns: RULE_COLUMNS, rows: [why.rule]})),
    !why.allowed && section('To allow it', card(h('div.row', h('code', why.command), copyButton(why.command, 'Copy the command'), h('div.actions', why.rule
      ? button('Revoke the rule', () => confirmChange('revoke', {rules: [why.rule]}, shown.reload), {changes: true})
      : button('Grant the right', () => confirmChange('grant', missing, shown.reload), {changes: true}))))),
    noteList(why.notes),
  ]});
  return shown;
}

/** @param {View} view */
function whyForm(view) {
  const asked = chosen(view, 'user', 'operation', 'resource_type', 'resource_name', 'host', 'member_of');
  const first = Object.hasOwn(OPERATIONS, asked.resource_type) ? asked.resource_type : 'Topic';
  const name = input({name: 'resource_name', required: true, value: asked.resource_name});
  const operations = select([], {name: 'operation'});
  /** @type {(type: string, operation: string) => void} */
  const choose = (type, operation) => {
    name.disabled = type === 'Cluster';
    fill(operations, OPERATIONS[type].map((each) => h('option', {selected: each === operation}, each)));
  };
  choose(first, asked.operation);
  const result = h('div.stack', asked.user && asked.operation ? answer(view, {...asked, resource_type: first}) : null);
  const ask = (/** @type {Record<string, string>} */ values) => {
    view.setQuery({resource_name: null, ...values}, {push: true});
    fill(result, answer(view, values));
  };
  return [card(form({action: ask, class: 'inline question'},
    field('User', input({name: 'user', required: true, value: asked.user})),
    field('Resource', select(Object.keys(OPERATIONS), {name: 'resource_type', value: first, onchange: ({target}) => choose(target.value, operations.value)})),
    field('Name', name),
    field('Operation', operations),
    field('IP address (optional)', input({name: 'host', value: asked.host})),
    field('Member of (optional)', input({name: 'member_of', value: asked.member_of, placeholder: 'sales; support'})),
    button('Check', 'submit', {kind: 'primary'}))), result];
}

/** @param {View} view */
export default function show(view) {
  const isWhy = view.query.get('tab') === 'why';
  const actions = h('div.row');
  append(view.root, pageHeader({title: 'Rights', actions}),
    tabs('Rights', [{label: 'Rules', href: href`rights`, current: !isWhy}, {label: 'Check a right', href: withQuery(href`rights`, {tab: 'why'}), current: isWhy}]),
    isWhy ? whyForm(view) : allRules(view, actions));
}

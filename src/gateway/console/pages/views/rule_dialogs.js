// Granting and revoking: a form in the terms of `taffrail acl grant`, and then the exact rules to confirm.
import {get, send} from '../lib/api.js';
import {fill, h} from '../lib/dom.js';
import {plural} from '../lib/format.js';
import {checkbox, dialog, field, input, select} from '../lib/forms.js';
import {table} from '../lib/table.js';
import {notice} from '../lib/ui.js';
import {noteList, reportChange} from './access_notices.js';
import {OPERATIONS, RULE_COLUMNS} from './rule_columns.js';

/** @typedef {'grant' | 'revoke'} Action */

/** @type {Record<string, string>} The member of a request that names resources of each type. */
const MEMBERS = {Topic: 'topics', Group: 'groups', TransactionalId: 'transactional_ids', DelegationToken: 'tokens', User: 'users'};

/**
 * Opens a dialog that shows the rules that `terms` stand for, and changes exactly these.
 * @param {Action} action
 * @param {object} terms
 * @param {() => unknown} done It is called after the change.
 * @param {() => unknown} [closed] It is called when the dialog has closed after the change.
 */
export async function confirmChange(action, terms, done, closed) {
  const {rules, unchanged, notes, lockout} = await get('/api/v1/rules/preview', {body: {action, ...terms}});
  const [verb, state] = action === 'grant' ? ['Add', 'present already'] : ['Remove', 'not present'];
  const apply = async (/** @type {Record<string, string>} */ values) => {
    const result = await send('POST', `/api/v1/rules/${action}`, {rules, force: 'force' in values});
    await done();
    reportChange(`${plural(result.rules.length, 'rule')} ${action === 'grant' ? 'added' : 'removed'}.`, {unconfirmed: result.unconfirmed});
  };
  dialog({
    title: rules.length > 0 ? `${verb} ${plural(rules.length, 'rule')}?` : 'No rule would change',
    wide: true, submit: verb, danger: action === 'revoke' || Boolean(lockout), action: rules.length > 0 ? apply : undefined,
    body: [
      rules.length > 0 && table({label: `Rules to ${verb.toLowerCase()}`, columns: RULE_COLUMNS, rows: rules}),
      unchanged.length > 0 && [h('h3', `These rules are ${state}`), table({label: 'Unchanged rules', columns: RULE_COLUMNS, rows: unchanged})],
      noteList(notes),
      lockout && [
        notice('bad', h('strong', 'This change can lock you out. '), lockout),
        checkbox('Make the change although I may lose access', {name: 'force', required: true}),
      ],
    ],
  }).then((isChanged) => isChanged && closed?.());
}

/** @type {(label: string, name: string, flag: string, hint: string, required?: boolean) => HTMLElement} */
const term = (label, name, flag, hint, required = false) => field(label, input({name, required}), [hint, ' ', h('code.nowrap', flag)]);

const TOPICS_HINT = 'Separate topics by commas.';

function operationFields() {
  const boxes = h('fieldset.operations');
  const name = input({name: 'resource_name', required: true});
  const choose = (/** @type {string} */ type) => {
    name.disabled = type === 'Cluster';
    fill(boxes, h('legend', 'Operations'), [...OPERATIONS[type], 'All'].map((each) => checkbox(each, {name: `operation ${each}`})));
  };
  choose('Topic');
  const types = select(Object.keys(OPERATIONS), {name: 'resource_type', onchange: ({target}) => choose(target.value)});
  return [h('div.fields', field('Resource', types), field('Name', name)), boxes];
}

/** @type {Record<string, {label: string, fields: () => import('../lib/dom.js').Child}>} */
const ROLES = {
  consumer: {label: 'Consumer', fields: () => h('div.fields',
    term('Topics', 'consumer_of', '--consumer-of', TOPICS_HINT),
    term('Group', 'groups', '--group', 'To join it and commit offsets.'))},
  producer: {label: 'Producer', fields: () => h('div.fields',
    term('Topics', 'producer_of', '--producer-of', TOPICS_HINT),
    term('Transactional id', 'transactional_ids', '--txn', 'Only for transactions.'))},
  streams: {label: 'Kafka Streams application', fields: () => h('div.fields',
    term('Application id', 'streams_apps', '--streams-app', 'Its group and internal topics.', true),
    term('Input topics', 'consumer_of', '--consumer-of', TOPICS_HINT),
    term('Output topics', 'producer_of', '--producer-of', TOPICS_HINT))},
  operations: {label: 'Single operations', fields: operationFields},
};

/** @param {Record<string, string>} values */
function termsOf(values) {
  /** @type {Record<string, unknown>} */
  const terms = {user: values.user, deny: values.permission === 'Deny', literal: 'literal' in values};
  // The names of groups and transactional ids may contain commas.
  for (const name of ['consumer_of', 'producer_of', 'hosts']) terms[name] = (values[name] ?? '').split(',').map((each) => each.trim()).filter(Boolean);
  for (const name of ['groups', 'transactional_ids', 'streams_apps']) if (values[name]) terms[name] = [values[name]];
  if (values.role !== 'operations') return terms;
  const operations = Object.keys(values).filter((name) => name.startsWith('operation ')).map((name) => name.split(' ')[1]);
  if (operations.length === 0) throw new Error('Choose at least one operation.');
  return {...terms, operations, ...resourceTerms(values.resource_type, values.resource_name)};
}

/** @type {(type: string, name: string) => object} */
export const resourceTerms = (type, name) => (type === 'Cluster' ? {cluster: true} : {[MEMBERS[type]]: [name]});

/**
 * @param {Action} action
 * @param {{user?: string | null}} known
 * @param {() => unknown} done
 */
export function changeRights(action, {user}, done) {
  const fields = h('div.stack.role-fields', ROLES.consumer.fields());
  const roles = select(Object.entries(ROLES).map(([name, {label}]) => [name, label]),
    {name: 'role', onchange: ({target}) => fill(fields, ROLES[target.value].fields())});
  // The form stays open beneath the preview, so that Cancel returns to it.
  const preview = async (/** @type {Record<string, string>} */ values) => {
    await confirmChange(action, termsOf(values), done, () => fields.closest('dialog')?.close());
    return false;
  };
  return dialog({title: action === 'grant' ? 'Grant rights' : 'Revoke rights', submit: 'Preview', wide: true, body: [
    h('div.fields', field('User', input({name: 'user', required: true, value: user}), '* stands for every user, and Group:NAME for a group of users.'), field('Role', roles)),
    fields,
    h('div.fields',
      field('Permission', select(['Allow', 'Deny'], {name: 'permission'}), 'Deny takes precedence over Allow.'),
      term('Hosts', 'hosts', '--host', 'IP addresses or ranges; empty for every host.')),
    h('p.hint', 'A name that ends with * is a prefix, and * alone stands for every name.'),
    checkbox('A * at the end of a name is part of the name', {name: 'literal'}),
  ], action: preview});
}

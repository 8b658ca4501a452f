// How an access rule is shown.
import {h} from '../lib/dom.js';
import {badge, link} from '../lib/ui.js';
import {href} from '../lib/urls.js';

/**
 * @typedef {{principal: string, permission: string, operation: string, resource_type: string,
 *     resource_name: string, pattern: string, host: string}} Rule
 */

/** @type {Record<string, string[]>} The operations on each type of resource. */
export const OPERATIONS = {
  Topic: ['Read', 'Write', 'Create', 'Delete', 'Alter', 'Describe', 'DescribeConfigs', 'AlterConfigs'],
  Group: ['Read', 'Delete', 'Describe', 'DescribeConfigs', 'AlterConfigs'],
  Cluster: ['Describe', 'Alter', 'Create', 'DescribeConfigs', 'AlterConfigs', 'IdempotentWrite', 'ClusterAction'],
  TransactionalId: ['Write', 'Describe', 'TwoPhaseCommit'],
  DelegationToken: ['Describe'],
  User: ['CreateTokens', 'DescribeTokens'],
};

/** @param {Rule} rule */
function principalOf({principal}) {
  if (principal === 'User:*') return h('em', 'Every user');
  return principal.startsWith('User:') ? link(href`users/${principal.slice(5)}`, principal.slice(5)) : principal;
}

/** @param {Rule} rule */
function resourceOf({resource_type: type, resource_name: name, pattern}) {
  if (type === 'Cluster' && pattern === 'Literal' && name === 'kafka-cluster') return '';
  if (pattern === 'Literal' && name === '*') return h('em', 'All');
  return [h('span.mono', name), pattern === 'Prefixed' && badge('prefix', 'info', 'Every name that begins with this text')];
}

/** @type {import('../lib/table.js').Column<Rule>[]} */
export const RULE_COLUMNS = [
  {title: 'User', sort: 'principal', cell: principalOf},
  {title: 'Permission', sort: 'permission', cell: (rule) => badge(rule.permission, rule.permission === 'Deny' ? 'bad' : 'good')},
  {title: 'Operation', sort: 'operation', cell: (rule) => rule.operation},
  {title: 'Resource', sort: 'resource', cell: (rule) => rule.resource_type},
  {title: 'Name', cell: resourceOf},
  {title: 'Host', cell: (rule) => (rule.host === '*' ? h('span.muted', 'Any') : h('span.mono', rule.host))},
];

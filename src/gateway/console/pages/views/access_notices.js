// What the pages of users and rights report about the cluster's settings and about a change.
import {h} from '../lib/dom.js';
import {dialog} from '../lib/forms.js';
import {notice, toast} from '../lib/ui.js';

/** @typedef {{level: 'note' | 'warning', text: string}} Note */

/**
 * Text of the gateway, in which backquotes enclose commands.
 * @param {string} text
 */
function sentence(text) {
  const parts = (text[0].toUpperCase() + text.slice(1)).split(/`(taffrail [^`]*)`/);
  return parts.map((part, i) => (i % 2 === 1 ? h('code', part) : part));
}

/** @param {Note[]} notes */
export function noteList(notes) {
  return notes.map(({level, text}) => notice(level === 'warning' ? 'warn' : 'info', sentence(text)));
}

/**
 * Reports a change that has been stored. Anything that the user should read stays until it is closed.
 * @param {string} message
 * @param {{notes?: Note[], unconfirmed: {text: string}[]}} result
 */
export function reportChange(message, {notes = [], unconfirmed}) {
  if (unconfirmed.length === 0 && notes.length === 0) return toast(message);
  return dialog({title: unconfirmed.length > 0 ? 'The change is not confirmed' : 'The change is made', body: [
    h('p', message),
    unconfirmed.length > 0 && notice('warn', h('strong', 'The change is stored, but not every broker has confirmed it.'),
      ' A broker that is cut off keeps its old users and rules until it is reconnected or stopped.',
      h('ul', unconfirmed.map(({text}) => h('li', sentence(text))))),
    noteList(notes),
  ]});
}

/**
 * Explains what is switched off, and how to switch it on.
 * @param {{logins: boolean, rules_mode: string | null}} response
 */
export function setupNotices({logins, rules_mode: mode}) {
  const off = mode === 'off';
  const title = logins ? 'This cluster does not use access rules.'
    : off ? 'This cluster is reached without logins, and does not use access rules.' : 'This cluster is reached without logins.';
  return [
    (!logins || off) && notice('info', h('div.setup', h('strong', title),
      !logins && h('p', 'The listener that this gateway uses asks for no password. To require logins, give every node a listener such as ',
        h('code', '[listen.SASL_SSL]'), ' in its node.toml, and connect the gateway to it. You can create the users beforehand.'),
      off && h('p', 'Every client may do everything. To limit that, set ', h('code', 'security.acls'), ' to ', h('code', '"warn"'),
        ' on every node, grant the rights, and then set it to ', h('code', '"enforce"'), '.'),
      h('p', h('code', 'taffrail up --secure'), ' starts a local cluster with both. For a running cluster, see "Protecting a running cluster" in docs/operate/security.md.'))),
    mode === 'warn' && notice('warn', h('strong', 'The rules are not enforced.'), ' With ', h('code', 'security.acls = "warn"'),
      ', a request that lacks a right is logged and carried out, unless it changes users or rules.'),
  ];
}

// What the list of users and the page of a user share.
import {send} from '../lib/api.js';
import {h} from '../lib/dom.js';
import {bytes, count} from '../lib/format.js';
import {dialog, field, input} from '../lib/forms.js';
import {badge, button, notice, toast} from '../lib/ui.js';
import {path} from '../lib/urls.js';
import {reportChange} from './access_notices.js';

/**
 * @typedef {{client_id: string | null, each_client_id: boolean, limits: Record<string, number>}} Quota
 * @typedef {{name: string, stored: boolean, is_caller: boolean, super_user: boolean | null, rules: number,
 *     mechanisms: {name: string, iterations: number}[], quotas: Quota[] | null}} User
 */

/** @param {User} user */
export function userBadges(user) {
  return [user.is_caller && badge('You', 'info'), user.super_user && badge('Super user', 'warn', 'Rules have no effect on this user.')];
}

/** @param {Pick<Quota, 'limits'>} quota */
export function limitsOf({limits}) {
  return Object.entries(limits).map(([key, value]) => ({
    producer_byte_rate: `Produce ${bytes(value)}/s`,
    consumer_byte_rate: `Consume ${bytes(value)}/s`,
    connection_creation_rate: `New connections ${count(value)}/s`,
    request_percentage: `Request time ${value}%`,
    controller_mutation_rate: `Partition changes ${value < 10 ? value : count(value)}/s`,
  })[key] ?? `${key} ${value}`).join(', ');
}

/** The gateway never returns a password, so a generated password is made here, and shown before it is stored. */
function passwordFields() {
  const password = input({name: 'password', type: 'password', required: true, autocomplete: 'new-password'});
  const again = input({name: 'again', type: 'password', required: true, autocomplete: 'new-password'});
  const repetition = field('The same again', again);
  const reminder = h('p.hint', {hidden: true}, 'Copy the password now. It cannot be shown after it is stored.');
  const generate = () => {
    const random = String.fromCharCode(...crypto.getRandomValues(new Uint8Array(24)));
    password.value = btoa(random).replaceAll('+', '-').replaceAll('/', '_');
    password.type = 'text';
    password.classList.add('mono');
    [again.disabled, repetition.hidden, reminder.hidden] = [true, true, false];
    password.focus();
    password.select();
  };
  return [h('div.password-row', field('Password', password), button('Generate', generate)), reminder, repetition];
}

/** @param {Record<string, string>} values */
function chosenPassword({password, again = password}) {
  if (password !== again) throw new Error('The two passwords differ.');
  return password;
}

/** @param {string} reason */
async function endOwnSession(reason) {
  await send('DELETE', '/api/v1/session').catch(() => {});
  dispatchEvent(new CustomEvent('loggedout', {detail: reason}));
}

/** @param {{unconfirmed: {text: string}[]}} result */
const unconfirmedText = ({unconfirmed}) => unconfirmed.map(({text}) => ` Not confirmed: ${text}.`).join('');

/** @param {(name: string) => Promise<unknown>} done */
export function createUser(done) {
  return dialog({title: 'Create a user', submit: 'Create', body: [
    field('Name', input({name: 'name', required: true}), 'The user can log in with SCRAM-SHA-256, SCRAM-SHA-512 and PLAIN.'),
    passwordFields(),
  ], action: async (values) => {
    const result = await send('POST', '/api/v1/users', {name: values.name, password: chosenPassword(values)});
    await done(result.name);
    reportChange(`The user ${result.name} is created.`, result);
  }});
}

/** @param {User} user */
export function changePassword({name, is_caller: isOwn}) {
  return dialog({title: 'Change the password', submit: 'Change', body: [
    h('p', 'New logins of ', h('strong', name), ' need the new password. Its open connections and delegation tokens remain valid.'),
    isOwn && notice('warn', 'You are logged in as this user, and will have to log in again with the new password.'),
    passwordFields(),
  ], action: async (values) => {
    const result = await send('PUT', path`/api/v1/users/${name}/password`, {password: chosenPassword(values)});
    if (isOwn) await endOwnSession(`Your password is changed. Log in with the new password.${unconfirmedText(result)}`);
    else if (result.unconfirmed.length > 0) reportChange(`The password of ${name} is changed.`, result);
    else toast(`The password of ${name} is changed.`);
  }});
}

/**
 * @param {User} user
 * @param {() => Promise<unknown>} done
 */
export function deleteUser({name, is_caller: isOwn}, done) {
  return dialog({title: 'Delete the user?', danger: true, submit: 'Delete', typed: name, body: [
    h('p', 'The clients of ', h('strong', name), ' are disconnected, and its password cannot be restored. Its rules, quotas and delegation tokens remain.'),
    isOwn && notice('bad', h('strong', 'This locks you out.'), ' You are logged in as this user, and cannot log in again.'),
  ], action: async () => {
    const result = await send('DELETE', path`/api/v1/users/${name}`, undefined, {query: {force: isOwn || null}});
    if (isOwn) return endOwnSession(`Your user is deleted.${unconfirmedText(result)}`);
    await done();
    return void reportChange(`The user ${name} is deleted.`, result);
  }});
}

// The login form. The password or token is sent once, and the browser keeps only the id of the session
// that the gateway starts. Unlike a cookie, that id is never sent to another port of the same host.
import {send} from './api.js';
import {fill, h} from './dom.js';
import {field, form, input} from './forms.js';
import {gateway, store} from './state.js';
import {button, notice} from './ui.js';
import {BASE} from './urls.js';

/** @param {Record<string, string>} values */
function authorization({user, password, token}) {
  if (token !== undefined) {
    if (!/^[!-~]+$/.test(token.trim())) throw new Error('A token consists of printable ASCII characters, without spaces.');
    return `Bearer ${token.trim()}`;
  }
  if (user.includes(':')) throw new Error('A user whose name has a colon cannot log in over HTTP.');
  return `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${user}:${password}`)))}`;
}

/**
 * @param {string} reason Why the last session ended, if it did.
 * @param {() => void} done
 * @param {boolean} [byToken]
 */
export function showLogin(reason, done, byToken = !gateway.login.password) {
  const action = async (/** @type {Record<string, string>} */ values) => {
    const {session, user} = await send('POST', '/api/v1/session', undefined, {headers: {Authorization: authorization(values)}});
    store('user', user);
    store('session', session);
    done();
  };
  const fields = byToken
    ? field('Token', input({name: 'token', type: 'password', required: true}), 'An OAuth bearer token that the brokers accept.')
    : [field('User', input({name: 'user', required: true, autocomplete: 'username', autocapitalize: 'none'})),
      field('Password', input({name: 'password', type: 'password', required: true, autocomplete: 'current-password'}))];
  const other = gateway.login.password && gateway.login.token &&
    button(byToken ? 'Use a password' : 'Use a token', () => showLogin('', done, !byToken), {kind: 'quiet'});
  document.title = 'Log in · Taffrail';
  fill(document.body, h('main.login', h('div.card',
    h('img', {src: `${BASE}static/icon.svg`, alt: '', width: 40, height: 40}),
    h('h1', 'Log in to Taffrail'),
    h('p.muted', 'Use the same login as for a Kafka client.'),
    reason && notice('info', reason),
    form({action, footer: [button('Log in', 'submit', {kind: 'primary'}), other]}, fields))));
  document.querySelector('input')?.focus();
}

// The login form. The password or token is sent once, and the browser keeps only the id of the session
// that the gateway starts. Unlike a cookie, that id is never sent to another port of the same host.
import {get, send} from './api.js';
import {fill, h} from './dom.js';
import {field, form, input} from './forms.js';
import {gateway, store} from './state.js';
import {button, notice} from './ui.js';
import {BASE} from './urls.js';

const PENDING = 'taffrail.sign-on';
/** @type {[keyof typeof gateway.login, string][]} */
const WAYS = [['sso', 'Use single sign-on'], ['password', 'Use a password'], ['token', 'Use a token']];

/** @param {Record<string, string>} values */
function authorization({user, password, token}) {
  if (token !== undefined) {
    if (!/^[!-~]+$/.test(token.trim())) throw new Error('A token consists of printable ASCII characters, without spaces.');
    return `Bearer ${token.trim()}`;
  }
  if (user.includes(':')) throw new Error('A user whose name has a colon cannot log in over HTTP.');
  return `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${user}:${password}`)))}`;
}

/** @param {{session: string, user: string}} started */
function keep({session, user}) {
  store('user', user);
  store('session', session);
}

// Only this tab knows the verifier, so no other browser can finish its login, or make it finish another.
async function beginSignOn() {
  const {url, verifier} = await get('/api/v1/sso', {method: 'POST', signal: null});
  sessionStorage.setItem(PENDING, JSON.stringify({verifier, page: location.href}));
  location.assign(url);
}

/** If the provider has sent the browser here, starts the session and returns to the page that the user wanted. */
export async function finishSignOn() {
  if (location.pathname !== `${BASE}signed-in`) return;
  const given = new URLSearchParams(location.search);
  const {verifier, page = BASE} = JSON.parse(sessionStorage.getItem(PENDING) ?? '{}');
  sessionStorage.removeItem(PENDING);
  history.replaceState(null, '', page);
  if (!verifier) throw new Error('This login was not begun in this tab. Log in again.');
  const query = Object.fromEntries(['state', 'code', 'iss', 'error', 'error_description'].map((name) => [name, given.get(name)]));
  keep(await get('/api/v1/sso/session', {method: 'POST', query, signal: null, headers: {Authorization: `Verifier ${verifier}`}}));
}

/** @param {string} way */
function fieldsOf(way) {
  if (way === 'sso') return [];
  if (way === 'token') return field('Token', input({name: 'token', type: 'password', required: true}), 'An OAuth bearer token that the brokers accept.');
  return [field('User', input({name: 'user', required: true, autocomplete: 'username', autocapitalize: 'none'})),
    field('Password', input({name: 'password', type: 'password', required: true, autocomplete: 'current-password'}))];
}

/**
 * @param {string} reason Why the last session or login ended, if it did.
 * @param {() => void} done
 * @param {string} [chosen] One of WAYS.
 */
export function showLogin(reason, done, chosen) {
  const offered = WAYS.filter(([name]) => gateway.login[name]);
  const way = chosen ?? offered[0][0];
  const action = way === 'sso' ? beginSignOn : async (/** @type {Record<string, string>} */ values) => {
    keep(await send('POST', '/api/v1/session', undefined, {headers: {Authorization: authorization(values)}}));
    done();
  };
  const others = offered.map(([name, label]) => name !== way && button(label, () => showLogin('', done, name), {kind: 'quiet'}));
  document.title = 'Log in · Taffrail';
  fill(document.body, h('main.login', h('div.card',
    h('img', {src: `${BASE}static/icon.svg`, alt: '', width: 40, height: 40}),
    h('h1', 'Log in to Taffrail'),
    h('p.muted', way === 'sso' ? 'Use the account of your organization.' : 'Use the same login as for a Kafka client.'),
    reason && notice('info', reason),
    form({action, footer: [button(way === 'sso' ? 'Log in with single sign-on' : 'Log in', 'submit', {kind: 'primary'}), others]}, fieldsOf(way)))));
  document.querySelector(way === 'sso' ? 'button' : 'input')?.focus();
}

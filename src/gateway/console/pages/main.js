// Starts the console: the login if the cluster has one, then the sidebar and the view of the URL.
import {get, isCancelled, send} from './lib/api.js';
import {fill, h} from './lib/dom.js';
import {icon} from './lib/icons.js';
import {finishSignOn, showLogin} from './lib/login.js';
import {leave, main, render} from './lib/router.js';
import {gateway, store, stored} from './lib/state.js';
import {badge, button, errorState, messageOf, toasts} from './lib/ui.js';
import {BASE} from './lib/urls.js';

/** @type {[heading: string, links: [label: string, path: string, icon: import('./lib/icons.js').IconName][]][]} */
const SIDEBAR = [
  ['Cluster', [['Overview', '', 'overview'], ['Brokers', 'brokers', 'brokers'], ['Mirrors', 'mirrors', 'mirrors'], ['Backups', 'backups', 'backups']]],
  ['Data', [['Topics', 'topics', 'topics'], ['Schemas', 'schemas', 'schemas'], ['SQL', 'sql', 'sql']]],
  ['Clients', [['Groups', 'groups', 'groups'], ['Queues', 'queues', 'queues'], ['Transactions', 'transactions', 'transactions'], ['Quotas', 'quotas', 'quotas']]],
  ['Security', [['Users', 'users', 'users'], ['Rights', 'rights', 'rights']]],
];

const needsLogin = () => gateway.login.password || gateway.login.token;

function themeSwitch() {
  const onchange = (/** @type {{target: HTMLInputElement}} */ {target}) => {
    store('theme', target.value);
    dispatchEvent(new CustomEvent('theme', {detail: target.value}));
  };
  /** @type {['system' | 'light' | 'dark', string][]} */
  const themes = [['system', 'Same as the system'], ['light', 'Light'], ['dark', 'Dark']];
  return h('div.themes', {role: 'radiogroup', 'aria-label': 'Theme', onchange}, themes.map(([value, label]) =>
    h('label', {title: label}, icon(value),
      h('input', {type: 'radio', name: 'theme', value, 'aria-label': label, checked: value === document.documentElement.dataset.choice}))));
}

async function logOut() {
  let providerPage = '';
  const reason = await send('DELETE', '/api/v1/session').then((response) => {
    providerPage = response?.logout_url;
    return '';
  }, (error) =>
    `This browser has forgotten the session, but the gateway keeps it until it expires. ${messageOf(error)}`);
  // After the status 401, the form is there already.
  if (main.isConnected) endSession(reason);
  if (providerPage) location.assign(providerPage);
}

function sidebar() {
  const user = stored('user') || 'Token';
  return h('aside.sidebar', {'aria-label': 'Sidebar'},
    h('a.brand', {href: BASE}, h('img', {src: `${BASE}static/icon.svg`, alt: '', width: 26, height: 26}), h('span', 'Taffrail')),
    h('nav', {'aria-label': 'Main'}, SIDEBAR.map(([heading, links]) => [
      h('div.heading', heading),
      links.map(([label, path, name]) => h('a', {href: BASE + path, title: label}, icon(name), h('span', label))),
    ])),
    h('div.sidebar-footer',
      gateway.read_only && badge([icon('lock'), h('span', 'Read-only')], 'warn', 'This gateway refuses every change from the console.'),
      needsLogin() && h('div.user', h('span', {title: user}, user), button('Log out', logOut, {kind: 'quiet', icon: 'logout', iconOnly: true})),
      h('div.user', h('span.version', gateway.version), themeSwitch())));
}

/** @param {string} [reason] Why the last session ended. */
function show(reason = '') {
  leave();
  fill(main);
  fill(toasts);
  if (needsLogin() && !stored('session')) return showLogin(reason, show);
  const skip = (/** @type {Event} */ event) => {
    event.preventDefault();
    main.focus();
  };
  fill(document.body, h('a.skip', {href: '#main', onclick: skip}, 'Skip to the content'), sidebar(), main, toasts);
  return render(false);
}

/** @param {string} reason */
function endSession(reason) {
  store('session', null);
  store('user', null);
  show(reason);
}

async function start() {
  try {
    Object.assign(gateway, await get('/api/v1/console', {signal: null}));
    show(await finishSignOn().then(() => '', messageOf));
  } catch (error) {
    fill(document.body, h('main.login', h('h1.unseen', 'Taffrail'), errorState(error, start)));
  }
}

addEventListener('navigated', () => {
  const part = BASE + location.pathname.slice(BASE.length).split('/')[0];
  for (const anchor of document.querySelectorAll('.sidebar nav a')) {
    if (anchor.getAttribute('href') === part) anchor.setAttribute('aria-current', 'page');
    else anchor.removeAttribute('aria-current');
  }
});
addEventListener('loggedout', (event) => {
  if (needsLogin() && main.isConnected) endSession(/** @type {CustomEvent} */ (event).detail);
});
// Another tab has logged in or out.
addEventListener('storage', ({key}) => key === 'taffrail.session' && show());
addEventListener('unhandledrejection', (event) => isCancelled(event.reason) && event.preventDefault());
addEventListener('keydown', (event) => {
  const isTyping = event.target instanceof Element && event.target.closest('input, textarea, select, dialog');
  const box = /** @type {HTMLElement | null} */ (main.querySelector('input[type=search]'));
  if (event.key !== '/' || event.ctrlKey || event.metaKey || isTyping || !box) return;
  event.preventDefault();
  box.focus();
});

start();

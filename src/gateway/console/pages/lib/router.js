// Maps the URL to a module of ../views, which is loaded when it is first needed:
//
//   export const style = 'group.css';  // Optional; a file of ../views. Its rules stay for all pages.
//   /** @param {import('../lib/router.js').View} view */
//   export default function show(view) { append(view.root, pageHeader({title: view.params.group}), ...); }
//
// The function may be async. If it throws, the error is shown. Links within the console need no handler.
import {isCancelled} from './api.js';
import {append, fill, h} from './dom.js';
import {current} from './state.js';
import {emptyState, errorState, link, loadingState, pageHeader} from './ui.js';
import {BASE, decodeName, withQuery} from './urls.js';

/**
 * @typedef {object} View
 * @property {HTMLElement} root It is empty at first, and puts space between its children.
 * @property {Record<string, string>} params The {names} of the path, decoded.
 * @property {URLSearchParams} query
 * @property {(changes: import('./urls.js').Query, options?: {push?: boolean}) => void} setQuery Changes
 *     `query` and the URL, and draws nothing. Null or '' removes a parameter. With `push`, Back returns.
 * @property {AbortSignal} signal It is aborted when the user leaves the view.
 */

const VIEWS = {
  '': 'overview',
  'brokers': 'brokers',
  'brokers/{broker}': 'broker',
  'mirrors': 'mirrors',
  'mirrors/{mirror}': 'mirror',
  'backups': 'backups',
  'topics': 'topics',
  'topics/{topic}': 'topic_records',
  'topics/{topic}/partitions': 'topic_partitions',
  'topics/{topic}/partitions/{partition}': 'partition',
  'topics/{topic}/configs': 'topic_configs',
  'topics/{topic}/groups': 'topic_groups',
  'groups': 'groups',
  'groups/{group}': 'group',
  'queues': 'queues',
  'queues/{queue}': 'queue',
  'transactions': 'transactions',
  'transactions/{transaction}': 'transaction',
  'schemas': 'schemas',
  'schemas/{subject}': 'subject',
  'users': 'users',
  'users/{user}': 'user',
  'rights': 'rights',
  'quotas': 'quotas',
  'sql': 'sql',
};

/** The frame puts it into the page. */
export const main = h('main', {id: 'main', tabindex: -1});

let shown = new AbortController();
/** @type {Map<string, Promise<unknown>>} */
const styles = new Map();

function findView() {
  const segments = location.pathname.slice(BASE.length).replace(/\/$/, '').split('/');
  for (const [pattern, name] of Object.entries(VIEWS)) {
    const parts = pattern.split('/');
    if (parts.length !== segments.length || !parts.every((part, i) => part[0] === '{' || part === segments[i])) continue;
    try {
      return {name, params: Object.fromEntries(parts.flatMap((part, i) => (part[0] === '{' ? [[part.slice(1, -1), decodeName(segments[i])]] : [])))};
    } catch {
      return null; // A name is not encoded correctly.
    }
  }
  return null;
}

/** @param {string} file */
function loadStyle(file) {
  if (!styles.has(file)) {
    styles.set(file, new Promise((done) =>
      append(document.head, h('link', {rel: 'stylesheet', href: `${BASE}static/views/${file}`, onload: done, onerror: done}))));
  }
  return styles.get(file);
}

/**
 * @param {Record<string, string>} params
 * @param {AbortSignal} signal
 * @returns {View}
 */
function makeView(params, signal) {
  const query = new URLSearchParams(location.search);
  return {root: h('div.view'), params, query, signal, setQuery(changes, {push = false} = {}) {
    for (const [name, value] of Object.entries(changes)) {
      if (value === null || value === undefined || value === '') query.delete(name);
      else query.set(name, String(value));
    }
    if (!signal.aborted) history[push ? 'pushState' : 'replaceState'](null, '', withQuery(location.pathname, Object.fromEntries(query)));
  }};
}

/** Ends the view that is shown, with its requests, timers and dialogs. */
export function leave() {
  shown.abort();
  shown = new AbortController();
  current.signal = shown.signal;
}

/**
 * Shows the view of the URL anew.
 * @param {boolean} [movesFocus]
 */
export async function render(movesFocus = true) {
  leave();
  if (!main.isConnected) return;
  const found = findView();
  const view = makeView(found?.params ?? {}, current.signal);
  const tab = document.activeElement?.closest('.tabs') ? '.tabs [aria-current]' : null;
  dispatchEvent(new Event('navigated'));
  main.setAttribute('aria-busy', 'true');
  if (!main.hasChildNodes()) fill(main, loadingState());
  try {
    const module = found && await import(`../views/${found.name}.js`).catch((error) => {
      // A browser does not try a module again until the page is loaded anew.
      throw new Error(`The page's script could not be loaded. Reload the page. (${error.message})`);
    });
    if (module?.style) await loadStyle(module.style);
    if (view.signal.aborted) return;
    fill(main, view.root);
    scrollTo(0, 0);
    if (movesFocus) main.focus({preventScroll: true});
    const drawn = module ? module.default(view) : append(view.root, pageHeader({title: 'No such page'}),
      emptyState('The console has no page at this address', null, link(BASE, 'Go to the overview')));
    if (tab) /** @type {HTMLElement | null} */ (main.querySelector(tab))?.focus();
    await drawn;
  } catch (error) {
    if (view.signal.aborted || isCancelled(error)) return;
    if (!view.root.querySelector('h1')) view.root.prepend(pageHeader({title: 'Error'}));
    fill(main, append(view.root, errorState(error, () => location.reload())));
  }
  if (!view.signal.aborted) main.removeAttribute('aria-busy');
}

/**
 * @param {string} address
 * @param {{replace?: boolean}} [options]
 */
export function navigate(address, options) {
  const isSame = new URL(address, location.href).href === location.href;
  history[options?.replace || isSame ? 'replaceState' : 'pushState'](null, '', address);
  return render();
}

addEventListener('popstate', () => render());
addEventListener('click', (event) => {
  const anchor = event.target instanceof Element ? event.target.closest('a') : null;
  const isPlain = !(event.defaultPrevented || event.button !== 0 || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey);
  if (!anchor || !isPlain || anchor.target || anchor.origin !== location.origin || !anchor.pathname.startsWith(BASE)) return;
  event.preventDefault();
  navigate(anchor.href);
});

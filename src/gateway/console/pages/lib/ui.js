// The small components that all pages are made of. Each returns an element, and may be used in live().
import {ApiError, isCancelled} from './api.js';
import {append, h, multiline, visible} from './dom.js';
import {UNKNOWN} from './format.js';
import {icon} from './icons.js';
import {gateway} from './state.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {import('./icons.js').IconName} IconName */
/** @typedef {'good' | 'warn' | 'bad' | 'info' | 'neutral'} Tone */

/**
 * The top of a page. It also sets the title of the browser's tab.
 * @param {{title: string, crumbs?: [label: string, href: string][], badges?: Child, description?: Child, actions?: Child}} header
 */
export function pageHeader({title, crumbs = [], badges, description, actions}) {
  document.title = visible([title, ...crumbs.map(([label]) => label).reverse(), 'Taffrail'].join(' · '));
  return h('header.page-header',
    crumbs.length > 0 && h('nav.crumbs', {'aria-label': 'Breadcrumbs'}, crumbs.map(([label, to]) => [link(to, label), icon('right')])),
    h('div.page-title', h('h1', title), badges, h('div.actions', actions)),
    description ? h('p.muted', description) : null);
}

/** @type {(to: string, ...children: Child[]) => HTMLElement} */
export const link = (to, ...children) => h('a', {href: to}, children);

/**
 * Links to the views of one subject.
 * @param {string} label
 * @param {{label: Child, href: string, current?: boolean}[]} items
 */
export function tabs(label, items) {
  return h('nav.tabs', {'aria-label': label},
    items.map((item) => h('a', {href: item.href, 'aria-current': item.current ? 'page' : null}, item.label)));
}

/**
 * A part of a page under a heading.
 * @param {string | {title: string, description?: Child, actions?: Child}} heading
 * @param {...Child} children
 */
export function section(heading, ...children) {
  const {title, description = null, actions = null} = typeof heading === 'string' ? {title: heading} : heading;
  return h('section.section', {key: title},
    h('div.section-title', h('div', h('h2', title), description ? h('p.muted', description) : null), h('div.actions', actions)), children);
}

/** @type {(...children: Child[]) => HTMLElement} A box with a border. Tables, tiles and charts have their own. */
export const card = (...children) => h('div.card', children);

/** @type {(...children: Child[]) => HTMLElement} Equal columns, which stack in a narrow window. */
export const columns = (...children) => h('div.columns', children);

/**
 * Shows a value that is null, undefined or format.js's UNKNOWN as unknown.
 * @param {Child} value
 * @param {string} [reason]
 * @returns {Child}
 */
export function known(value, reason) {
  return value === null || value === undefined || value === UNKNOWN ? h('span.unknown', {title: reason}, UNKNOWN) : value;
}

/**
 * A row of large figures.
 * @param {({label: string, value: Child, detail?: Child, tone?: Tone, href?: string} | false | null)[]} items
 */
export function tiles(items) {
  return h('dl.tiles', items.map((item) => item && h('div.tile', {key: item.label, class: item.tone},
    h('dt', item.href ? link(item.href, item.label) : item.label),
    h('dd.figure', known(item.value)),
    item.detail ? h('dd.detail', item.detail) : null)));
}

/**
 * Names and values, one pair a line.
 * @param {([name: string, value: Child] | false | null)[]} pairs
 */
export function facts(pairs) {
  return h('dl.facts', pairs.map((pair) => pair && h('div', h('dt', pair[0]), h('dd', known(pair[1])))));
}

/** @type {(text: Child, tone?: Tone, title?: string) => HTMLElement} */
export const badge = (text, tone = 'neutral', title = undefined) => h('span.badge', {class: tone, title}, text);

/**
 * A bar that is filled to `fraction`. It only illustrates a figure that is also written out.
 * @param {number} fraction
 * @param {Tone} [tone]
 */
export function meter(fraction, tone = 'info') {
  const width = `${Math.min(Math.max(fraction || 0, 0), 1) * 100}%`;
  return h('span.meter', {class: tone, 'aria-hidden': true}, h('span', {style: {width}}));
}

/**
 * @typedef {object} ButtonOptions
 * @property {'primary' | 'danger' | 'quiet'} [kind]
 * @property {IconName} [icon]
 * @property {boolean} [iconOnly] The label is then only for screen readers and the tooltip.
 * @property {boolean} [small]
 * @property {boolean} [changes] It changes the cluster, so a read-only console disables it.
 * @property {boolean | string} [disabled] A text gives the reason.
 * @property {string} [name] A longer label for screen readers, such as "Delete orders".
 */

/** @type {WeakSet<Element>} */
const working = new WeakSet();

/**
 * While the promise of `action` is pending, further clicks have no effect. An error becomes a toast.
 * @param {string} label
 * @param {((event: MouseEvent) => unknown) | 'submit'} action
 * @param {ButtonOptions} [options]
 */
export function button(label, action, options = {}) {
  const disabled = options.changes && gateway.read_only ? 'The console is read-only.' : options.disabled;
  const onclick = async (/** @type {MouseEvent} */ event) => {
    const element = /** @type {Element} */ (event.currentTarget);
    // The button stays focusable, so that the reason can be read and the focus is not lost.
    if (disabled || working.has(element)) return event.preventDefault();
    if (action === 'submit') return undefined;
    try {
      const result = action(event);
      if (result instanceof Promise) working.add(element);
      await result;
    } catch (error) {
      if (!isCancelled(error)) toast(messageOf(error), 'bad');
    }
    return working.delete(element);
  };
  const name = options.name ?? (options.iconOnly ? label : null);
  return h('button.button', {
    type: action === 'submit' ? 'submit' : 'button', onclick,
    class: [options.kind, options.small && 'small', options.iconOnly && 'square'].filter(Boolean).join(' '),
    'aria-disabled': disabled ? true : null, 'aria-label': name,
    title: typeof disabled === 'string' ? disabled : options.iconOnly ? name : null,
  }, options.icon && icon(options.icon), !options.iconOnly && label);
}

/**
 * @param {string} text
 * @param {string} [label]
 */
export function copyButton(text, label = 'Copy') {
  return button(label, async () => {
    if (!navigator.clipboard) throw new ApiError(0, 'The browser allows copying only over HTTPS or from localhost.');
    await navigator.clipboard.writeText(text);
    toast('Copied.');
  }, {kind: 'quiet', icon: 'copy', iconOnly: true, small: true});
}

/**
 * A message within the page, such as what is missing and why.
 * @param {Exclude<Tone, 'neutral'>} tone
 * @param {...Child} children
 */
export function notice(tone, ...children) {
  return h('div.notice', {class: tone, role: tone === 'bad' ? 'alert' : null}, icon(tone), h('div', children));
}

/**
 * The message of an error. A mistake in the console's own code is also logged.
 * @param {unknown} error
 */
export function messageOf(error) {
  if (error instanceof TypeError || error instanceof ReferenceError) console.error(error);
  return error instanceof Error ? error.message : String(error);
}

/** @type {(title: string, text?: Child, action?: Child) => HTMLElement} */
export const emptyState = (title, text, action) => h('div.state', icon('empty'), h('strong', title), text ? h('p', text) : null, action);

/** @param {string} [text] */
export function loadingState(text = 'Loading…') {
  return h('div.state.loading', {key: 'loading', role: 'status'}, h('span.spinner'), text);
}

/**
 * Stands in place of content that could not be loaded.
 * @param {unknown} error
 * @param {() => unknown} [retry]
 */
export function errorState(error, retry) {
  const status = error instanceof ApiError ? error.status : -1;
  const title = {0: 'No connection', 403: 'Not allowed', 404: 'Not found'}[status] ?? 'This could not be loaded';
  return h('div.state.failed', {key: 'failed', role: 'alert'}, icon(status === 403 ? 'lock' : 'bad'), h('strong', title),
    h('p', multiline(messageOf(error))), retry && status !== 403 && status !== 404 && button('Try again', retry, {icon: 'refresh'}));
}

/** The frame puts it into the page. */
export const toasts = h('div.toasts', {role: 'status'});

/**
 * Reports the result of an action. An error stays until it is dismissed.
 * @param {Child} message
 * @param {Exclude<Tone, 'neutral'>} [tone]
 */
export function toast(message, tone = 'good') {
  const element = h('div.toast', {class: tone}, icon(tone), h('div', message));
  append(toasts, append(element, button('Dismiss', () => element.remove(), {kind: 'quiet', icon: 'close', iconOnly: true, small: true})));
  if (toasts.childElementCount > 4) toasts.firstElementChild?.remove();
  if (tone !== 'bad') setTimeout(() => element.remove(), 6000);
}

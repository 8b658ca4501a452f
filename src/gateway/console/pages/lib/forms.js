// Fields, forms and dialogs.
//
//   button('Delete', () => dialog({
//     title: 'Delete the topic?', danger: true, submit: 'Delete', typed: name,
//     body: h('p', 'All records of ', h('strong', name), ' will be deleted.'),
//     action: async () => { await send('DELETE', ...); toast('Deleted.'); navigate(href`topics`); },
//   }), {kind: 'danger', changes: true})
import {isCancelled} from './api.js';
import {append, fill, h, multiline, visible} from './dom.js';
import {icon} from './icons.js';
import {current} from './state.js';
import {button, messageOf, notice, toast} from './ui.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {import('./dom.js').Attributes} Attributes */
/** @typedef {string | [value: string, label: string]} Choice */
/**
 * It gets the values of the controls that have a `name`; a checkbox is there only if it is checked. If
 * it throws, the message is shown in the form.
 * @typedef {(values: Record<string, string>) => unknown} Action
 */

let lastId = 0;
const newId = () => `id-${++lastId}`;

/** @param {Attributes} [attributes] */
export const input = (attributes) => h('input', {type: 'text', autocomplete: 'off', spellcheck: false, ...attributes});

/** @param {Attributes} [attributes] Its text is the attribute `value`. */
export const textarea = (attributes) => h('textarea.mono', {rows: 6, spellcheck: false, ...attributes});

/**
 * @param {readonly Choice[]} choices
 * @param {Attributes} [attributes] `value` selects a choice.
 */
export function select(choices, attributes = {}) {
  return h('select', attributes, choices.map((choice) => {
    const [value, label] = typeof choice === 'string' ? [choice, choice] : choice;
    return h('option', {value, selected: value === String(attributes.value)}, label);
  }));
}

/** @type {(label: Child, attributes?: Attributes) => HTMLElement} */
export const checkbox = (label, attributes) => h('label.checkbox', h('input', {type: 'checkbox', ...attributes}), h('span', label));

/**
 * A control under its label.
 * @param {Child} label
 * @param {HTMLElement} control
 * @param {Child} [hint]
 */
export function field(label, control, hint) {
  control.id ||= newId();
  if (hint) control.setAttribute('aria-describedby', `${control.id}-hint`);
  return h('div.field', h('label', {for: control.id}, label), control, hint ? h('p.hint', {id: `${control.id}-hint`}, hint) : null);
}

/**
 * The key "/" moves the focus to the first search box of a page.
 * @param {string} label
 * @param {string} value
 * @param {(text: string) => unknown} onsearch It is called when the user pauses.
 */
export function searchBox(label, value, onsearch) {
  let timer = 0;
  return h('div.search', icon('search'), input({
    type: 'search', value, placeholder: label, 'aria-label': label, 'aria-keyshortcuts': '/',
    oninput: ({target}) => {
      clearTimeout(timer);
      timer = setTimeout(() => onsearch(target.value), 150);
    },
  }));
}

/**
 * A form that runs one action at a time. Give it a `button(label, 'submit')` among its children, or in
 * `footer`, which follows the place of the error.
 * @param {{action: Action, footer?: Child, class?: string}} options
 * @param {...Child} children
 */
export function form({action, footer, class: classes}, ...children) {
  const problem = h('div.problem');
  const onsubmit = async (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    if (element.hasAttribute('aria-busy')) return;
    element.setAttribute('aria-busy', 'true');
    fill(problem);
    try {
      await action(Object.fromEntries([...new FormData(element)].map(([name, value]) => [name, String(value)])));
    } catch (error) {
      if (isCancelled(error)) return;
      if (element.isConnected) fill(problem, notice('bad', multiline(messageOf(error))));
      else toast(messageOf(error), 'bad');
      problem.scrollIntoView({block: 'nearest'});
    } finally {
      element.removeAttribute('aria-busy');
    }
  };
  const element = h('form.form', {onsubmit, class: classes}, children, problem, footer ? h('div.form-footer', footer) : null);
  return element;
}

/**
 * A modal dialog: a form, a confirmation, or without `action` only something to read. It closes when the
 * action succeeds, unless that returns false, and when the user leaves the view. It cannot be cancelled
 * while the action runs, because the action would go on.
 * @param {object} options
 * @param {string} options.title
 * @param {Child} options.body
 * @param {Action} [options.action]
 * @param {string} [options.submit] The label of the button that runs the action.
 * @param {boolean} [options.danger] The action destroys something, so the focus does not start on its button.
 * @param {string} [options.typed] A name that the user must type to confirm.
 * @param {boolean} [options.wide]
 * @returns {Promise<boolean>} Whether the action had succeeded when the dialog closed.
 */
export function dialog({title, body, action, submit = 'Save', danger, typed, wide}) {
  const id = newId();
  /** @type {HTMLDialogElement} */
  const element = h('dialog', {'aria-labelledby': id, class: wide ? 'wide' : null, oncancel: (event) => isRunning() && event.preventDefault()});
  const isRunning = () => element.querySelector('form')?.hasAttribute('aria-busy');
  const confirmation = typed === undefined ? null : input();
  const cancel = button(action ? 'Cancel' : 'Close', () => isRunning() || element.close());
  const run = async (/** @type {Record<string, string>} */ values) => {
    if (confirmation && confirmation.value !== typed && confirmation.value !== visible(typed ?? '')) {
      confirmation.focus();
      throw new Error('The name that you typed does not match.');
    }
    if (await action?.(values) !== false) element.close('done');
  };
  append(document.body, append(element, h('h2', {id}, title), form(
    {action: run, footer: [cancel, action && button(submit, 'submit', {kind: danger ? 'danger' : 'primary'})]},
    body, confirmation && field(['Type ', h('code', visible(typed ?? '')), ' to confirm'], confirmation))));
  const closed = new AbortController();
  current.signal.addEventListener('abort', () => element.close(), {signal: closed.signal});
  element.showModal();
  /** @type {HTMLElement} */ (element.querySelector('[autofocus]') ?? element.querySelector('input, select, textarea') ?? cancel).focus();
  return new Promise((resolve) => element.addEventListener('close', () => {
    closed.abort();
    element.remove();
    resolve(element.returnValue === 'done');
  }));
}

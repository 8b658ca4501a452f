// Builds elements. Data becomes text nodes only, and characters that are invisible or that reorder
// text are shown by their numbers.
//
//   h('a.mono', {href: href`topics/${name}`, onclick: (event) => ...}, name, count > 0 && badge('new'))

/** @typedef {Node | {element: Node} | string | number | bigint | boolean | null | undefined} Leaf */
/** @typedef {Leaf | readonly unknown[]} Child Booleans, null and undefined are left out; arrays may be nested. */
/** @typedef {(event: any) => unknown} Handler */
/**
 * `onclick` and the like take a function. `style` takes an object of CSS properties. `key` identifies
 * an element for patch(). An attribute that is false, null or undefined is left out.
 * @typedef {{[name: string]: string | number | bigint | boolean | null | undefined | Handler | Record<string, string>}} Attributes
 */

const HIDDEN = /[\p{Cc}\p{Cs}\u00ad\u061c\u180e\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb\u{e0001}]/gu;
const MARKS_MAX = 200; // Further characters of a text are spelled out without an element of their own.

/** @type {WeakMap<EventTarget, Record<string, Handler>>} */
const handlers = new WeakMap();

/** @param {string} character */
function spelled(character) {
  const short = {'\n': '\\n', '\r': '\\r', '\t': '\\t'}[character];
  return short ?? `U+${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}`;
}

/**
 * The text with its hidden characters spelled out, for places that take no elements.
 * @param {string} text
 */
export function visible(text) {
  return text.replace(HIDDEN, (character) => `‹${spelled(character)}›`);
}

/**
 * @param {Node} parent
 * @param {string} text
 * @param {boolean} keepsLines
 */
function appendText(parent, text, keepsLines) {
  let marks = parent instanceof SVGElement || parent instanceof HTMLOptionElement ? MARKS_MAX : 0;
  let pending = '';
  let start = 0;
  for (const {0: character, index = 0} of text.matchAll(HIDDEN)) {
    if (keepsLines && (character === '\n' || character === '\t')) continue;
    pending += text.slice(start, index);
    start = index + character.length;
    if (marks++ >= MARKS_MAX) {
      pending += `‹${spelled(character)}›`;
      continue;
    }
    if (pending) parent.appendChild(document.createTextNode(pending));
    pending = '';
    parent.appendChild(h('span.control', spelled(character)));
  }
  pending += text.slice(start);
  if (pending) parent.appendChild(document.createTextNode(pending));
}

/**
 * @template {Node} T
 * @param {T} parent
 * @param {...Child} children
 */
export function append(parent, ...children) {
  for (const child of /** @type {Leaf[]} */ (children.flat(20))) {
    if (child === null || child === undefined || typeof child === 'boolean') continue;
    if (child instanceof Node) parent.appendChild(child);
    else if (typeof child === 'object') parent.appendChild(child.element);
    else appendText(parent, String(child), parent instanceof HTMLPreElement);
  }
  return parent;
}

/**
 * Text whose line breaks and tabs are kept, as they are in `pre`. Elsewhere they are shown as \n and \t.
 * @param {string} text
 */
export function multiline(text) {
  const element = h('span.multiline');
  appendText(element, text, true);
  return element;
}

/** @param {Event} event */
function dispatch(event) {
  if (event.currentTarget) handlers.get(event.currentTarget)?.[event.type]?.(event);
}

/**
 * @param {Element} element
 * @param {Record<string, Handler>} its
 */
function listen(element, its) {
  handlers.set(element, its);
  for (const type of Object.keys(its)) element.addEventListener(type, dispatch);
}

/**
 * @template {HTMLElement | SVGElement} T
 * @param {T} element
 * @param {string[]} classes
 * @param {(Attributes | Child)[]} rest
 */
function build(element, classes, rest) {
  const first = /** @type {any} */ (rest[0]);
  const hasAttributes = first?.constructor === Object && !(first.element instanceof Node);
  const {value: initial, ...attributes} = /** @type {Attributes} */ (hasAttributes ? rest.shift() : {});
  /** @type {Record<string, Handler>} */
  const its = {};
  for (const [name, value] of Object.entries(attributes)) {
    const isAria = name.startsWith('aria-') || name === 'spellcheck';
    if (value === null || value === undefined || (value === false && !isAria)) continue;
    if (typeof value === 'function') its[name.slice(2)] = value;
    else if (typeof value === 'object') for (const [key, each] of Object.entries(value)) element.style.setProperty(key, each);
    else if (name === 'class') classes.push(String(value));
    else if (name === 'title' || name === 'aria-label') element.setAttribute(name, visible(String(value)));
    else element.setAttribute(name === 'key' ? 'data-key' : name, value === true && !isAria ? '' : String(value));
  }
  if (classes.length > 0) element.setAttribute('class', classes.join(' '));
  listen(element, its);
  append(element, /** @type {Child[]} */ (rest));
  if (initial === null || initial === undefined) return element;
  if (element instanceof HTMLSelectElement || element instanceof HTMLTextAreaElement) element.value = String(initial);
  else element.setAttribute('value', String(initial));
  return element;
}

/**
 * @template {string} S
 * @typedef {S extends `${infer Tag}.${string}` ? Tag : S} TagOf
 */

/**
 * An element. The tag may be followed by classes, as in 'td.number.muted'. Attributes are optional.
 * @template {string} S
 * @param {S} selector
 * @param {...(Attributes | Child)} rest
 * @returns {TagOf<S> extends keyof HTMLElementTagNameMap ? HTMLElementTagNameMap[TagOf<S>] : HTMLElement}
 */
export function h(selector, ...rest) {
  const [tag, ...classes] = selector.split('.');
  return /** @type {any} */ (build(document.createElement(tag), classes, rest));
}

/**
 * As h(), for SVG.
 * @param {string} selector
 * @param {...(Attributes | Child)} rest
 */
export function svg(selector, ...rest) {
  const [tag, ...classes] = selector.split('.');
  return build(document.createElementNS('http://www.w3.org/2000/svg', tag), classes, rest);
}

/**
 * Replaces the children of `parent`.
 * @param {Element} parent
 * @param {...Child} children
 */
export function fill(parent, ...children) {
  parent.replaceChildren(append(document.createDocumentFragment(), children));
}

/**
 * Makes the children of `parent` look like `children`, and changes only what differs, so that focus,
 * selection, scrolling, typed text and open `details` stay. The new elements are mostly thrown away:
 * their handlers must use event.currentTarget, not a variable that holds the element. Elements with
 * different `key`s never stand for each other. The content of an element with `data-keep` is left alone.
 * @param {Element} parent
 * @param {...Child} children
 */
export function patch(parent, ...children) {
  patchChildren(parent, append(document.createDocumentFragment(), children));
}

/** @param {Node} node */
function identity(node) {
  if (!(node instanceof Element)) return node.nodeName;
  return `${node.nodeName} ${node.getAttribute('data-key') ?? node.classList[0] ?? ''}`;
}

/**
 * @param {Element} parent
 * @param {Node} model
 */
function patchChildren(parent, model) {
  /** @type {Map<string, ChildNode[]>} */
  const unused = new Map();
  for (const node of [...parent.childNodes].reverse()) {
    const id = identity(node);
    if (!unused.get(id)?.push(node)) unused.set(id, [node]);
  }
  const wanted = [...model.childNodes].map((node) => {
    const old = unused.get(identity(node))?.pop();
    if (old) patchNode(old, node);
    return old ?? node;
  });
  for (const node of [...unused.values()].flat()) node.remove();
  // A node that is moved loses the focus, so the others move around the focused node.
  let next = parent.firstChild;
  for (const node of wanted) {
    if (node === next || (node.parentNode === parent && node.contains(document.activeElement))) next = node.nextSibling;
    else parent.insertBefore(node, next);
  }
}

/**
 * @param {Node} old
 * @param {Node} model
 */
function patchNode(old, model) {
  if (!(old instanceof Element && model instanceof Element)) {
    if (old.nodeValue !== model.nodeValue) old.nodeValue = model.nodeValue;
    return;
  }
  listen(old, handlers.get(model) ?? {});
  if (model.hasAttribute('data-keep')) return;
  for (const name of new Set([...old.getAttributeNames(), ...model.getAttributeNames()])) {
    const value = model.getAttribute(name);
    if (name === 'open' || value === old.getAttribute(name)) continue;
    if (value === null) old.removeAttribute(name);
    else if (name === 'style') /** @type {HTMLElement} */ (old).style.cssText = value;
    else old.setAttribute(name, value);
  }
  patchChildren(old, model);
}

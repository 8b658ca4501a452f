// Shows JSON text in colour. It works on the text, so no number is ever rounded.
import {fill, h, multiline} from './dom.js';
import {count} from './format.js';
import {indentJson, tokens} from './json.js';
import {button} from './ui.js';

const COLOURED_MAX = 20_000; // Characters. More would make too many elements.
const LINE_MAX = 300;

/** @param {string} text */
export function coloured(text) {
  const parts = [];
  let done = 0;
  for (const [start, end] of tokens(text)) {
    if ('[]{}:,'.includes(text[start])) continue;
    const kind = text[start] === '"' ? (text[end] === ':' ? 'name' : 'string') : /[-\d]/.test(text[start]) ? 'number' : 'word';
    parts.push(text.slice(done, start), h('span', {class: `json-${kind}`}, text.slice(start, end)));
    done = end;
  }
  return [parts, text.slice(done)];
}

/**
 * A block with a line for each member. Of a long text, the rest is shown on request.
 * @param {string} text
 * @param {string} [label]
 */
export function jsonView(text, label = 'JSON') {
  const indented = indentJson(text);
  const rest = indented.slice(COLOURED_MAX);
  const showRest = (/** @type {Event} */ {currentTarget}) => {
    const place = /** @type {Element} */ (currentTarget).parentElement;
    place?.closest('pre')?.focus();
    if (place) fill(place, multiline(rest));
  };
  return h('pre.code', {tabindex: 0, role: 'group', 'aria-label': label}, coloured(indented.slice(0, COLOURED_MAX)),
    rest && h('span', {'data-keep': true, key: rest}, '… ', button(`Show ${count(rest.length)} more characters`, showRest, {small: true})));
}

/**
 * The start of the text on one line, for a cell of a table.
 * @param {string} text
 */
export function jsonLine(text) {
  return h('span.mono', coloured(text.slice(0, LINE_MAX)), text.length > LINE_MAX && '…');
}

/**
 * A block of other text, such as a Protobuf schema.
 * @param {string} text
 * @param {string} [label]
 */
export function codeView(text, label = 'Text') {
  return h('pre.code', {tabindex: 0, role: 'group', 'aria-label': label}, text);
}

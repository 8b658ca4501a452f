// The dialog that sends a record. When it edits a record, each part that is left alone is sent as the
// bytes that were read.
import {get, send} from '../lib/api.js';
import {append, fill, h} from '../lib/dom.js';
import {checkbox, dialog, field, input, select, textarea} from '../lib/forms.js';
import {RawJson, indentJson} from '../lib/json.js';
import {button, messageOf, toast} from '../lib/ui.js';
import {path} from '../lib/urls.js';
import {fromBase64, toBase64, toHex, whole} from './record_data.js';

/** @typedef {import('./record_data.js').Data} Data */
/** @typedef {import('./record_data.js').TopicRecord} TopicRecord */
/** @typedef {{shown: Data, base64: string}} Original */

/** @type {import('../lib/forms.js').Choice[]} */
const TYPES = [['text', 'Text'], ['json', 'JSON'], ['hex', 'Bytes in hex'], ['schema', 'JSON, encoded by a schema'], ['null', 'Null']];

/**
 * @param {string} text
 * @param {string} what
 */
function fromHex(text, what) {
  const digits = text.replace(/\s/g, '');
  if (digits.length % 2 !== 0 || /[^\da-f]/i.test(digits)) throw new Error(`${what} must consist of pairs of hexadecimal digits, such as 00 ff.`);
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
}

/**
 * @param {string} text
 * @param {string} what
 */
function checkedJson(text, what) {
  try {
    return new RawJson(text);
  } catch (error) {
    throw new Error(`${what} is not JSON: ${messageOf(error)}`, {cause: error});
  }
}

/**
 * The text that stands for the original in each type that can show it, and the type to begin with. A
 * text box turns every line break into LF, so text with mixed line breaks is edited as bytes.
 * @param {Original} original
 * @returns {{texts: Record<string, string>, type: string, lineBreak?: string, note?: string}}
 */
function editable({shown, base64}) {
  const hex = toHex(fromBase64(base64));
  if (shown.format === 'base64') return {texts: {hex}, type: 'hex'};
  if (shown.schema_id) {
    const texts = {hex, schema: indentJson(shown.text)};
    return shown.reversible ? {texts, type: 'schema'}
      : {texts, type: 'hex', note: 'Encoding this record\'s JSON does not give its bytes again. If you edit the JSON, other bytes change too.'};
  }
  const lineBreak = shown.text.includes('\r') ? '\r\n' : '\n';
  const text = shown.text.replace(/\r\n?/g, '\n');
  if (text.replaceAll('\n', lineBreak) !== shown.text) return {texts: {hex}, type: 'hex', note: 'The text has several kinds of line breaks, so it is edited as bytes.'};
  return {texts: {hex, text, json: text}, type: shown.format, lineBreak};
}

/**
 * @param {string} topic
 * @param {'Key' | 'Value'} title
 * @param {string} usual The type if there is no original.
 * @param {Original | null} original
 */
function partEditor(topic, title, usual, original) {
  const {texts, type: first, lineBreak = '\n', note} = original ? editable(original) : {texts: /** @type {Record<string, string>} */ ({}), type: usual, note: undefined};
  const schemaId = original?.shown.schema_id;
  const what = `The ${title.toLowerCase()}`;
  const box = textarea({rows: title === 'Key' ? 2 : 9, value: texts[first] ?? '', 'aria-label': title, autofocus: title === 'Value' && first !== 'null'});
  const subject = input({value: schemaId ? '' : `${topic}-${title.toLowerCase()}`, placeholder: schemaId ? `Schema ${schemaId}, as before` : null, 'aria-label': `Subject of the ${title.toLowerCase()}`, title: 'The latest version of this subject is used.'});
  const hint = h('p.hint');
  let type = first;
  const show = () => {
    box.hidden = type === 'null';
    subject.hidden = type !== 'schema';
    fill(hint, type === 'null' && title === 'Value' ? 'A null value is a tombstone: in a compacted topic it deletes the key.' : note);
  };
  const onchange = (/** @type {{target: HTMLSelectElement}} */ {target}) => {
    if (box.value === texts[type] && target.value in texts) box.value = texts[target.value];
    type = target.value;
    show();
  };
  show();
  const isOriginal = () => (original ? box.value === texts[type] && !(type === 'schema' && subject.value) : type === 'null');
  const data = () => {
    if (type === 'null') return undefined;
    if (original && isOriginal()) return {type: 'BINARY', data: original.base64};
    if (type === 'hex') return {type: 'BINARY', data: toBase64(fromHex(box.value, what))};
    const json = type === 'text' ? null : checkedJson(box.value, what);
    if (type !== 'schema') return {type: 'STRING', data: box.value.replaceAll('\n', lineBreak)};
    if (box.value.trim() === 'null') throw new Error(`${what} is null, which no schema encodes here. Choose the type Null.`);
    if (!subject.value && !schemaId) throw new Error(`${what} needs a subject.`);
    return subject.value ? {subject: subject.value, data: json} : {schema_id: schemaId, data: json};
  };
  const types = select(TYPES, {value: first, 'aria-label': `Type of the ${title.toLowerCase()}`, onchange});
  return {data, isOriginal, element: h('div.record-editor', h('div.row', h('strong', title), types, subject), box, hint)};
}

/**
 * @param {import('./record_data.js').Header} header
 * @param {() => void} remove
 */
function headerEditor({name, value}, remove) {
  const isText = value?.format === 'text' && !/\p{Cc}/u.test(value.text);
  const stored = value && (value.format === 'text' ? new TextEncoder().encode(value.text) : fromBase64(value.text));
  const nameBox = input({value: name ?? '', 'aria-label': 'Header name', placeholder: name === undefined ? 'The name is not UTF-8' : 'Name'});
  const firstName = nameBox.value; // An input drops line breaks.
  const box = input({value: isText ? value.text : stored ? toHex(stored) : '', 'aria-label': 'Header value', placeholder: 'Value', disabled: !value});
  const type = select(TYPES.filter(([each]) => each !== 'json' && each !== 'schema'),
    {value: isText ? 'text' : value ? 'hex' : 'null', 'aria-label': 'Type of the header', onchange: ({target}) => (box.disabled = target.value === 'null')});
  const data = () => {
    const chosen = nameBox.value === firstName ? name : nameBox.value;
    if (chosen === undefined) throw new Error('A header whose name is not UTF-8 cannot be sent over HTTP. Rename it or remove it.');
    if (type.value === 'null') return {name: chosen};
    return {name: chosen, value: toBase64(type.value === 'hex' ? fromHex(box.value, 'The value of a header') : new TextEncoder().encode(box.value))};
  };
  return {data, nameBox, element: h('div.row', nameBox, box, type, button('Remove the header', remove, {kind: 'quiet', icon: 'close', iconOnly: true}))};
}

/** @param {import('./record_data.js').Header[]} headers */
function headersEditor(headers) {
  /** @type {Set<ReturnType<typeof headerEditor>>} */
  const editors = new Set();
  const list = h('div.record-editor');
  const add = (/** @type {import('./record_data.js').Header} */ header) => {
    const editor = headerEditor(header, () => {
      editors.delete(editor);
      editor.element.remove();
      more.focus();
    });
    editors.add(editor);
    append(list, editor.element);
    return editor;
  };
  const more = button('Add a header', () => add({name: '', value: {format: 'text', text: '', size: 0, cut: false}}).nameBox.focus(), {small: true, icon: 'plus'});
  headers.forEach(add);
  return {data: () => [...editors].map((editor) => editor.data()), element: h('div.record-editor', h('div.row', h('strong', 'Headers'), more), list)};
}

/**
 * @param {string} topic
 * @param {object} record As the route of v3 takes it.
 */
async function produce(topic, record) {
  const {data: [{cluster_id: cluster}]} = await get('/v3/clusters');
  const report = await send('POST', path`/v3/clusters/${cluster}/topics/${topic}/records`, record);
  if (report?.error_code !== 200) {
    throw new Error(`${report?.message ?? 'The gateway sent no report'}. ${report?.outcome === 'not_written' ? 'The record was not written.' : 'The record may or may not have been written.'}`);
  }
  toast(`The record was written to partition ${report.partition_id} at offset ${report.offset}.`);
}

/**
 * Returns whether a record was sent.
 * @param {string} topic
 * @param {{edited?: TopicRecord, like?: TopicRecord}} start A new record begins with the types of `like`.
 */
export async function sendDialog(topic, {edited, like}) {
  const [shown, stored] = edited ? await Promise.all([whole(topic, edited, 'auto'), whole(topic, edited, 'base64')]) : [];
  const [key, value] = /** @type {const} */ (['key', 'value']).map((side) => {
    const [data, model] = [shown?.[side], like?.[side]];
    const usual = edited || (side === 'key' && !model) ? 'null' : model?.schema_id ? 'schema' : model?.format === 'json' ? 'json' : 'text';
    return partEditor(topic, side === 'key' ? 'Key' : 'Value', usual, data ? {shown: data, base64: stored?.[side]?.text ?? ''} : null);
  });
  const headers = headersEditor(shown?.headers ?? []);
  const time = edited && edited.timestamp >= 0 ? new Date(Number(edited.timestamp)).toJSON() : null;
  // A copy stays with its original only while it has the same key, unless the user has chosen a partition.
  let isChosen = false;
  const place = input({name: 'partition', type: 'number', min: 0, value: edited?.partition, placeholder: 'Chosen by the key', oninput: () => (isChosen = true)});
  const followKey = () => isChosen || (place.value = edited && key.isOriginal() ? String(edited.partition) : '');
  return dialog({
    title: edited ? `Send a copy of offset ${edited.offset} of partition ${edited.partition}` : `Send a record to ${topic}`, submit: 'Send', wide: true,
    body: [h('div', {oninput: followKey, onchange: followKey}, key), value, headers, h('div.fields', field('Partition', place),
      h('div.field.record-time', time && checkbox('Keep the timestamp of the original', {name: 'keep'})))],
    action: ({partition, keep}) => produce(topic, {
      key: key.data(), value: value.data(), headers: headers.data(),
      partition_id: partition === '' ? undefined : Number(partition), timestamp: keep ? time : undefined}),
  });
}

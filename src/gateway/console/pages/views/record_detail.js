// A record in a row of the table, and in full below that row.
import {get, save} from '../lib/api.js';
import {fill, h} from '../lib/dom.js';
import {bytes, count, exact, plural} from '../lib/format.js';
import {codeView, jsonLine, jsonView} from '../lib/json_view.js';
import {table} from '../lib/table.js';
import {badge, button, copyButton, link, messageOf, notice, toast} from '../lib/ui.js';
import {href, path, withQuery} from '../lib/urls.js';
import {FORMATS, fromBase64, idOf, isCut, isJson, toHex, whole} from './record_data.js';

/** @typedef {import('./record_data.js').Data} Data */
/** @typedef {import('./record_data.js').TopicRecord} TopicRecord */

const READ_UNASKED_MAX = 256 * 1024;
const HEX_BYTES_MAX = 16 * 1024;
const HEADERS_MAX = 200;

/** @param {TopicRecord} record */
export const sizeOf = ({key, value}) => (key?.size ?? 0) + (value?.size ?? 0);

/**
 * The start of a key or value on one line.
 * @param {Data | null} data
 * @param {import('../lib/dom.js').Child} absent What stands for null.
 */
export function dataLine(data, absent) {
  if (!data) return absent;
  if (data.size === 0) return badge('empty', 'neutral', 'It has no bytes, but it is not null.');
  if (isJson(data)) return h('span.truncate', data.schema_id && badge(FORMATS[data.format], 'info'), jsonLine(data.text));
  if (data.format === 'text') return h('span.truncate.mono', data.text.slice(0, 300));
  return h('span.truncate.mono', badge(data.reason ? 'Not decoded' : 'Bytes', data.reason ? 'warn' : 'neutral', data.reason),
    toHex(fromBase64(data.text.slice(0, 128))));
}

/**
 * @param {string} base64
 * @param {string} label
 */
function hexView(base64, label) {
  const all = fromBase64(base64);
  const lines = [];
  for (let at = 0; at < Math.min(all.length, HEX_BYTES_MAX); at += 16) {
    const row = all.subarray(at, at + 16);
    const letters = Array.from(row, (byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : '.')).join('');
    lines.push(`${at.toString(16).padStart(8, '0')}  ${toHex(row).padEnd(47)}  ${letters}`);
  }
  return [codeView(lines.join('\n'), label),
    all.length > HEX_BYTES_MAX && h('p.hint', `These are the first ${bytes(HEX_BYTES_MAX)}. Download the bytes to see the rest.`)];
}

/** @param {number} id It becomes a link once the schema's subject is known. */
function schemaName(id) {
  const element = h('span', `Schema ${id}`);
  get(path`/schemas/ids/${id}/versions`).then(([use]) => use &&
    fill(element, `Schema ${id}: `, link(withQuery(href`schemas/${use.subject}`, {version: use.version}), `${use.subject}, version ${use.version}`)), () => {});
  return element;
}

/**
 * @param {string} topic
 * @param {TopicRecord} record
 * @param {'key' | 'value'} side
 */
function partView(topic, record, side) {
  const title = side === 'key' ? 'Key' : 'Value';
  const data = record[side];
  const head = (/** @type {import('../lib/dom.js').Child} */ rest) => h('div.row', h('strong', title), rest);
  if (!data) return head(h('span.muted', side === 'key' ? 'null' : 'null. The record is a tombstone: in a compacted topic it deletes its key.'));
  if (data.size === 0) return head(h('span.muted', 'Empty. It has no bytes, but it is not null.'));
  const decoded = () => (data.format === 'base64' ? hexView(data.text, title) : isJson(data) ? jsonView(data.text, title) : codeView(data.text, title));
  const body = h('div.stack', decoded());
  const stored = async () => (await whole(topic, record, 'base64'))[side]?.text ?? '';
  const hex = button('Hex', async () => {
    const isOn = hex.getAttribute('aria-pressed') !== 'true';
    fill(body, isOn ? hexView(await stored(), title) : decoded());
    hex.setAttribute('aria-pressed', String(isOn));
  }, {small: true, kind: 'quiet', name: `Show the ${side} in hex`});
  hex.setAttribute('aria-pressed', 'false');
  return h('div.record-part',
    head([badge(FORMATS[data.format], data.schema_id ? 'info' : 'neutral'), h('span.muted', plural(data.size, 'byte')), data.schema_id && schemaName(data.schema_id),
      h('div.actions', data.format !== 'base64' && [hex, !data.cut && copyButton(data.text, `Copy the ${side}`)],
        button(`Download the bytes of the ${side}`, async () => save(`${topic}-${idOf(record)}.${side}`, fromBase64(await stored())),
          {small: true, kind: 'quiet', icon: 'download', iconOnly: true}))]),
    data.reason && notice('warn', `The ${side} does not decode, so it is shown as bytes: ${data.reason}.`), body);
}

/** @param {TopicRecord} record */
function headersView({headers, header_count: total}) {
  if (total === 0) return h('div.row', h('strong', 'Headers'), h('span.muted', 'None'));
  const rows = headers.slice(0, HEADERS_MAX);
  return h('div.record-part', h('div.row', h('strong', 'Headers'), h('span.muted', rows.length < total ? `${count(rows.length)} of ${count(total)}. A download has all.` : count(total))),
    table({label: 'Headers', rows, columns: [
      {title: 'Name', class: 'mono', cell: (header) => header.name ?? [badge('Bytes'), ' ', toHex(fromBase64(header.name_base64 ?? ''))]},
      {title: 'Value', class: 'mono wide', cell: ({value}) => (!value || value.size === 0 ? dataLine(value, h('span.muted', 'null'))
        : [value.format === 'base64' ? [badge('Bytes'), ' ', toHex(fromBase64(value.text))] : value.text, value.cut && '…'])}]}));
}

/**
 * @param {Element} place
 * @param {{topic: string, format: string, edit: (record: TopicRecord) => unknown}} page
 * @param {TopicRecord} record
 */
export function showDetail(place, page, record) {
  const {topic, format, edit} = page;
  const showWhole = async () => showDetail(place, page, await whole(topic, record, format));
  const address = withQuery(href`topics/${topic}`, {partition: record.partition, offset: record.offset, open: idOf(record)});
  const date = new Date(Number(record.timestamp));
  fill(place,
    h('div.row', link(address, `Partition ${record.partition}, offset ${exact(record.offset)}`),
      h('span.muted', record.timestamp < 0 ? 'No timestamp' : `${date.toJSON() ?? ''} (${exact(record.timestamp)})`),
      h('div.actions', button('Edit and send again', () => edit(record), {small: true, icon: 'edit', changes: true}))),
    isCut(record) && notice('info', `Only the start of this record is shown. Its key and value have ${bytes(sizeOf(record))}. `, button('Show all', showWhole, {small: true})),
    partView(topic, record, 'key'), partView(topic, record, 'value'), headersView(record));
  if (isCut(record) && sizeOf(record) <= READ_UNASKED_MAX) showWhole().catch((error) => place.isConnected && toast(messageOf(error), 'bad'));
}

// Records as the gateway sends them with the parameter `preview`. Their data is text, and is never parsed.
import {ApiError, get, save} from '../lib/api.js';
import {csvFile} from '../lib/csv.js';
import {RawJson, stringifyJson} from '../lib/json.js';
import {path} from '../lib/urls.js';

/** @typedef {import('../lib/json.js').Integer} Integer */
/** @typedef {{format: string, size: number, cut: boolean, text: string, schema_id?: number, reversible?: boolean, reason?: string}} Data */
/** @typedef {{name?: string, name_base64?: string, value: Data | null}} Header */
/** @typedef {{partition: number, offset: Integer, timestamp: Integer, key: Data | null, value: Data | null, header_count: number, headers: Header[]}} TopicRecord */

const WHOLE = 2 ** 40;

/** @type {Record<string, string>} */
export const FORMATS = {json: 'JSON', text: 'Text', base64: 'Bytes', avro: 'Avro', protobuf: 'Protobuf', jsonschema: 'JSON Schema'};

/** @param {Data} data */
export const isJson = (data) => data.format !== 'text' && data.format !== 'base64';

/** @param {TopicRecord} record */
export const idOf = (record) => `${record.partition}-${record.offset}`;

/** @param {TopicRecord} record */
export function isCut({key, value, headers, header_count: count}) {
  return headers.length < count || [key, value, ...headers.map((header) => header.value)].some((data) => data?.cut);
}

/** @param {string} text */
export const fromBase64 = (text) => Uint8Array.from(atob(text), (character) => character.charCodeAt(0));

/** @param {Uint8Array} bytes */
export const toBase64 = (bytes) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));

/** @param {Uint8Array} bytes */
export const toHex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(' ');

/**
 * Reads a record again, without cutting it.
 * @param {string} topic
 * @param {TopicRecord} record
 * @param {string} format
 * @returns {Promise<TopicRecord>}
 */
export async function whole(topic, {partition, offset, timestamp}, format) {
  const query = {partition, from: offset, limit: 1, format, preview: WHOLE, isolation: 'read_uncommitted'};
  const {records: [found], unavailable: [trouble]} = await get(path`/api/v1/topics/${topic}/records`, {query});
  if (found?.offset === offset && found.timestamp === timestamp) return found;
  if (trouble) throw new ApiError(503, `Partition ${partition} cannot be read: ${trouble.message}`);
  throw new ApiError(404, `The record at offset ${offset} of partition ${partition} has been deleted.`);
}

/** @param {Data | null} data As the API spells it without `preview`. */
function spelled(data) {
  return data && {format: data.format, schema_id: data.schema_id, data: isJson(data) ? new RawJson(data.text) : data.text, reason: data.reason};
}

/** @param {TopicRecord} record */
export function jsonLineOf({partition, offset, timestamp, key, value, headers}) {
  const all = headers.map((header) => ({...header, value: spelled(header.value)}));
  return `${stringifyJson({partition, offset, timestamp, key: spelled(key), value: spelled(value), headers: all})}\n`;
}

/** @param {Data | null} data */
function csvCell(data) {
  if (data?.format === 'base64') return `\\x${toHex(fromBase64(data.text)).replaceAll(' ', '')}`;
  return data && (isJson(data) ? {json: data.text} : data.text);
}

/** @param {TopicRecord} record */
function csvRow({partition, offset, timestamp, key, value, headers}) {
  const members = headers.map(({name, name_base64: encoded, value: data}) =>
    `${JSON.stringify(name ?? encoded)}:${JSON.stringify(data?.format === 'base64' ? {base64: data.text} : data?.text ?? null)}`);
  return [String(partition), String(offset), timestamp < 0 ? null : String(timestamp), csvCell(key), csvCell(value), `{${members.join(',')}}`];
}

/**
 * Offers the records as a file. The records that are cut are read again.
 * @param {string} topic
 * @param {TopicRecord[]} shown
 * @param {string} format
 * @param {'jsonl' | 'csv'} kind
 */
export async function saveRecords(topic, shown, format, kind) {
  const records = [];
  for (const record of [...shown]) records.push(isCut(record) ? await whole(topic, record, format) : record);
  save(`${topic}.${kind}`, kind === 'jsonl' ? records.map(jsonLineOf)
    : csvFile(['partition', 'offset', 'timestamp', 'key', 'value', 'headers'], records.map(csvRow)));
}

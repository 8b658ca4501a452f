// Calls the gateway with the user's login. Integers stay exact (json.js).
//
// Whatever only reads is cancelled when the user leaves the view. It then throws an error that
// isCancelled() recognizes, and that the console ignores if nothing catches it.
import {h} from './dom.js';
import {parseJson, stringifyJson} from './json.js';
import {current, stored} from './state.js';
import {withQuery} from './urls.js';

/**
 * @typedef {object} Options
 * @property {import('./urls.js').Query} [query]
 * @property {string} [method] GET, or POST if there is a body.
 * @property {unknown} [body] It is sent as JSON, and may hold bigints and RawJson.
 * @property {Record<string, string>} [headers]
 * @property {AbortSignal | null} [signal] Take it from cancellable(). The default is the view's signal.
 * @property {import('./json.js').RawTest} [raw] The values of the response that stay JSON text.
 */

export class ApiError extends Error {
  /**
   * @param {number} status 0 if no response arrived.
   * @param {string} message
   * @param {any} [body] The response, if it is JSON.
   */
  constructor(status, message, body) {
    super(message);
    this.status = status;
    /** @type {number} */
    this.code = body?.error_code ?? status;
    this.body = body;
  }
}

/** @param {unknown} error */
export function isCancelled(error) {
  return error instanceof DOMException && error.name === 'AbortError';
}

/**
 * A controller that is also aborted when the user leaves the view.
 * @param {AbortSignal} [parent]
 */
export function cancellable(parent = current.signal) {
  const controller = new AbortController();
  if (parent.aborted) controller.abort();
  parent.addEventListener('abort', () => controller.abort(), {signal: controller.signal});
  return controller;
}

/**
 * @param {string} message
 * @returns {(error: unknown) => never}
 */
function broken(message) {
  return (error) => {
    throw isCancelled(error) ? error : new ApiError(0, message);
  };
}

const cutOff = broken('The connection to the gateway broke before the response was complete.');

/**
 * Returns a response whose status is 2xx, or throws an ApiError.
 * @param {string} address
 * @param {Options} [options]
 */
export async function request(address, options = {}) {
  const {body, method = body === undefined ? 'GET' : 'POST', signal = current.signal} = options;
  const session = stored('session');
  /** @type {Record<string, string>} */
  const headers = {'Taffrail-Console': '1'};
  if (session) headers.Authorization = `Session ${session}`;
  if (body !== undefined) headers['Content-Type'] = 'application/json';
  const response = await fetch(withQuery(address, options.query), {
    method, signal, cache: 'no-store', headers: {...headers, ...options.headers},
    body: body === undefined ? null : stringifyJson(body),
  }).catch(broken('The gateway does not respond.'));
  if (response.ok) return response;
  const text = await response.text().catch(cutOff);
  let refusal;
  try {
    refusal = parseJson(text);
  } catch {
    // A proxy has answered in its own way.
  }
  const error = new ApiError(response.status, refusal?.message ?? `The response has the status ${response.status}.`, refusal);
  if (response.status === 401 && !options.headers?.Authorization && session === stored('session')) {
    dispatchEvent(new CustomEvent('loggedout', {detail: error.message}));
  }
  throw error;
}

/**
 * Reads JSON. With a `body`, it sends a POST that changes nothing, such as a preview.
 * @param {string} address
 * @param {Options} [options]
 * @returns {Promise<any>}
 */
export async function get(address, options = {}) {
  const text = await (await request(address, options)).text().catch(cutOff);
  return text ? parseJson(text, options.raw) : null;
}

/**
 * Changes something. It goes on when the user leaves the view. If the outcome is unknown, the error says so.
 * @param {'POST' | 'PUT' | 'PATCH' | 'DELETE'} method
 * @param {string} address
 * @param {unknown} [body]
 * @param {Options} [options]
 */
export function send(method, address, body, options = {}) {
  return get(address, {...options, method, body, signal: null}).catch((error) => {
    const isUnknown = error instanceof ApiError && (error.status === 0 || error.status >= 500);
    if (isUnknown && !/Nothing was |may still take effect/.test(error.message)) {
      error.message = `${error.message.replace(/\.$/, '')}. The change may or may not have been made.`;
    }
    throw error;
  });
}

/**
 * The lines of a response as they arrive: `for await (const line of lines(...))`.
 * @param {string} address
 * @param {Options} [options]
 */
export async function* lines(address, options) {
  const reader = (await request(address, options)).body?.pipeThrough(new TextDecoderStream()).getReader();
  if (!reader) return;
  let rest = '';
  try {
    for (;;) {
      const {done, value} = await reader.read().catch(cutOff);
      if (done) break;
      const parts = value.split('\n');
      parts[0] = rest + parts[0];
      rest = parts.pop() ?? '';
      yield* parts;
    }
    if (rest) yield rest;
  } finally {
    reader.cancel().catch(() => {});
  }
}

/**
 * Server-sent events, whose data is still text. It does not reconnect: to go on after an ApiError of
 * status 0, call it again with the last id in the header Last-Event-ID.
 * @param {string} address
 * @param {Options} [options]
 * @returns {AsyncGenerator<{type: string, data: string, id: string}>}
 */
export async function* events(address, options = {}) {
  let type = 'message';
  let id = '';
  /** @type {string[]} */
  let data = [];
  for await (const line of lines(address, {...options, headers: {Accept: 'text/event-stream', ...options.headers}})) {
    const [, field, value] = /^([^:]*):? ?(.*)$/s.exec(line) ?? [];
    if (field === 'event') type = value;
    if (field === 'id') id = value;
    if (field === 'data') data.push(value);
    if (line !== '') continue;
    if (data.length > 0) yield {type, data: data.join('\n'), id};
    [type, data] = ['message', []];
  }
}

/**
 * Offers text or bytes as a file.
 * @param {string} name
 * @param {BlobPart | BlobPart[]} content
 */
export function save(name, content) {
  const address = URL.createObjectURL(new Blob(Array.isArray(content) ? content : [content], {type: 'application/octet-stream'}));
  h('a', {href: address, download: name}).click();
  setTimeout(() => URL.revokeObjectURL(address), 60_000);
}

/**
 * Offers a response as a file, unless it is incomplete.
 * @param {string} name
 * @param {string} address
 * @param {Options} [options]
 */
export async function download(name, address, options) {
  save(name, await (await request(address, options)).blob().catch(cutOff));
}

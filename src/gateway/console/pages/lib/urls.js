// Addresses of pages and of the API. The tags encode every name that is put into them:
//
//   href`topics/${name}/partitions`        path`/api/v1/groups/${name}`

/** @typedef {Record<string, string | number | bigint | boolean | null | undefined>} Query */

export const BASE = '/console/';

/**
 * A browser removes the segments "." and "..", however they are encoded. So these names, and the empty
 * name, follow a "$", which is encoded in every other name.
 * @param {unknown} name
 */
export function encodeName(name) {
  return /^\.{0,2}$/.test(String(name)) ? `$${name}` : encodeURIComponent(String(name));
}

/** @param {string} segment It throws a URIError if this is not percent-encoded UTF-8. */
export function decodeName(segment) {
  return /^\$\.{0,2}$/.test(segment) ? segment.slice(1) : decodeURIComponent(segment);
}

/** @type {(parts: TemplateStringsArray, ...names: unknown[]) => string} */
export const path = (parts, ...names) => String.raw(parts, ...names.map(encodeName));

/** @type {(parts: TemplateStringsArray, ...names: unknown[]) => string} */
export const href = (parts, ...names) => BASE + path(parts, ...names);

/**
 * Parameters that are null, undefined or empty are left out.
 * @param {string} address
 * @param {Query} [query]
 */
export function withQuery(address, query = {}) {
  const pairs = Object.entries(query).filter(([, value]) => value !== null && value !== undefined && value !== '');
  const text = pairs.map((pair) => pair.map((part) => encodeURIComponent(String(part))).join('=')).join('&');
  return text ? `${address}${address.includes('?') ? '&' : '?'}${text}` : address;
}

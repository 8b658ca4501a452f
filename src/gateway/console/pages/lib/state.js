// What the whole console knows about its gateway and its user.

/** The response of GET /api/v1/console. */
export const gateway = {version: '', read_only: false, login: {password: false, token: false, sso: false}};

/** @type {Map<string, string | null>} It stands in if the browser allows no storage. */
const unstored = new Map();

/**
 * A value of the browser's storage, which belongs to this scheme, host and port.
 * @param {string} name
 */
export function stored(name) {
  try {
    return unstored.get(name) ?? localStorage.getItem(`taffrail.${name}`);
  } catch {
    return null;
  }
}

/**
 * @param {string} name
 * @param {string | null} value
 */
export function store(name, value) {
  try {
    if (value === null) localStorage.removeItem(`taffrail.${name}`);
    else localStorage.setItem(`taffrail.${name}`, value);
    unstored.delete(name);
  } catch {
    unstored.set(name, value);
  }
}

/** `signal` is aborted when the user leaves the view that is shown. */
export const current = {signal: new AbortController().signal};

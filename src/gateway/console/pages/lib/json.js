// JSON that keeps every digit. An integer that a JavaScript number cannot hold becomes a bigint, and
// chosen members stay text.

/** @typedef {number | bigint} Integer */
/** @typedef {(path: (string | number)[]) => boolean} RawTest */

const TOKEN = /\s*([[\]{}:,"]|[^\s[\]{}:,"]+)/y;
const DEPTH_MAX = 500;

/**
 * Yields where each token of `text` begins and ends. It does not check the grammar.
 * @param {string} text
 * @returns {Generator<[number, number], void>}
 */
export function* tokens(text) {
  for (let end = 0; ;) {
    TOKEN.lastIndex = end;
    const token = TOKEN.exec(text)?.[1];
    if (token === undefined) return;
    end = TOKEN.lastIndex;
    const start = end - token.length;
    if (token === '"') {
      while (end < text.length && text[end] !== '"') end += text[end] === '\\' ? 2 : 1;
      end = Math.min(end + 1, text.length);
    }
    yield [start, end];
  }
}

/**
 * As JSON.parse, but exact for integers. A value whose path passes `raw` is returned as its JSON text:
 * `parseJson(text, (path) => path.at(-1) === 'data')`.
 * @param {string} text
 * @param {RawTest} [raw]
 * @returns {any}
 */
export function parseJson(text, raw) {
  const rounded = JSON.parse(text); // It also checks the grammar.
  if (!raw && !/\d{16}/.test(text)) return rounded;
  const source = tokens(text);
  let [start, end] = [0, 0];
  const next = () => {
    [start, end] = source.next().value ?? [0, 0];
    return text[start];
  };
  const skip = () => {
    const first = start;
    for (let depth = 0, mark = text[start]; ; mark = next()) {
      depth += '[{'.includes(mark) ? 1 : ']}'.includes(mark) ? -1 : 0;
      if (depth === 0) return text.slice(first, end);
    }
  };
  /** @type {(path: (string | number)[]) => any} */
  const value = (path) => {
    if (raw?.(path)) return skip();
    if (path.length > DEPTH_MAX) throw new SyntaxError(`JSON is nested more than ${DEPTH_MAX} levels deep.`);
    const opening = text[start];
    if (opening !== '[' && opening !== '{') {
      const token = text.slice(start, end);
      return /^-?\d{16,}$/.test(token) && !Number.isSafeInteger(Number(token)) ? BigInt(token) : JSON.parse(token);
    }
    const items = [];
    for (let mark = next(); mark !== ']' && mark !== '}'; mark = next()) {
      if (mark === ',') continue;
      if (opening === '[') {
        items.push(value([...path, items.length]));
        continue;
      }
      const name = JSON.parse(text.slice(start, end));
      next();
      next();
      items.push([name, value([...path, name])]);
    }
    return opening === '[' ? items : Object.fromEntries(items);
  };
  next();
  return value([]);
}

/** JSON text that stringifyJson() passes on digit for digit. */
export class RawJson {
  /** @param {string} text It throws a SyntaxError unless this is JSON. */
  constructor(text) {
    JSON.parse(text);
    this.text = text;
  }
}

/**
 * As JSON.stringify, but it also takes bigints and RawJson.
 * @param {unknown} value
 * @returns {string}
 */
export function stringifyJson(value) {
  if (typeof value === 'bigint') return String(value);
  if (value instanceof RawJson) return value.text;
  if (Array.isArray(value)) return `[${value.map(stringifyJson).join(',')}]`;
  if (value === null || typeof value !== 'object') return JSON.stringify(value) ?? 'null';
  const members = Object.entries(value).filter(([, each]) => each !== undefined);
  return `{${members.map(([name, each]) => `${JSON.stringify(name)}:${stringifyJson(each)}`).join(',')}}`;
}

/**
 * JSON text with a line for each member. Numbers and strings are not touched.
 * @param {string} text
 */
export function indentJson(text) {
  let result = '';
  let depth = 0;
  let previous = '';
  const line = () => '\n' + '  '.repeat(Math.min(Math.max(depth, 0), 40));
  for (const [start, end] of tokens(text)) {
    const token = text.slice(start, end);
    const follows = previous === '[' || previous === '{';
    const closes = token === ']' || token === '}';
    if (closes) depth--;
    if (closes !== follows || previous === ',') result += line();
    result += token === ':' ? ': ' : token;
    if (token === '[' || token === '{') depth++;
    previous = token;
  }
  return result;
}

// Queries on topics. The parameter `query` of the URL is put into the editor, and runs only on request.
import {ApiError, cancellable, events, get, save} from '../lib/api.js';
import {csvFile} from '../lib/csv.js';
import {append, fill, h, patch} from '../lib/dom.js';
import {bytes, count, duration, plural} from '../lib/format.js';
import {dialog, searchBox, textarea} from '../lib/forms.js';
import {parseJson} from '../lib/json.js';
import {codeView, jsonLine, jsonView} from '../lib/json_view.js';
import {live} from '../lib/live.js';
import {mistakeNotice, placeOf} from '../lib/sql_mistake.js';
import {table} from '../lib/table.js';
import {button, emptyState, notice, pageHeader} from '../lib/ui.js';

export const style = 'sql.css';

const ROWS_MAX = 10_000;
const TEXT_MAX = 32 * 2 ** 20;
const PAGE_ROWS = 100;
const TOPICS_SHOWN = 100;
const CELL_CHARACTERS = 40; // A longer cell can be opened.
const ADDRESS_MAX = 6000; // The gateway refuses a much longer URL.

/** @type {[string, string][]} */
const EXAMPLES = [
  ['The first records', 'SELECT *\nFROM TOPIC\nLIMIT 100'],
  ['The last 15 minutes', 'SELECT iso_time(timestamp) AS time, key, value\nFROM TOPIC\nWHERE timestamp > ago(\'15m\')\nORDER BY timestamp DESC\nLIMIT 100'],
  ['Filter by a field', 'SELECT key, value->>\'status\' AS status, value\nFROM TOPIC\nWHERE value->>\'status\' = \'paid\'\nLIMIT 100'],
  ['Records for each minute', 'SELECT iso_time(time_bucket(\'1m\', timestamp)) AS minute, count(*) AS records\nFROM TOPIC\nGROUP BY 1\nORDER BY 1 DESC'],
  ['The most frequent keys', 'SELECT key, count(*) AS records\nFROM TOPIC\nGROUP BY key\nORDER BY records DESC\nLIMIT 20'],
  ['Records and bytes by partition', 'SELECT partition, count(*) AS records, sum(length(raw_value)) AS bytes\nFROM TOPIC\nGROUP BY partition'],
  ['Records that do not decode', 'SELECT partition, offset, value_error\nFROM TOPIC\nWHERE value_error IS NOT NULL\nLIMIT 100'],
];

/** @param {string} name */
const quoted = (name) => `"${name.replaceAll('"', '""')}"`;

/** @param {string} json A cell. Only a string is ever parsed. */
const textOf = (json) => (json.startsWith('"') ? /** @type {string} */ (JSON.parse(json)) : null);

/** @param {string} json */
const isNumber = (json) => /^[-\d]/.test(json);

/** One run of a query. */
class Result {
  /** @type {string[]} */
  columns = [];
  /** @type {string[][]} Each cell is JSON text. */
  rows = [];
  /** @type {'running' | 'complete' | 'limited' | 'cancelled' | 'failed'} */
  state = 'running';
  /** @type {{scanned: number, bytes: number, undecoded: number, warnings?: string[]}} */
  progress = {scanned: 0, bytes: 0, undecoded: 0};
  /** @type {unknown} */
  error = null;
  began = Date.now();
  ended = 0;
  firstShown = 0;
  work = cancellable();

  /** @param {string} sql */
  constructor(sql) {
    this.sql = sql;
  }

  /** @returns {Promise<'complete' | 'limited'>} */
  async receive() {
    let size = 0;
    for await (const {type, data} of events('/api/v1/sql', {body: {query: this.sql, limit: ROWS_MAX}, signal: this.work.signal})) {
      this.work.signal.throwIfAborted();
      if (type === 'message') {
        this.rows.push(parseJson(data, (at) => at.length === 1));
        if ((size += data.length) > TEXT_MAX) return 'limited';
        continue;
      }
      const body = parseJson(data);
      if (type === 'columns') this.columns = body;
      if (type === 'progress') this.progress = body;
      if (type !== 'done') continue;
      if (body.error) throw new ApiError(body.error.error_code, body.error.message, body.error);
      if (body.progress) this.progress = body.progress;
      return body.more ? 'limited' : 'complete';
    }
    throw new ApiError(0, 'The response ended before the result was complete.');
  }

  async run() {
    try {
      this.state = await this.receive();
    } catch (error) {
      this.state = this.work.signal.aborted ? 'cancelled' : 'failed';
      this.error = error;
    }
    this.work.abort();
    this.ended = Date.now();
  }

  /** @param {'csv' | 'jsonl'} kind */
  save(kind) {
    if (kind === 'csv') {
      return save('result.csv', csvFile(this.columns, this.rows.map((row) => row.map((json) => (json === 'null' ? null : textOf(json) ?? {json})))));
    }
    /** @type {string[]} A name that occurs again gets a number, as in `taffrail sql`. */
    const names = [];
    for (const column of this.columns) {
      let name = column;
      for (let n = 2; names.includes(name) || (name !== column && this.columns.includes(name)); n++) name = `${column}:${n}`;
      names.push(name);
    }
    return save('result.jsonl', this.rows.map((row) => `{${row.map((json, i) => `${JSON.stringify(names[i])}:${json}`).join(',')}}\n`));
  }
}

/**
 * @param {string} json
 * @param {string} column
 */
function cellOf(json, column) {
  if (json === 'null') return h('span.muted', 'NULL');
  if (isNumber(json) && json.length <= CELL_CHARACTERS) return json;
  const text = textOf(json);
  const line = text === null ? jsonLine(json) : text.slice(0, 300);
  if (json.length <= CELL_CHARACTERS) return line;
  const open = () => dialog({title: column, wide: true, body: text === null ? jsonView(json) : codeView(text)});
  return h('button.sql-cell.truncate', {type: 'button', title: 'Show all', onclick: open}, line);
}

/** @param {Result} result */
function summaryOf({state, rows, progress, began, ended}) {
  const read = state === 'limited' ? '' : `, ${plural(progress.scanned, 'record')} (${bytes(progress.bytes)}) read`;
  const text = `${plural(rows.length, 'row')}${read} in ${duration((ended || Date.now()) - began)}`;
  return state === 'running' ? [h('span.spinner'), `Running: ${text}`] : state === 'cancelled' ? `Cancelled: ${text}` : text;
}

/**
 * @param {Result} result
 * @param {() => void} draw
 */
function resultView(result, draw) {
  const {state, rows, columns, firstShown, progress: {undecoded, warnings = []}} = result;
  const failure = state === 'failed' && mistakeNotice(result.error, result.sql);
  if (failure && rows.length === 0) return failure;
  const shown = rows.slice(firstShown, firstShown + PAGE_ROWS);
  const turn = (/** @type {number} */ by) => () => [(result.firstShown += by * PAGE_ROWS), draw()];
  const disabled = state === 'running' || rows.length === 0;
  return [
    failure,
    h('div.toolbar', h('div.row.muted', {role: state === 'running' ? null : 'status'}, summaryOf(result)), h('div.actions',
      button('JSON lines', () => result.save('jsonl'), {icon: 'download', name: 'Download the rows as JSON lines', disabled}),
      button('CSV', () => result.save('csv'), {icon: 'download', name: 'Download the rows as CSV', disabled}))),
    state === 'limited' && notice('warn', `The result has more than these ${plural(rows.length, 'row')}. Narrow the query, or run it with `, h('code', 'taffrail sql'), '.'),
    (state === 'cancelled' || failure) && rows.length > 0 && notice('warn', 'These rows are not the whole result.'),
    warnings.map((text) => notice('warn', text)),
    undecoded > 0 && notice('info', `The key or value of ${plural(undecoded, 'record')} is not JSON or does not decode. The columns `, h('code', 'value_format'), ' and ', h('code', 'value_error'), ' say more.'),
    (rows.length > 0 || state === 'complete') && table({
      label: 'Result', rows: shown, empty: emptyState('The query returned no rows'),
      columns: columns.map((title, i) => ({title, class: 'mono', cell: (/** @type {string[]} */ row) => cellOf(row[i], title),
        number: shown.some((row) => isNumber(row[i])) && shown.every((row) => isNumber(row[i]) || row[i] === 'null')})),
      footer: rows.length > PAGE_ROWS && h('div.pager', h('span', `${count(firstShown + 1)}–${count(firstShown + shown.length)} of ${count(rows.length)}`),
        button('Previous page', turn(-1), {icon: 'left', iconOnly: true, small: true, disabled: firstShown === 0}),
        button('Next page', turn(1), {icon: 'right', iconOnly: true, small: true, disabled: firstShown + PAGE_ROWS >= rows.length})),
    }),
  ];
}

/**
 * The topics and the examples, which write into the editor.
 * @param {import('../lib/router.js').View} view
 * @param {HTMLTextAreaElement} editor
 */
function reference(view, editor) {
  let filter = '';
  /** @type {string[]} */
  let names = [];
  // Unlike an assignment, execCommand() can be undone by the user.
  const write = (/** @type {string} */ text, /** @type {boolean} */ replaces) => {
    editor.focus();
    if (replaces) editor.select();
    if (!document.execCommand('insertText', false, text)) editor.setRangeText(text, editor.selectionStart, editor.selectionEnd, 'end');
  };
  const example = (/** @type {string} */ sql) => {
    const inEditor = /\bFROM\s+"?([\w.-]+)/i.exec(editor.value)?.[1];
    const topic = names.find((name) => name === inEditor) ?? names.find((name) => !name.startsWith('_')) ?? 'orders';
    write(sql.replace('TOPIC', () => quoted(topic)), true);
  };
  const choose = (/** @type {string} */ name) =>
    write(editor.value.trim() ? quoted(name) : EXAMPLES[0][1].replace('TOPIC', () => quoted(name)), !editor.value.trim());
  const item = (/** @type {string} */ label, /** @type {() => void} */ onclick) => h('li', {key: label}, h('button.truncate', {type: 'button', title: label, onclick}, label));
  const topics = live(view, {every: 0, load: async (signal) => (names = (await get('/topics', {signal})).sort()), draw: () => {
    const found = names.filter((name) => name.toLowerCase().includes(filter) && (filter !== '' || !name.startsWith('_')));
    return [h('ul.sql-list.sql-topics', found.slice(0, TOPICS_SHOWN).map((name) => item(name, () => choose(name)))),
      found.length === 0 && h('p.hint', 'No topics'), found.length > TOPICS_SHOWN && h('p.hint', `Search to see the other ${count(found.length - TOPICS_SHOWN)}.`)];
  }});
  return h('aside.card.sql-reference', {'aria-label': 'Topics and examples'},
    h('h2', 'Topics'), searchBox('Search topics', '', (text) => [(filter = text.toLowerCase()), topics.redraw()]), topics,
    h('h2', 'Examples'), h('ul.sql-list', EXAMPLES.map(([label, sql]) => item(label, () => example(sql)))),
    h('h2', 'Columns'), h('p.hint', ['partition', 'offset', 'timestamp', 'key', 'value', 'headers'].map((name) => [h('code', name), ' '])),
    h('p.hint', 'Read a field with ', h('code', 'value->>\'name\''), '. Conditions on partition, offset and timestamp make a query faster.'));
}

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  /** @type {Result | null} */
  let result = null;
  const output = h('div.stack.sql-result');
  const buttons = h('div.row');
  const draw = () => {
    const isRunning = result?.state === 'running';
    patch(buttons, button('Run', () => void run(), {kind: 'primary', icon: 'play'}),
      button('Cancel', () => result?.work.abort(), {icon: 'close', disabled: !isRunning}), h('span.hint', h('kbd', 'Ctrl'), ' + ', h('kbd', 'Enter'), ' runs the query.'));
    patch(output, result ? resultView(result, draw) : h('div.table', emptyState('No query has run yet', 'Write a query, or choose a topic or an example.')));
    output.setAttribute('aria-busy', String(isRunning));
  };
  async function run() {
    const sql = editor.value;
    if (sql.trim() === '') return editor.focus();
    result?.work.abort();
    const mine = (result = new Result(sql));
    view.setQuery({query: encodeURIComponent(sql).length <= ADDRESS_MAX ? sql : null}, {push: view.query.get('query') !== sql});
    fill(output);
    draw();
    const timer = setInterval(draw, 250);
    await mine.run();
    clearInterval(timer);
    draw();
    const place = result === mine && editor.value === sql && placeOf(mine.error, sql);
    if (!place) return undefined;
    editor.focus();
    return editor.setSelectionRange(...place);
  }
  const editor = textarea({rows: 8, 'aria-label': 'Query', 'aria-keyshortcuts': 'Control+Enter', value: view.query.get('query') ?? '',
    placeholder: 'SELECT key, count(*) FROM orders GROUP BY key',
    onkeydown: (/** @type {KeyboardEvent} */ event) => {
      if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey)) return;
      event.preventDefault();
      run();
    }});
  append(view.root, pageHeader({title: 'SQL', description: 'Each topic is a table. A query reads the committed records that exist when it starts.'}),
    h('div.sql-page', h('div.stack', editor, buttons, output), reference(view, editor)));
  draw();
}

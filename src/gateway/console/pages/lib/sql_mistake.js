// Shows an error of SQL at its place.
import {ApiError} from './api.js';
import {h, multiline} from './dom.js';
import {messageOf, notice} from './ui.js';

const CONTEXT_MAX = 80;

/**
 * Where the word at the error's position begins and ends in `sql`, if the error has a position.
 * @param {unknown} error
 * @param {string} sql
 * @returns {[number, number] | null}
 */
export function placeOf(error, sql) {
  const position = error instanceof ApiError ? error.body?.position : undefined;
  if (position === undefined) return null;
  const start = [...sql].slice(0, position - 1).join('').length;
  return [start, start + (/^([\p{L}\p{N}_]+|"[^"\n]*"|\S)/u.exec(sql.slice(start))?.[0].length ?? 0)];
}

/**
 * @param {unknown} error
 * @param {string} sql
 */
export function mistakeNotice(error, sql) {
  const place = placeOf(error, sql);
  if (!place) return notice('bad', multiline(messageOf(error)));
  const lines = sql.slice(0, place[0]).split('\n');
  const before = lines[lines.length - 1];
  return notice('bad', h('strong', `Line ${lines.length}, column ${[...before].length + 1}: `), multiline(messageOf(error)),
    h('pre.mistake', before.slice(-CONTEXT_MAX), h('mark', sql.slice(...place) || ' '), sql.slice(place[1]).split('\n')[0].slice(0, CONTEXT_MAX)));
}

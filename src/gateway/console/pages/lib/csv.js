// CSV that a spreadsheet opens without running formulas or rounding integers. It follows the rules of
// `taffrail sql` (src/query/spelling.h).

/** @typedef {null | string | {json: string}} CsvCell Text, or JSON text such as a number. */

const FORMULA = /^([\t\r\n]| *[=+\-@＝＋－＠])/;
const LONG_INTEGER = /^-?\d{16,}$/;

/** @param {string} character */
function escaped(character) {
  if ('\t\r\n'.includes(character)) return character;
  return [...new TextEncoder().encode(character)].map((byte) => `\\x${byte.toString(16).padStart(2, '0')}`).join('');
}

/** @param {CsvCell} cell */
function csvField(cell) {
  if (cell === null) return '';
  const text = typeof cell === 'string' ? cell : cell.json;
  const isUnsafe = LONG_INTEGER.test(text) || (FORMULA.test(text) && (typeof cell === 'string' || !/^-[\d.eE+-]+$/.test(text)));
  const safe = (isUnsafe ? '\'' : '') + text.replace(/\p{Cc}/gu, escaped);
  // Spreadsheets in some countries split lines at semicolons.
  return safe === '' || /[,";\t\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

/**
 * The parts of a file. Without the byte-order mark, Excel does not read it as UTF-8.
 * @param {string[]} names
 * @param {CsvCell[][]} rows
 */
export function csvFile(names, rows) {
  return ['\ufeff', ...[names, ...rows].map((row) => `${row.map(csvField).join(',')}\r\n`)];
}

// Figures as text. A figure that is null or undefined is unknown, and is never shown as 0.

/** @typedef {number | bigint | null | undefined} Figure */

export const UNKNOWN = 'unknown';

const grouped = new Intl.NumberFormat('en-US', {maximumFractionDigits: 0});
const threeDigits = new Intl.NumberFormat('en-US', {maximumSignificantDigits: 3});
const shortened = new Intl.NumberFormat('en-US', {notation: 'compact', maximumSignificantDigits: 3});

/** @type {(format: (figure: number | bigint) => string) => (figure: Figure) => string} */
const ifKnown = (format) => (figure) => (figure === null || figure === undefined ? UNKNOWN : format(figure));

/** "1,234,567", with every digit. */
export const count = ifKnown((figure) => grouped.format(figure));

/** "1234567", for offsets and ids, which users copy. */
export const exact = ifKnown(String);

/** "1.23M" */
export const compact = ifKnown((figure) => shortened.format(figure));

/** "12.3%" for 0.123. */
export const percent = ifKnown((figure) => `${threeDigits.format(Math.round(Number(figure) * 1000) / 10)}%`);

/** "1.5 MiB" */
export const bytes = ifKnown((figure) => {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB', 'EiB'];
  let size = Number(figure);
  while (Math.abs(size) >= 1024 && units.length > 1) {
    size /= 1024;
    units.shift();
  }
  return `${(Math.abs(size) >= 100 || units[0] === 'B' ? grouped : threeDigits).format(size)} ${units[0]}`;
});

/** "250 ms", "4.2 s", "3 min 20 s" or "2 d 4 h", for milliseconds. */
export const duration = ifKnown((figure) => {
  const ms = Math.abs(Number(figure));
  const sign = figure < 0 ? '-' : '';
  if (ms < 1000) return ms === 0 ? '0 s' : `${sign}${Math.floor(ms)} ms`;
  if (ms < 60_000) return `${sign}${ms < 10_000 ? Math.floor(ms / 100) / 10 : Math.floor(ms / 1000)} s`;
  /** @type {[string, number][]} */
  const units = [['d', 86_400_000], ['h', 3_600_000], ['min', 60_000], ['s', 1000]];
  const [[large, size], [small, part]] = units.slice(units.findIndex(([, each]) => ms >= each));
  const rest = Math.floor((ms % size) / part);
  return `${sign}${grouped.format(Math.floor(ms / size))} ${large}${rest > 0 ? ` ${rest} ${small}` : ''}`;
});

/** "2026-12-18 10:30:00.250" in the browser's time zone, for milliseconds since 1970. */
export const preciseTime = ifKnown((figure) => {
  const local = new Date(Number(figure) - new Date(Number(figure)).getTimezoneOffset() * 60_000);
  return Number.isNaN(local.getTime()) ? String(figure) : local.toISOString().slice(0, -1).replace('T', ' ');
});

/** "2026-12-18 10:30:00" */
export const time = ifKnown((figure) => preciseTime(figure).replace(/\.\d+$/, ''));

/** "3 min 20 s ago", by the browser's clock. */
export const ago = ifKnown((figure) => {
  const age = Date.now() - Number(figure);
  return Math.abs(age) < 1000 ? 'now' : age > 0 ? `${duration(age)} ago` : `in ${duration(-age)}`;
});

/**
 * "1 topic", "2,000 topics"
 * @param {number | bigint} figure
 * @param {string} noun
 * @param {string} [nouns]
 */
export function plural(figure, noun, nouns = `${noun}s`) {
  return `${count(figure)} ${Number(figure) === 1 ? noun : nouns}`;
}

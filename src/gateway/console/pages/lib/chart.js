// A chart of figures over time. The pointer or the arrow keys show the figures of a moment.
import {fill, h, svg} from './dom.js';
import {compact, time} from './format.js';
import {known} from './ui.js';

/** @typedef {{name: string, points: [ms: number, value: number | null][]}} Series A null leaves a gap. */

const SIZE = 1000; // The drawing is a square, which CSS stretches.
const COLOURS = 6;
const STEPS = 4;

/**
 * The top of the axis, which STEPS divide into round figures.
 * @param {number} highest
 * @param {boolean} binary
 */
function axisTop(highest, binary) {
  const least = Math.max(highest / STEPS, 1);
  if (binary) return STEPS * 2 ** Math.ceil(Math.log2(least));
  const unit = 10 ** Math.floor(Math.log10(least));
  return STEPS * unit * ([1, 2, 3, 5].find((each) => each * unit >= least) ?? 10);
}

/**
 * @param {Series['points']} points
 * @param {(ms: number) => number} x
 * @param {number} top
 */
function shapes(points, x, top) {
  /** @type {string[][]} */
  const runs = [[]];
  for (const [ms, value] of points) {
    if (value === null) runs.push([]);
    else runs[runs.length - 1].push(`${(x(ms) * SIZE).toFixed(1)} ${(SIZE - (value / top) * SIZE).toFixed(1)}`);
  }
  const drawn = runs.filter((run) => run.length > 0);
  return [
    svg('path.area', {d: drawn.map((run) => `M${run.join('L')}V${SIZE}H${run[0].split(' ')[0]}z`).join('')}),
    svg('path.line', {d: drawn.map((run) => `M${run.join('L')}h0`).join('')}),
  ];
}

/**
 * @param {object} chart
 * @param {string} chart.title
 * @param {Series[]} chart.series Each is in the order of time.
 * @param {(value: number) => string} [chart.format]
 * @param {boolean} [chart.binary] The axis has powers of two, for bytes.
 * @param {number} [chart.from] The left edge; by default the first point.
 * @param {number} [chart.to]
 * @param {string} [chart.empty] The text while there are no points.
 */
export function timeChart({title, series, format = compact, binary = false, from, to, empty = 'No figures yet'}) {
  const all = [...new Set(series.flatMap(({points}) => points.map(([ms]) => ms)))].sort((a, b) => a - b);
  const end = to ?? all.at(-1) ?? Date.now();
  const start = Math.min(from ?? all[0] ?? end - 60_000, end - 1000);
  const moments = all.filter((ms) => ms >= start && ms <= end);
  const shown = series.map(({points}) => points.filter(([ms]) => ms >= start && ms <= end));
  const values = shown.flat().flatMap(([, value]) => value ?? []);
  const top = axisTop(values.reduce((a, b) => Math.max(a, b), 0), binary);
  const x = (/** @type {number} */ ms) => (ms - start) / (end - start);
  const clock = (/** @type {number} */ ms) => time(Math.round(ms)).slice(end - start > 86_400_000 ? 5 : 11, end - start > 600_000 ? 16 : 19);
  const legend = (/** @type {number | undefined} */ ms) => series.map(({name}, i) => {
    const value = (ms === undefined ? shown[i].at(-1) : shown[i].find(([at]) => at === ms))?.[1] ?? null;
    return h('span.entry', {class: `series-${i % COLOURS}`}, name, ' ', values.length > 0 && h('strong', known(value === null ? null : format(value))));
  });
  /** @type {(plot: HTMLElement, ms: number | undefined) => void} */
  const point = (plot, ms) => {
    const cursor = /** @type {HTMLElement} */ (plot.querySelector('.cursor'));
    cursor.hidden = ms === undefined;
    cursor.dataset.ms = String(ms);
    if (ms === undefined) return;
    cursor.style.left = `${x(ms) * 100}%`;
    fill(cursor, h('div.tip', {class: x(ms) > 0.5 ? 'before' : null}, h('span.muted', time(ms)), legend(ms)));
  };
  /** @type {import('./dom.js').Attributes} */
  const pointing = {
    onpointermove: ({currentTarget, clientX}) => {
      const {left, width} = currentTarget.getBoundingClientRect();
      const distance = (/** @type {number} */ ms) => Math.abs(x(ms) - (clientX - left) / width);
      point(currentTarget, moments.reduce((best, ms) => (distance(ms) < distance(best) ? ms : best), moments[0]));
    },
    onkeydown: ({currentTarget, key}) => {
      const index = moments.indexOf(Number(currentTarget.querySelector('.cursor').dataset.ms));
      if (key === 'ArrowLeft') point(currentTarget, moments.at(index < 0 ? -1 : Math.max(index - 1, 0)));
      if (key === 'ArrowRight') point(currentTarget, moments[index + 1] ?? moments.at(-1));
    },
    onpointerleave: ({currentTarget}) => point(currentTarget, undefined),
    onblur: ({currentTarget}) => point(currentTarget, undefined),
  };
  const steps = Array.from({length: STEPS + 1}, (_, i) => i / STEPS);
  return h('figure.chart', {key: title},
    h('figcaption', h('strong', title), h('span.legend', legend(undefined))),
    h('div.y-axis', {'aria-hidden': true}, values.length > 0 && steps.map((step) => h('span', format(top * (1 - step))))),
    h('div.plot', {...pointing, tabindex: 0, role: 'group', 'aria-label': `${title} over time. The arrow keys show the figures.`},
      svg('svg', {viewBox: `0 0 ${SIZE} ${SIZE}`, preserveAspectRatio: 'none', 'aria-hidden': true},
        svg('path.rules', {d: steps.map((step) => `M0 ${step * SIZE}H${SIZE}`).join('')}),
        shown.map((points, i) => svg('g', {class: `series-${i % COLOURS}`}, shapes(points, x, top)))),
      values.length === 0 && h('span.no-points', empty),
      h('div.cursor', {'data-keep': true, hidden: true, 'aria-live': 'polite'})),
    h('div.x-axis', {'aria-hidden': true}, [0, 1 / 3, 2 / 3, 1].map((step) => h('span', clock(start + step * (end - start))))));
}

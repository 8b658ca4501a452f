// A part of a page that loads itself, and again every few seconds. Build the page once, and put a
// live() wherever data goes:
//
//   const summary = live(view, {load: (signal) => get(path`/api/v1/groups/${name}`, {signal}),
//                               draw: (group) => tiles([{label: 'Lag', value: count(group.lag)}])});
//   append(view.root, pageHeader({title: name}), summary);
//
// `draw` returns new elements each time, which are applied by dom.js's patch().
import {ApiError, cancellable} from './api.js';
import {h, patch} from './dom.js';
import {time} from './format.js';
import {errorState, loadingState, messageOf, notice} from './ui.js';

/**
 * `reload` loads at once, and drops a load that is under way. `redraw` draws the last data again.
 * @typedef {{element: HTMLElement, reload: () => Promise<void>, redraw: () => void}} Live
 */

/**
 * If a refresh fails, the last data stays, under a notice, unless the data is gone or forbidden now.
 * Nothing is loaded while the browser's tab is hidden.
 * @template T
 * @param {{signal: AbortSignal}} view
 * @param {object} options
 * @param {(signal: AbortSignal) => Promise<T>} options.load
 * @param {(data: T) => import('./dom.js').Child} options.draw
 * @param {number} [options.every] The pause between loads in milliseconds: 5,000, or 0 to load once.
 * @returns {Live}
 */
export function live(view, {load, draw, every = 5000}) {
  const element = h('div.live', loadingState());
  /** @type {{data: T, at: number} | null} */
  let last = null;
  /** @type {unknown} */
  let failure = null;
  let loading = cancellable(view.signal);
  let timer = 0;

  function redraw() {
    if (!last) return failure ? patch(element, errorState(failure, reload)) : undefined;
    const stale = failure ? notice('warn', messageOf(failure), ` The data below is from ${time(last.at)}.`) : null;
    return patch(element, stale, draw(last.data));
  }

  /** @param {boolean} isRefresh */
  async function run(isRefresh) {
    clearTimeout(timer);
    loading.abort();
    const {signal} = (loading = cancellable(view.signal));
    if (signal.aborted) return;
    if (!isRefresh) element.setAttribute('aria-busy', 'true');
    try {
      const data = await load(signal);
      if (signal.aborted) return;
      [last, failure] = [{data, at: Date.now()}, null];
      redraw();
    } catch (error) {
      if (signal.aborted) return;
      const mayPass = error instanceof ApiError && (error.status === 0 || error.status >= 429);
      if (!isRefresh || !mayPass) last = null;
      failure = error;
      redraw();
    }
    element.removeAttribute('aria-busy');
    if (every > 0) timer = setTimeout(refresh, every);
  }

  function refresh() {
    if (document.hidden) document.addEventListener('visibilitychange', refresh, {once: true, signal: loading.signal});
    else run(true);
  }

  function reload() {
    return run(false);
  }

  // The caller's functions may use the result of live(), so they run after it has returned.
  element.setAttribute('aria-busy', 'true');
  queueMicrotask(reload);
  return {element, reload, redraw};
}

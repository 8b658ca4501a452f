// The records that the page shows, and how they are read: page by page, or live.
import {ApiError, cancellable, events, get} from '../lib/api.js';
import {parseJson} from '../lib/json.js';
import {path} from '../lib/urls.js';

/** @typedef {import('./record_data.js').TopicRecord} TopicRecord */
/** @typedef {{partition: number, message: string}} Trouble */
/** @typedef {{partition: number, first_offset: number, last_offset: number, producer_id: number | null, transactional_id: string | null}} Hidden */

const PAGE_RECORDS = 50;
const PREVIEW_BYTES = 2048;
export const RECORDS_MAX = 1000;
export const LIVE_RECORDS_MAX = 200;
// A live view that receives this many records in this time skips to the end, so that it never lags.
const BURST_RECORDS = 2000;
const LOGIN_REFUSED = 40101;
const BURST_MS = 2000;
const HIDDEN_INTERVAL_MS = 5000;

/** @param {number} ms */
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

export class RecordList {
  /** @type {TopicRecord[]} */
  records = [];
  /** @type {'reading' | 'idle' | 'cancelled' | 'live' | 'reconnecting' | 'paused'} */
  state = 'idle';
  /** Where reading continues. */
  cursor = '';
  more = true;
  /** @type {{scanned: number, undecoded: number, remaining: number, warnings?: string[]}} Of the latest request. */
  progress = {scanned: 0, undecoded: 0, remaining: 0};
  /** The records that were shown, or that a live view has passed, and are not shown now. */
  hasDropped = false;
  hasSkipped = false;
  /** @type {Trouble[]} */
  unavailable = [];
  /** @type {{partition: number, first_offset: number, last_offset: number}[]} */
  lost = [];
  /** @type {Hidden[]} The offsets behind open transactions. */
  hidden = [];
  /** @type {unknown} */
  error = null;

  /**
   * @param {string} topic
   * @param {import('../lib/urls.js').Query} query The parameters of the route.
   * @param {() => void} onchange
   */
  constructor(topic, query, onchange) {
    this.address = path`/api/v1/topics/${topic}/records`;
    this.hiddenAddress = path`/api/v1/topics/${topic}/hidden-offsets`;
    /** @type {import('../lib/urls.js').Query} */
    this.query = {...query, preview: PREVIEW_BYTES};
    this.searches = Boolean(query.search || query.where);
    this.onchange = onchange;
    this.work = cancellable();
  }

  /** @param {'cancelled' | 'paused'} state */
  stop(state) {
    this.work.abort();
    this.state = state;
    this.onchange();
  }

  /**
   * @param {'reading' | 'live'} state
   * @param {(signal: AbortSignal) => Promise<unknown>} body
   */
  async run(state, body) {
    this.work.abort();
    const {signal} = (this.work = cancellable());
    Object.assign(this, {state, error: null, progress: {scanned: 0, undecoded: 0, remaining: 0}});
    this.onchange();
    const looked = this.findHidden(signal);
    try {
      await body(signal);
      // An empty page must not claim that there are no records before that is known.
      if (this.records.length === 0) await looked;
    } catch (error) {
      if (!signal.aborted) this.error = error;
    }
    if (signal.aborted) return;
    this.state = state === 'live' ? 'paused' : 'idle';
    this.onchange();
  }

  /** @param {AbortSignal} signal A live view repeats it until this is aborted. */
  async findHidden(signal) {
    if (this.query.isolation || signal.aborted) return;
    // The read of the records reports the same errors.
    const {items} = await get(this.hiddenAddress, {signal}).catch(() => ({items: this.hidden}));
    if (signal.aborted) return;
    const first = Number(this.query.partition);
    const end = this.query.partition ? first + Number(this.query.partition_count ?? 1) : Infinity;
    this.hidden = items.filter((/** @type {Hidden} */ {partition}) => partition >= first && partition < end);
    this.onchange();
    if (this.state === 'live' || this.state === 'reconnecting') setTimeout(() => this.findHidden(signal), HIDDEN_INTERVAL_MS);
  }

  /**
   * Reads one response. Returns the number of its records.
   * @param {import('../lib/urls.js').Query} query
   * @param {AbortSignal} signal
   */
  async receive(query, signal) {
    let received = 0;
    let isDone = false;
    for await (const {type, data, id} of events(this.address, {query: {...this.query, ...query}, signal})) {
      signal.throwIfAborted();
      const body = parseJson(data);
      this.cursor = id;
      if (type === 'message') this.add(body, Boolean(query.follow));
      if (type === 'message') received++;
      if (type === 'progress') this.progress = body;
      if (type === 'lost') this.lost = body;
      if (type === 'unavailable') this.unavailable = body;
      if (type === 'done') Object.assign(this, {more: body.more, lost: body.lost ?? [], unavailable: body.unavailable ?? [], progress: body.progress ?? this.progress});
      isDone ||= type === 'done';
      const failure = type === 'end' ? body : type === 'done' && body.error;
      if (failure) throw new ApiError(failure.error_code, failure.message, failure);
      this.onchange();
    }
    if (!isDone && !query.follow) throw new ApiError(0, 'The response ended before the page was complete.');
    return received;
  }

  /**
   * @param {TopicRecord} record
   * @param {boolean} isLive
   */
  add(record, isLive) {
    if (isLive) this.records.unshift(record);
    else this.records.push(record);
    if (isLive) this.unavailable = this.unavailable.filter(({partition}) => partition !== record.partition);
    if (this.records.length <= (isLive ? LIVE_RECORDS_MAX : RECORDS_MAX)) return;
    this.records.splice(isLive ? -1 : 0, 1);
    this.hasDropped = true;
  }

  /** Appends the next page. */
  read() {
    return this.run('reading', (signal) => this.receive({follow: false, limit: PAGE_RECORDS, from: this.cursor || this.query.from}, signal));
  }

  /** @param {AbortSignal} signal */
  async skipToEnd(signal) {
    const query = {...this.query, order: 'newest', from: null, search: null, where: null, limit: this.searches ? 1 : PAGE_RECORDS};
    const page = await get(this.address, {query, signal});
    if (!this.searches) this.records = page.records;
    this.unavailable = page.unavailable;
    this.cursor = page.from;
    this.onchange();
  }

  /** Puts new records at the top until it is stopped. After a pause, it continues where it was. */
  follow() {
    return this.run('live', async (signal) => {
      if (!this.cursor) await this.skipToEnd(signal);
      while (!signal.aborted) {
        const began = Date.now();
        try {
          const received = await this.receive({follow: true, order: 'oldest', from: this.cursor, limit: BURST_RECORDS}, signal);
          if (received < BURST_RECORDS || Date.now() - began > BURST_MS) continue;
          await sleep(began + BURST_MS / 2 - Date.now());
          this.hasSkipped = true;
          await this.skipToEnd(signal);
        } catch (error) {
          // A stream outlives its token, and the next stream gets the session's new token.
          if (!(error instanceof ApiError && (error.status === 0 || error.code === LOGIN_REFUSED || error.status >= 500 && error.status < 600))) throw error;
          await this.reconnect(signal);
        }
      }
    });
  }

  /** @param {AbortSignal} signal */
  async reconnect(signal) {
    for (const state of /** @type {const} */ (['reconnecting', 'live'])) {
      signal.throwIfAborted();
      this.state = state;
      this.onchange();
      if (state === 'reconnecting') await sleep(2000);
    }
  }
}

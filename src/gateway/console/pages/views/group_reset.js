// Resets the offsets of a group: a form, and then a preview that is applied exactly as it is shown.
import {get, send} from '../lib/api.js';
import {h} from '../lib/dom.js';
import {count, exact, plural, time} from '../lib/format.js';
import {dialog, field, input, select} from '../lib/forms.js';
import {table} from '../lib/table.js';
import {badge, notice, tiles, toast} from '../lib/ui.js';
import {path} from '../lib/urls.js';
import {recordsHref} from './group_parts.js';

const ANOTHER = ' '; // No topic can have this name.
const ROWS_MAX = 500;
const PARTITIONS_MAX = 20_000;

/** @param {string} text Such as "0, 2-5". */
function partitionsIn(text) {
  return text.split(',').flatMap((part) => {
    const [, first, last] = /^\s*(\d{1,9})\s*(?:[-–]\s*(\d{1,9})\s*)?$/.exec(part) ?? [];
    const length = Number(last ?? first) - Number(first) + 1;
    if (!(length > 0 && length <= PARTITIONS_MAX)) throw new Error(`"${part.trim()}" is neither a partition nor a range such as 2-5.`);
    return Array.from({length}, (_, i) => Number(first) + i);
  });
}

/** @param {Record<string, string>} values */
function requestOf({to, topic, another, partitions, ...values}) {
  /** @type {Record<string, unknown>} */
  const request = {to};
  if (to === 'time') {
    if (Number.isNaN(Date.parse(values.time))) throw new Error('Choose a date and a time.');
    request.time = new Date(values.time).toISOString();
  } else if (to === 'offset' || to === 'shift') {
    if (!/^\s*[-+]?\d+\s*$/.test(values[to])) throw new Error(`The ${to} must be a whole number.`);
    request[to] = BigInt(values[to]);
  }
  if (topic) request.topics = [{topic: topic === ANOTHER ? another.trim() : topic, partitions: partitions.trim() ? partitionsIn(partitions) : null}];
  return request;
}

/**
 * @param {string[]} topics
 * @param {Record<string, string>} values
 */
function resetFields(topics, values) {
  const update = () => {
    for (const [name, each] of Object.entries(amounts)) each.hidden = name !== to.value;
    another.hidden = topic.value !== ANOTHER;
    partitions.hidden = topic.value === '';
  };
  const to = select([['start', 'The start'], ['end', 'The end'], ['time', 'A time'], ['offset', 'An offset'], ['shift', 'A shift from the committed offset']],
    {name: 'to', value: values.to, onchange: update});
  const topic = select([['', 'All topics of the group'], ...topics, [ANOTHER, 'Another topic…']], {name: 'topic', value: values.topic, onchange: update});
  const amounts = {
    time: field('Time', input({type: 'datetime-local', step: 1, name: 'time', value: values.time}),
      `The group continues at the first record of this time or later. The time zone is ${Intl.DateTimeFormat().resolvedOptions().timeZone}.`),
    offset: field('Offset', input({name: 'offset', inputmode: 'numeric', value: values.offset}), 'The offset of the next record to read, in each partition.'),
    shift: field('Shift', input({name: 'shift', value: values.shift}), 'For example, -100 reads 100 offsets again, and 1 skips one.'),
  };
  const another = field('Name of the topic', input({name: 'another', value: values.another}));
  const partitions = field('Partitions', input({name: 'partitions', placeholder: 'All', value: values.partitions}), 'For example: 0, 2-5');
  update();
  return [field('Reset to', to), Object.values(amounts), field('Topic', topic), another, partitions];
}

/** @param {any} change */
function effectOf(change) {
  if (change.old_offset === null) return h('span.muted', 'first offset of the group');
  if (change.skipped > 0) return recordsLink(change, change.old_offset > change.start_offset ? change.old_offset : change.start_offset, `skips ${count(change.skipped)}`);
  return change.repeated > 0 ? recordsLink(change, change.new_offset, `reads ${count(change.repeated)} again`) : h('span.muted', 'none');
}

/** @type {(change: any, from: number | bigint, text: string) => HTMLElement} */
const recordsLink = (change, from, text) => h('a', {href: recordsHref(change, from), target: '_blank', title: 'Shows these records in a new tab'}, text);

/** @param {any[]} changes */
function previewOf(changes) {
  const sum = (/** @type {string} */ name) => changes.reduce((total, change) => total + BigInt(change[name] ?? 0), 0n);
  const adjusted = changes.filter((change) => change.requested_offset !== null).length;
  return [
    tiles([
      {label: 'Partitions', value: count(changes.length)},
      {label: 'Skipped', value: count(sum('skipped')), detail: 'offsets that will not be read', tone: sum('skipped') > 0 ? 'warn' : undefined},
      {label: 'Read again', value: count(sum('repeated')), detail: 'offsets that were read before'},
    ]),
    adjusted > 0 && notice('warn', `In ${plural(adjusted, 'partition')}, the offset that you asked for is outside the log, so the nearer end of the log is used.`),
    table({
      label: 'New offsets', rows: changes.slice(0, ROWS_MAX),
      footer: changes.length > ROWS_MAX && h('div.pager', `The first ${ROWS_MAX} of ${count(changes.length)} partitions are shown. All will be reset.`),
      columns: [
        {title: 'Topic', cell: (change) => change.topic},
        {title: 'Partition', number: true, cell: (change) => change.partition},
        {title: 'Old offset', number: true, cell: (change) => (change.old_offset === null ? h('span.muted', 'none') : exact(change.old_offset))},
        {title: 'New offset', number: true, cell: (change) => [h('strong', exact(change.new_offset)),
          change.requested_offset !== null && badge(`not ${change.requested_offset}`, 'warn')]},
        {title: 'Effect', class: 'nowrap', cell: effectOf},
        {title: 'Next record', class: 'nowrap', cell: (change) => (change.new_offset === change.end_offset ? h('span.muted', 'none yet') : time(change.next_timestamp))},
      ],
    }),
  ];
}

/**
 * Cancelling the preview returns to the form.
 * @param {import('../lib/router.js').View} view
 * @param {{name: string, topics: {name: string}[]}} group
 * @param {string} [topic]
 * @returns {Promise<boolean>} Whether the offsets were reset.
 */
export async function resetOffsets(view, {name, topics}, topic = topics.length > 0 ? '' : ANOTHER) {
  /** @type {Record<string, string>} */
  let values = {to: 'start', topic, time: time(Date.now() - 3_600_000).replace(' ', 'T')};
  /** @type {any[]} */
  let changes = [];
  const preview = async (/** @type {Record<string, string>} */ entered) => {
    values = entered;
    changes = (await get(path`/api/v1/groups/${name}/reset-preview`, {body: requestOf(values)})).items;
  };
  const apply = async () => {
    const offsets = changes.map((change) => Object.fromEntries(['topic', 'topic_id', 'partition', 'old_offset', 'new_offset'].map((key) => [key, change[key]])));
    await send('POST', path`/api/v1/groups/${name}/offsets`, {offsets});
    toast(`The offsets of ${plural(offsets.length, 'partition')} were reset.`);
  };
  while (!view.signal.aborted) {
    if (!await dialog({title: 'Reset offsets', submit: 'Preview', body: resetFields(topics.map((each) => each.name), values), action: preview})) break;
    const body = [h('p', 'The group ', h('strong', name), ' will continue from exactly these offsets. Nothing has been changed yet.'), previewOf(changes)];
    if (await dialog({title: 'Reset to these offsets?', submit: 'Reset offsets', danger: true, wide: true, body, action: apply})) return true;
  }
  return false;
}

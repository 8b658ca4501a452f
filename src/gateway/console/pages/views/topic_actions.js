// The dialogs that create, change and delete topics. Each sends the id of the topic that was shown.
import {get, send} from '../lib/api.js';
import {h} from '../lib/dom.js';
import {bytes, count, plural} from '../lib/format.js';
import {dialog, field, input, textarea} from '../lib/forms.js';
import {navigate} from '../lib/router.js';
import {button, notice, toast} from '../lib/ui.js';
import {href, path} from '../lib/urls.js';

/** @typedef {{partition: number, begin_offset: number | bigint | null, end_offset: number | bigint | null}} Partition */

const PAGE_SIZE_MAX = 1000;

/** @type {(attributes: import('../lib/dom.js').Attributes) => HTMLElement} Offsets may be too large for type=number. */
const digits = (attributes) => input({inputmode: 'numeric', pattern: '[0-9]+', title: 'A whole number', ...attributes});

/** @param {string} text Lines of the form name=value. */
function parseConfigs(text) {
  const configs = new Map();
  for (const line of text.split('\n').filter((each) => each.trim())) {
    const [, name, value] = /^\s*([^=]+?)\s*=\s*(.*?)\s*$/.exec(line) ?? [];
    if (!name) throw new Error(`The line "${line}" is not of the form name=value.`);
    if (configs.has(name)) throw new Error(`The config ${name} occurs twice.`);
    configs.set(name, value);
  }
  return Object.fromEntries(configs);
}

export function createTopic() {
  return dialog({
    title: 'Create a topic', submit: 'Create',
    body: [
      field('Name', input({name: 'name', required: true}), 'Letters, digits, dots, underscores and hyphens.'),
      h('div.fields',
        field('Partitions', digits({name: 'partitions', placeholder: 'default'}), 'More can be added later.'),
        field('Replicas', digits({name: 'replicas', placeholder: 'default'}), 'Writes need a majority of them.')),
      field('Configs', textarea({name: 'configs', rows: 3, placeholder: 'retention.ms=86400000\ncleanup.policy=compact'}), 'Optional; one on each line.'),
    ],
    action: async ({name, partitions, replicas, configs}) => {
      await send('POST', '/api/v1/topics', {
        name, partitions: partitions ? BigInt(partitions) : null, replication_factor: replicas ? BigInt(replicas) : null, configs: parseConfigs(configs),
      });
      toast(`The topic ${name} was created.`);
      navigate(href`topics/${name}/partitions`);
    },
  });
}

/**
 * @param {any} topic As GET /api/v1/topics/{topic} returns it.
 * @param {() => unknown} done
 */
export function deleteTopic(topic, done) {
  const figures = [plural(topic.partitions, 'partition'), topic.records !== null && plural(topic.records, 'record'), topic.size_bytes !== null && bytes(topic.size_bytes)];
  return dialog({
    title: 'Delete the topic?', submit: 'Delete', danger: true, typed: topic.name,
    body: [
      h('p', 'The topic ', h('strong', topic.name), ` (${figures.filter(Boolean).join(', ')}) will be deleted, with all its records and the offsets that groups have committed for it. A super user may be able to copy the records back from the trash.`),
      topic.holds_schemas && notice('bad', h('strong', 'This deletes the whole schema registry.'), ' All subjects, their versions and their compatibility settings are lost. ',
        'Records that were written with these schemas, in any topic, can no longer be decoded, and their schema ids may be given to other schemas.'),
    ],
    action: async () => {
      await send('DELETE', path`/api/v1/topics/${topic.name}`, undefined, {query: {topic_id: topic.id}});
      toast(`The topic ${topic.name} was deleted.`);
      done();
    },
  });
}

/**
 * @param {any} topic
 * @param {() => unknown} done
 */
function addPartitions(topic, done) {
  return dialog({
    title: 'Add partitions', submit: 'Add',
    body: [
      field('Total number of partitions', digits({name: 'total', required: true, value: topic.partitions + 1}), `The topic has ${plural(topic.partitions, 'partition')}.`),
      notice('warn', 'Partitions cannot be removed, and a key may map to another partition than before.'),
    ],
    action: async ({total}) => {
      await send('POST', path`/api/v1/topics/${topic.name}/partitions`, {total: BigInt(total), topic_id: topic.id});
      toast(`The topic now has ${plural(BigInt(total), 'partition')}.`);
      done();
    },
  });
}

/**
 * @param {{name: string, id: string}} topic
 * @param {{partition: number, before: number | bigint | null}[]} partitions
 * @param {() => unknown} done
 */
async function trim(topic, partitions, done) {
  const result = await send('POST', path`/api/v1/topics/${topic.name}/trim`, {topic_id: topic.id, partitions});
  done();
  const failed = /** @type {any[]} */ (result.partitions).filter(({outcome}) => outcome !== 'deleted');
  if (failed.length === 0) return toast('The records were deleted.');
  throw new Error([`The deletion is confirmed for ${count(partitions.length - failed.length)} of ${plural(partitions.length, 'partition')}.`,
    ...failed.slice(0, 5).map(({partition, outcome, reason}) => `Partition ${partition}: ${outcome === 'unknown' ? 'the outcome is unknown' : 'nothing was deleted'} (${reason}).`)].join('\n'));
}

/**
 * @param {{name: string, id: string}} topic
 * @param {Partition} partition
 * @param {() => unknown} done
 */
export function trimPartition(topic, {partition, begin_offset: begin, end_offset: end}, done) {
  const preview = h('p', {role: 'status'}, 'The records before this offset will be deleted permanently.');
  const oninput = (/** @type {{target: HTMLInputElement}} */ {target}) => {
    const before = /^\d+$/.test(target.value) ? BigInt(target.value) : -1n;
    preview.textContent = before > BigInt(begin ?? 0) && before <= BigInt(end ?? 0)
      ? `The offsets ${begin} to ${before - 1n} will be deleted permanently.` : `Enter an offset from ${BigInt(begin ?? 0) + 1n} to ${end}.`;
  };
  return dialog({
    title: `Delete records of partition ${partition}?`, submit: 'Delete records', danger: true,
    body: [field('First offset to keep', digits({name: 'before', required: true, oninput}), `The partition begins at offset ${begin}, and ends before offset ${end}.`), preview],
    action: ({before}) => {
      if (BigInt(before) <= BigInt(begin ?? 0)) throw new Error(`The partition has no records before offset ${before}.`);
      return trim(topic, [{partition, before: BigInt(before)}], done);
    },
  });
}

/**
 * It deletes up to the ends that the dialog has counted, so records that arrive later stay.
 * @param {{name: string, id: string}} topic
 * @param {() => unknown} done
 */
async function emptyTopic(topic, done) {
  /** @type {Partition[]} */
  const all = [];
  for (let total = 1; all.length < total;) {
    const page = await get(path`/api/v1/topics/${topic.name}/partitions`, {query: {offset: all.length, limit: PAGE_SIZE_MAX}});
    if (page.topic_id !== topic.id) throw new Error('The topic has been deleted and created again.');
    if (page.items.some((/** @type {Partition} */ each) => each.end_offset === null)) throw new Error(['Some offsets are unknown.', ...page.missing].join(' '));
    all.push(...page.items);
    total = page.total;
  }
  const filled = all.filter((each) => each.end_offset !== each.begin_offset);
  if (filled.length === 0) return toast('The topic has no records.', 'info');
  const records = filled.reduce((sum, each) => sum + BigInt(each.end_offset ?? 0) - BigInt(each.begin_offset ?? 0), 0n);
  return dialog({
    title: 'Delete all records?', submit: 'Delete records', danger: true, typed: topic.name,
    body: h('p', `${plural(records, 'record')} in ${plural(filled.length, 'partition')} of `, h('strong', topic.name),
      ' will be deleted permanently. The topic stays, and so do records that arrive from now on.'),
    action: () => trim(topic, filled.map((each) => ({partition: each.partition, before: each.end_offset})), done),
  });
}

/** @type {(topic: {internal: boolean, holds_schemas: boolean}) => string | false} */
export const whyFixed = (topic) => topic.internal && !topic.holds_schemas && 'The brokers manage this topic.';

/**
 * The buttons above a topic's partitions.
 * @param {any} topic
 * @param {() => unknown} changed
 */
export function topicButtons(topic, changed) {
  const options = {changes: true, disabled: whyFixed(topic)};
  return [
    button('Add partitions', () => addPartitions(topic, changed), {...options, icon: 'plus'}),
    button('Delete all records', () => emptyTopic(topic, changed), {...options, kind: 'danger'}),
  ];
}

// The dialogs that set a quota.
import {send} from '../lib/api.js';
import {fill, h} from '../lib/dom.js';
import {dialog, field, input, select} from '../lib/forms.js';
import {toast} from '../lib/ui.js';

/** @typedef {{name: string, entity: Record<string, string | null>, limits: Record<string, number>}} Quota */

/** @type {Record<string, string>} */
const TYPES = {'user': 'User', 'client-id': 'Client id', 'ip': 'IP address'};

/** @type {(types: string[]) => string[][]} */
const limitsFor = (types) => (types.includes('ip') ? [['connection_creation_rate', 'New connections per second']] : [
  ['producer_byte_rate', 'Bytes produced per second', 'A number, or a size such as 10MiB.'],
  ['consumer_byte_rate', 'Bytes consumed per second'],
  ['request_percentage', 'Request time, in percent of a thread'],
  ['controller_mutation_rate', 'Partition changes per second'],
]);

/** @type {(types: string[], limits: Quota['limits']) => HTMLElement[]} */
const limitFields = (types, limits) => limitsFor(types).map(([name, label, hint]) =>
  field(label, input({name, value: String(limits[name] ?? ''), placeholder: 'Not set'}), hint));

/**
 * Sends only the limits that the user has changed.
 * @param {Omit<Quota, 'name'>} quota
 * @param {Record<string, string>} values
 * @param {() => unknown} done
 */
async function save({entity, limits}, values, done) {
  const changes = limitsFor(Object.keys(entity)).map(([key]) => [key, values[key].trim()]).filter(([key, text]) => text !== String(limits[key] ?? ''));
  if (changes.length === 0) throw new Error('No limit was changed.');
  const {name} = await send('PATCH', '/api/v1/quotas', {entity, limits: Object.fromEntries(changes.map(([key, text]) => [key, text || null]))});
  toast(`The quota of ${name} is saved.`);
  done();
}

/** @type {(quota: Quota, done: () => unknown) => Promise<boolean>} */
export const editQuota = (quota, done) => dialog({
  title: `Quota of ${quota.name}`, action: (values) => save(quota, values, done),
  body: [h('p', 'Clear a field to remove its limit.'), limitFields(Object.keys(quota.entity), quota.limits)],
});

/** @param {() => unknown} done */
export function addQuota(done) {
  const fields = h('div.stack');
  const types = () => kind.value.split(' ');
  const draw = () => fill(fields, types().map((name) => field(TYPES[name], input({name}), 'Leave it empty to set the default for all.')), limitFields(types(), {}));
  /** @type {HTMLSelectElement} */
  const kind = select([...Object.entries(TYPES), ['user client-id', 'User with a client id']], {onchange: draw});
  draw();
  return dialog({
    title: 'Set a quota', body: [field('Applies to', kind), fields],
    action: (values) => save({entity: Object.fromEntries(types().map((type) => [type, values[type] || null])), limits: {}}, values, done),
  });
}

// The changes of the schema registry.
import {get, send} from '../lib/api.js';
import {append, fill, h} from '../lib/dom.js';
import {plural} from '../lib/format.js';
import {dialog, field, input, select, textarea} from '../lib/forms.js';
import {navigate, render} from '../lib/router.js';
import {button, messageOf, notice, toast} from '../lib/ui.js';
import {href, path, withQuery} from '../lib/urls.js';

/**
 * @typedef {{name: string, subject: string, version: number}} Reference
 * @typedef {{version: number, id: number, deleted: boolean}} Version
 */

/** @type {Record<string, string>} */
export const FORMATS = {AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema'};

/** @type {Record<string, string>} */
export const LEVELS = {
  BACKWARD: 'A new schema can read the data of the latest version.',
  BACKWARD_TRANSITIVE: 'A new schema can read the data of every version.',
  FORWARD: 'The latest version can read the data of a new schema.',
  FORWARD_TRANSITIVE: 'Every version can read the data of a new schema.',
  FULL: 'A new schema and the latest version can read each other\'s data.',
  FULL_TRANSITIVE: 'A new schema and every version can read each other\'s data.',
  NONE: 'A new schema is not checked.',
};

/** @param {Reference[]} initial */
function referenceEditor(initial) {
  const rows = h('div.stack');
  /** @param {Partial<Reference>} reference */
  const add = ({name, subject, version}) => {
    const row = h('div.reference',
      field('Referenced name', input({required: true, value: name})),
      field('Referenced subject', input({required: true, value: subject})),
      field('Referenced version', input({required: true, value: version, type: 'number', min: 1})),
      button('Remove the reference', () => {
        row.remove();
        rows.dispatchEvent(new Event('input', {bubbles: true}));
      }, {icon: 'close', iconOnly: true, kind: 'quiet'}));
    return append(rows, row).lastElementChild;
  };
  initial.forEach(add);
  const values = () => [...rows.children].map((row) => {
    const [name, subject, version] = [...row.querySelectorAll('input')].map((each) => each.value);
    return {name, subject, version: Number(version)};
  });
  return {rows, values, more: button('Add a reference', () => add({})?.querySelector('input')?.focus(), {icon: 'plus', small: true})};
}

/**
 * A schema is registered only after the same text has passed the check of compatibility.
 * @param {string} [subject] Without it, the user names one.
 * @param {{type: string, schema: string, formatted: string, references: Reference[]}} [base] The version to start from.
 * @param {number} [highest] The subject's highest version.
 */
export function registerSchema(subject, base, highest = 0) {
  const name = input({required: true, value: subject});
  const format = select(Object.entries(FORMATS), {value: base?.type ?? 'AVRO'});
  const text = textarea({required: true, rows: 14, value: base?.type === 'PROTOBUF' ? base.schema : base?.formatted});
  const references = referenceEditor(base?.references ?? []);
  const verdict = h('div', {role: 'status'});
  const entered = () => ({schema: text.value, schemaType: format.value, references: references.values()});
  /** @type {(target: string, body: object) => Promise<boolean>} */
  const check = async (target, body) => {
    const {messages} = await get(path`/compatibility/subjects/${target}/versions`, {query: {verbose: true}, body});
    fill(verdict, messages.length === 0 ? notice('good', 'The schema is valid and compatible.')
      : notice('bad', h('strong', 'The schema cannot be registered.'), h('ul', messages.map((/** @type {string} */ each) => h('li', each)))));
    verdict.scrollIntoView({block: 'nearest'});
    return messages.length === 0;
  };
  const checkOnly = async () => {
    if (text.form?.reportValidity()) await check(name.value, entered()).catch((error) => fill(verdict, notice('bad', messageOf(error))));
  };
  return dialog({title: subject === undefined ? 'Register a schema' : 'Register a new version', submit: 'Register', wide: true, body: [
    h('div.stack', {oninput: () => fill(verdict)},
      h('div.fields', subject === undefined && field('Subject', name, 'For the values of a topic, this is usually TOPIC-value.'), field('Format', format)),
      field('Schema', text), references.rows,
      h('div.row', references.more, h('div.actions', button('Check compatibility', checkOnly, {icon: 'check', small: true})))),
    verdict,
  ], action: async () => {
    const [target, body] = [subject ?? name.value, entered()];
    if (!await check(target, body)) return false;
    const {version, id} = await send('POST', path`/subjects/${target}/versions`, body);
    toast(version <= highest ? `Version ${version} already has this schema.` : `The schema is version ${version} of ${target}, and has the id ${id}.`);
    return navigate(withQuery(href`schemas/${target}`, {version}));
  }});
}

/**
 * @param {string | null} subject Null for the default of all subjects.
 * @param {string} level The subject's own level, or ''.
 */
export function changeLevel(subject, level) {
  const meaning = (/** @type {string} */ each) => LEVELS[each] ?? 'The subject follows the default. Its own config is removed, including "normalize".';
  const hint = h('span', meaning(level));
  /** @type {import('../lib/forms.js').Choice[]} */
  const choices = subject === null ? Object.keys(LEVELS) : [['', 'The default of all subjects'], ...Object.keys(LEVELS)];
  return dialog({title: subject === null ? 'Change the default compatibility' : 'Change the compatibility', body: [
    field('Level', select(choices, {name: 'level', value: level, onchange: ({target}) => fill(hint, meaning(target.value))}), hint),
    h('p.muted', 'The level applies to new versions. Existing versions are not checked again.'),
  ], action: async (values) => {
    const address = subject === null ? '/config' : path`/config/${subject}`;
    if (values.level) await send('PUT', address, {compatibility: values.level});
    else if (level) await send('DELETE', address);
    if (values.level || level) toast('The compatibility level is changed.');
    return render();
  }});
}

/** @param {boolean} permanent */
function consequence(permanent) {
  return permanent ? notice('bad', 'Records with these schemas can no longer be decoded, unless another subject has the same schema. This cannot be undone.')
    : h('p.muted', 'This is a soft deletion: consumers can still look up the schemas by id. A subject\'s own compatibility level is removed with its last version.');
}

/**
 * @param {string} subject
 * @param {Version} shown
 * @param {boolean} isOnly The subject has no other version.
 */
export function deleteVersion(subject, {version, id, deleted: permanent}, isOnly) {
  return dialog({title: `Delete version ${version}${permanent ? ' permanently' : ''}?`, danger: true, submit: 'Delete', typed: permanent ? subject : undefined, body: [
    h('p', `Version ${version} of `, h('strong', subject), `, which has the id ${id}, will be deleted.`), consequence(permanent),
  ], action: async () => {
    await send('DELETE', path`/api/v1/subjects/${subject}/versions/${version}`, undefined, {query: {id, permanent}});
    toast(`Version ${version} is deleted.`);
    return navigate(permanent && isOnly ? href`schemas` : href`schemas/${subject}`);
  }});
}

/**
 * @param {string} subject
 * @param {Version} highest
 * @param {{permanent: boolean, versions: number}} extent
 */
export function deleteSubject(subject, {version, id}, {permanent, versions}) {
  return dialog({title: `Delete the subject${permanent ? ' permanently' : ''}?`, danger: true, submit: 'Delete', typed: subject, body: [
    h('p', `${plural(versions, 'version')} of `, h('strong', subject), ' will be deleted.'), consequence(permanent),
  ], action: async () => {
    await send('DELETE', path`/api/v1/subjects/${subject}`, undefined, {query: {version, id, permanent}});
    toast(`The subject ${subject} is deleted.`);
    return navigate(href`schemas`);
  }});
}

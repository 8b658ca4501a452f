// A topic's configs, which can be changed and reset.
import {get, send} from '../lib/api.js';
import {append, h} from '../lib/dom.js';
import {dialog, field, input, select} from '../lib/forms.js';
import {pagedTable} from '../lib/table.js';
import {button, notice, toast} from '../lib/ui.js';
import {path} from '../lib/urls.js';
import {CONFIG_COLUMNS, meaningOf} from './cluster_parts.js';
import {topicHeader} from './topic_header.js';

const DELETING = ['cleanup.policy', 'delete.retention.ms', 'min.compaction.lag.ms', 'retention.bytes', 'retention.ms'];

/** @type {(name: string, value: string | null) => import('../lib/dom.js').Child} */
const shownValue = (name, value) => (value ? [h('code', value), meaningOf(name, value) && ` (${meaningOf(name, value)})`] : 'an empty value');

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  const {topic} = view.params;
  const address = path`/api/v1/topics/${topic}/configs`;
  const header = topicHeader(view, 'configs');
  header.load();

  /** @type {(config: any, options: {title: string, submit: string, body: import('../lib/dom.js').Child}) => Promise<boolean>} */
  const ask = (config, {title, submit, body}) => dialog({
    title, submit, danger: DELETING.includes(config.name),
    body: [body, DELETING.includes(config.name) && notice('warn', 'This config decides which records are deleted. Records of ',
      h('strong', topic), ' that the new value does not keep may be deleted permanently at once.')],
    // A form without a value resets the config.
    action: async ({value = null}) => {
      await send('PATCH', address, {topic_id: config.id, configs: {[config.name]: value}});
      toast(`The config ${config.name} was ${value === null ? 'reset' : 'changed'}.`);
      list.reload();
      header.load();
    },
  });

  const edit = (/** @type {any} */ config) => {
    const meaning = h('span', meaningOf(config.name, config.value ?? ''));
    const attributes = {name: 'value', value: config.value};
    const control = config.type === 'boolean' ? select(['true', 'false'], attributes)
      : input({...attributes, oninput: ({target}) => (meaning.textContent = meaningOf(config.name, target.value))});
    return ask(config, {title: `Change ${config.name}`, submit: 'Save', body: [h('p', config.help), field('Value', control, meaning)]});
  };

  const reset = (/** @type {any} */ config) => ask(config, {
    title: `Reset ${config.name}?`, submit: 'Reset',
    body: h('p', 'The topic will inherit ', shownValue(config.name, config.inherited_value), ' in place of ', shownValue(config.name, config.value), '.'),
  });

  /** @type {import('../lib/ui.js').ButtonOptions} */
  const small = {kind: 'quiet', iconOnly: true, small: true, changes: true};
  /** @type {import('../lib/live.js').Live} */
  const list = pagedTable(view, {
    label: 'Configs', key: ({name}) => name, sort: 'source',
    load: async (query, signal) => {
      const page = await get(address, {query: {...query, sort: query.sort ?? 'source'}, signal});
      return {...page, items: page.items.map((/** @type {any} */ item) => ({...item, id: page.topic_id}))};
    },
    columns: [...CONFIG_COLUMNS, {title: 'Actions', actions: true, cell: (config) => [
      config.source === 'topic' && button(`Reset ${config.name}`, () => reset(config), {...small, icon: 'refresh'}),
      h('span', {key: 'edit'}, button(`Change ${config.name}`, () => edit(config), {...small, icon: 'edit', disabled: config.read_only && 'The config cannot be changed.'})),
    ]}],
  });
  append(view.root, header.elements, list);
}

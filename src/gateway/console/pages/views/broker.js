// One broker, with its disks, and its partitions or its configs.
import {get, send} from '../lib/api.js';
import {append, h, patch} from '../lib/dom.js';
import {bytes, count} from '../lib/format.js';
import {dialog} from '../lib/forms.js';
import {live} from '../lib/live.js';
import {pagedTable, table} from '../lib/table.js';
import {badge, button, emptyState, link, pageHeader, tabs, tiles, toast} from '../lib/ui.js';
import {href, path} from '../lib/urls.js';
import {CONFIG_COLUMNS, diskUse, healthBadge, missingNotice, replicaBadges, stateBadge, storedOn} from './cluster_parts.js';

/** @typedef {import('../lib/router.js').View} View */

/** @param {any} broker */
function drawBroker(broker) {
  return [missingNotice(broker), tiles([
    {label: 'Leaders', value: count(broker.leaders)},
    {label: 'Replicas', value: count(broker.replicas)},
    {label: 'Size', value: bytes(storedOn(broker.disks))},
  ]), broker.disks && table({
    label: 'Disks', rows: /** @type {any[]} */ (broker.disks),
    columns: [
      {title: 'Data directory', class: 'mono wide', cell: (disk) => disk.path},
      {title: 'Size of replicas', number: true, cell: (disk) => bytes(disk.size_bytes)},
      {title: 'File system', class: 'nowrap', cell: (disk) => diskUse(disk)},
    ],
  })];
}

/**
 * @param {{id: number, state: string}} broker
 * @param {() => unknown} reload
 */
function drainButton({id, state}, reload) {
  /** @type {(method: 'PUT' | 'DELETE', message: string) => () => Promise<void>} */
  const change = (method, message) => async () => {
    await send(method, path`/api/v1/brokers/${id}/drain`);
    toast(message);
    reload();
  };
  if (state === 'draining' || state === 'drained') return button('End drain', change('DELETE', `Broker ${id} takes leaderships again.`), {changes: true});
  return button('Drain', () => dialog({
    title: `Drain broker ${id}?`, submit: 'Drain', action: change('PUT', `Broker ${id} is being drained.`),
    body: h('p', 'Its leaderships move to other brokers, and its replicas stay. The drain lasts until you end it, even if the broker restarts.'),
  }), {changes: true, disabled: state !== 'up' && `The broker is ${state}.`});
}

/** @param {View} view */
function partitions(view) {
  const {broker} = view.params;
  return pagedTable(view, {
    label: 'Partitions', path: path`/api/v1/brokers/${broker}/partitions`, search: 'Search topics', sort: 'topic',
    key: ({topic, partition}) => `${topic} ${partition}`, empty: emptyState('The broker has no replicas'),
    columns: [
      {title: 'Topic', sort: 'topic', cell: ({topic}) => link(href`topics/${topic}/partitions`, topic)},
      {title: 'Partition', cell: ({topic, partition}) => link(href`topics/${topic}/partitions/${partition}`, `Partition ${partition}`)},
      {title: 'Role', cell: ({leader, offline}) => (leader === Number(broker) ? badge('Leader', 'info')
        : h('span.muted', offline.includes(Number(broker)) ? 'none' : 'Follower'))},
      {title: 'Replicas', cell: (partition) => replicaBadges(partition)},
      {title: 'Health', cell: ({health}) => healthBadge(health)},
      {title: 'Size', sort: '-size_bytes', number: true, cell: (partition) => bytes(partition.size_bytes)},
    ],
  });
}

/** @param {View} view */
export default function show(view) {
  const {broker} = view.params;
  const showsConfigs = view.query.get('tab') === 'configs';
  const [state, place, actions] = [h('span'), h('span'), h('div.row')];
  /** @type {import('../lib/live.js').Live} */
  const summary = live(view, {load: (signal) => get(path`/api/v1/brokers/${broker}`, {signal}), draw: (found) => {
    patch(state, stateBadge(found.state));
    patch(place, h('span.mono', found.address), found.rack && `, in the rack ${found.rack}`, found.version && `, version ${found.version}`);
    patch(actions, drainButton(found, summary.reload));
    return drawBroker(found);
  }});
  append(view.root,
    pageHeader({title: `Broker ${broker}`, crumbs: [['Brokers', href`brokers`]], badges: state, description: place, actions}),
    summary,
    tabs('Broker', [
      {label: 'Partitions', href: href`brokers/${broker}`, current: !showsConfigs},
      {label: 'Configs', href: href`brokers/${broker}?tab=configs`, current: showsConfigs},
    ]),
    showsConfigs
      ? pagedTable(view, {label: 'Configs', path: path`/api/v1/brokers/${broker}/configs`, key: ({name}) => name, sort: 'name', columns: CONFIG_COLUMNS})
      : partitions(view));
}

// The header and the tabs that the pages of a topic share.
import {get} from '../lib/api.js';
import {h, patch} from '../lib/dom.js';
import {bytes, duration} from '../lib/format.js';
import {navigate} from '../lib/router.js';
import {badge, button, pageHeader, tabs} from '../lib/ui.js';
import {href, path} from '../lib/urls.js';
import {deleteTopic, whyFixed} from './topic_actions.js';

/** @param {any} topic As GET /api/v1/topics/{topic} returns it. */
function badgesOf({internal, size_bytes: size, cleanup_policy: policy, retention_ms: age, retention_bytes: kept}) {
  const limits = [age >= 0 && duration(age), kept >= 0 && `${bytes(kept)} a partition`].filter(Boolean);
  return [
    internal && badge('internal'),
    size !== null && badge(`Size: ${bytes(size)}`, 'neutral', 'Of one replica of each partition'),
    policy?.includes('delete') && badge(`Retention: ${limits.join(' or ') || 'no limit'}`),
    policy && policy !== 'delete' && badge(`Cleanup policy: ${policy}`),
  ];
}

/**
 * A page that loads the topic itself passes it to `show`, and the others call `load`.
 * @param {import('../lib/router.js').View} view
 * @param {'records' | 'partitions' | 'groups' | 'configs'} tab
 * @param {import('../lib/dom.js').Child} [actions]
 */
export function topicHeader(view, tab, actions) {
  const name = view.params.topic;
  const [badges, deletion] = [h('span.row'), h('span.row')];
  const current = () => get(path`/api/v1/topics/${name}`, {signal: view.signal});
  // The dialog counts the records that exist now, but deletes only the topic that the page shows.
  const ask = async (/** @type {string} */ id) => deleteTopic({...await current(), id}, () => navigate(href`topics`));
  const show = (/** @type {any} */ topic) => {
    patch(badges, topic && badgesOf(topic));
    patch(deletion, topic && button('Delete topic', () => ask(topic.id), {kind: 'danger', icon: 'trash', changes: true, disabled: whyFixed(topic)}));
  };
  const elements = [
    pageHeader({title: name, crumbs: [['Topics', href`topics`]], badges, actions: [actions, deletion]}),
    tabs('Topic', [
      {label: 'Records', href: href`topics/${name}`, current: tab === 'records'},
      {label: 'Partitions', href: href`topics/${name}/partitions`, current: tab === 'partitions'},
      {label: 'Groups', href: href`topics/${name}/groups`, current: tab === 'groups'},
      {label: 'Configs', href: href`topics/${name}/configs`, current: tab === 'configs'},
    ]),
  ];
  // A page works without the figures, and reports its own errors.
  return {elements, show, load: () => current().then(show, () => {})};
}

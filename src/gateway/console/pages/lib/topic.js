// The header and the tabs that the pages of a topic share.
import {badge, pageHeader, tabs} from './ui.js';
import {href} from './urls.js';

/** @param {any} topic As GET /api/v1/topics/{topic} returns it. */
export const topicBadges = (topic) => [topic.internal && badge('internal'), topic.cleanup_policy && badge(`Cleanup policy: ${topic.cleanup_policy}`)];

/**
 * @param {string} topic
 * @param {'records' | 'partitions' | 'groups' | 'configs'} tab
 * @param {{badges?: import('./dom.js').Child, actions?: import('./dom.js').Child}} [more]
 */
export function topicHeader(topic, tab, more = {}) {
  return [
    pageHeader({title: topic, crumbs: [['Topics', href`topics`]], ...more}),
    tabs('Topic', [
      {label: 'Records', href: href`topics/${topic}`, current: tab === 'records'},
      {label: 'Partitions', href: href`topics/${topic}/partitions`, current: tab === 'partitions'},
      {label: 'Groups', href: href`topics/${topic}/groups`, current: tab === 'groups'},
      {label: 'Configs', href: href`topics/${topic}/configs`, current: tab === 'configs'},
    ]),
  ];
}

// The groups that read a topic, with their lag in that topic.
import {append} from '../lib/dom.js';
import {groupsTable} from './group_parts.js';
import {topicHeader} from './topic_header.js';

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  const header = topicHeader(view, 'groups');
  header.load();
  append(view.root, header.elements, groupsTable(view, view.params.topic));
}

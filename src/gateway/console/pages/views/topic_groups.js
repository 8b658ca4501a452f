// The groups that read a topic, with their lag in that topic.
import {append} from '../lib/dom.js';
import {topicHeader} from '../lib/topic.js';
import {groupsTable} from './group_parts.js';

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  append(view.root, topicHeader(view.params.topic, 'groups'), groupsTable(view, view.params.topic));
}

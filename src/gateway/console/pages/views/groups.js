// The list of groups.
import {append} from '../lib/dom.js';
import {pageHeader} from '../lib/ui.js';
import {groupsTable} from './group_parts.js';

/** @param {import('../lib/router.js').View} view */
export default function show(view) {
  append(view.root, pageHeader({title: 'Groups'}), groupsTable(view));
}

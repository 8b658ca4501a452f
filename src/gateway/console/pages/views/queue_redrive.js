// The dialog that sends a queue's dead letters back to their topics.
import {send} from '../lib/api.js';
import {h} from '../lib/dom.js';
import {count, plural} from '../lib/format.js';
import {checkbox, dialog, field, input} from '../lib/forms.js';
import {button, toast} from '../lib/ui.js';
import {path} from '../lib/urls.js';

const CHOICES = [
  ['skip_refused', 'Skip letters that cannot be sent back, permanently'],
  ['allow_duplicates', 'Allow duplicates if the queue delivers aborted records'],
  ['allow_compacted', 'Allow compacted topics, where a copy replaces newer records'],
];

/**
 * @param {any} queue
 * @param {() => unknown} changed
 */
function redrive(queue, changed) {
  return dialog({
    title: 'Redrive the dead letters?', submit: 'Redrive',
    body: [
      h('p', 'The letters of this queue in ', h('strong', queue.dead_letter_topic), ' will be sent back to their topics, and workers will get them again. No letter is sent back twice.'),
      field('Number of letters', input({name: 'limit', inputmode: 'numeric', pattern: '[1-9][0-9]*', title: 'A positive number', placeholder: 'all'})),
      CHOICES.map(([name, label]) => checkbox(label, {name})),
    ],
    action: async (values) => {
      const body = {count: values.limit ? BigInt(values.limit) : null, ...Object.fromEntries(CHOICES.map(([name]) => [name, name in values]))};
      const {redriven, skipped, more, refusals, notes} = await send('POST', path`/api/v1/queues/${queue.name}/redrive`, body).finally(() => void changed());
      const outcome = `Sent back ${plural(redriven, 'dead letter')}${skipped > 0 ? `, and skipped ${count(skipped)}` : ''}.`;
      for (const note of notes) toast(`Note that ${note}.`, 'info');
      if (refusals.length > 0) throw new Error([`${outcome} The redrive stopped in ${plural(refusals.length, 'partition')}:`, ...refusals.slice(0, 5)].join('\n'));
      if (more) throw new Error(`${outcome} The time for one request is over; redrive again to continue.`);
      toast(outcome);
    },
  });
}

/**
 * @param {any} queue As GET /api/v1/queues/{queue} returns it.
 * @param {() => unknown} changed
 */
export function redriveButton(queue, changed) {
  const disabled = queue.configs === null ? 'The configs of the queue are unknown.'
    : (queue.dead_letter_topic === null || queue.lacks_dead_letter_topic) && 'The queue has no dead-letter topic.';
  return button('Redrive dead letters', () => redrive(queue, changed), {icon: 'refresh', changes: true, disabled});
}

import { countText, html, type Markup, namedCommand, pluralize } from '@millrace/base'
import type { TopicState } from '@millrace/diagnostics'
import { StreamsApplications } from '@millrace/operations'
import { changePanel } from '../../change-panel.ts'
import { rejectionReason } from '../../failures.ts'
import {
  buildUrl,
  type Change,
  type ChangeResult,
  type ChangeRequest,
  type PageRequest,
  PageError,
} from '../../page.ts'
import { MAX_PARTITIONS } from '../create/new-topic-page.ts'
import { sameTopic } from '../live-topic.ts'

const EFFECT =
  'New records of a key can go to another partition than before, so a consumer may see them before older ones of that key. Partitions cannot be removed.'

/** Renders the form that adds partitions, with a preview of the effect. */
export async function growthPanel(topic: TopicState, request: PageRequest): Promise<Markup> {
  const { name, partitions, id } = topic
  const { query, visitor } = request
  const count = partitions.length
  const address = buildUrl(['topics', name, 'partitions'])
  const total = Number(query['to'])
  if (!Number.isInteger(total) || total <= count || total > MAX_PARTITIONS)
    return html`<section class="ask here" aria-labelledby="change-title">
      <h2 id="change-title">Add partitions to ${name}</h2>
      <p>${EFFECT}</p>
      <form class="bar" action="${address}">
        <input type="hidden" name="change" value="partitions" />
        <label for="to">Total partitions</label>
        <input
          id="to"
          name="to"
          type="number"
          min="${count + 1}"
          max="${MAX_PARTITIONS}"
          value="${count * 2}"
          required
          autofocus
        />
        <button class="go">Preview</button>
        <span class="soft">Now ${countText(count)}</span>
        <a class="b end" data-close href="${address}">Cancel</a>
      </form>
    </section>`
  const applications = await new StreamsApplications(visitor.client).affectedByAddedPartitions(name)
  return changePanel(
    {
      title: `Add ${pluralize(total - count, 'partition')} to ${name}`,
      rows: [{ name: 'Partitions', from: countText(count), to: countText(total) }],
      effect: [EFFECT, ...applications.map(({ message }) => `Topic ${name}: ${message}.`)].join(' '),
      command: namedCommand('topic alter', name, `--partitions ${total}`),
      refusal: await rejectionReason(visitor.client.admin.createPartitions(name, total, { validateOnly: true })),
      action: {
        address: buildUrl(['topics', name, 'partitions']),
        text: `Add ${pluralize(total - count, 'partition')}`,
        fields: { id, from: count, to: total },
      },
      cancel: address,
    },
    visitor,
  )
}

export const raisePartitions: Change = { path: '/topics/:topic/partitions', make: raise }

async function raise(request: ChangeRequest): Promise<ChangeResult> {
  const { name, partitions } = await sameTopic(request)
  const { visitor, form } = request
  const { admin } = visitor.client
  const total = Number(form['to'])
  const now = partitions.length
  if (now !== Number(form['from']))
    throw new PageError(409, `${name} has ${pluralize(now, 'partition')} now.`, 'Go back and preview the change again.')
  if (!(total > now && total <= MAX_PARTITIONS))
    throw new PageError(400, 'The form does not say how many partitions to add.', 'Reload the page.')
  await admin.createPartitions(name, total)
  return { message: `${name} has ${pluralize(total, 'partition')} now.`, to: buildUrl(['topics', name, 'partitions']) }
}

import {
  countText,
  estimateRecords,
  formatTimeInput,
  html,
  type Markup,
  MillraceError,
  namedCommand,
  parseTimeInput,
  pluralize,
} from '@millrace/base'
import type { Client, RecordDeletion } from '@millrace/client'
import type { TopicState } from '@millrace/diagnostics'
import { changePanel } from '../../change-panel.ts'
import {
  buildUrl,
  type Change,
  type ChangeResult,
  type ChangeRequest,
  type PageRequest,
  PageError,
} from '../../page.ts'
import { sameTopic } from '../live-topic.ts'
import { deletionRefusal, usersText } from './deletion-limits.ts'

/** With more partitions than this, the preview shows only the total. */
const MAX_ROWS = 20
const LOST = 'This cannot be undone. Groups that have not read them skip them.'

/** The oldest records of a partition, which would be deleted. */
interface Deletion extends RecordDeletion {
  readonly first: number
}

/** Renders the form that deletes records up to a time, with a preview of how many are affected. */
export async function recordsPanel(topic: TopicState, request: PageRequest): Promise<Markup> {
  const { query, nowMs, visitor } = request
  const typed = query['before']?.trim() ?? ''
  const timeMs = typed === 'all' ? null : parseTimeInput(typed, nowMs)
  if (timeMs !== null && Number.isNaN(timeMs)) return renderQuestion(topic, typed)
  const cancel = buildUrl(['topics', topic.name, 'partitions'])
  const before = timeMs === null ? 'latest' : new Date(timeMs).toISOString()
  const found = await planDeletions(visitor.client, topic.name, timeMs)
  const { restores = 0 } = topic
  const deletions = found.filter(({ first, before: end }) => end > first)
  const total = estimateRecords(deletions.map(({ first, before: end }) => ({ start: first, end, restores })))
  const shown = deletions.length > MAX_ROWS ? [] : deletions
  const what = timeMs === null ? 'all records' : `the records before ${formatTimeInput(timeMs)} UTC`
  return changePanel(
    {
      title: `Delete ${what} of ${topic.name}`,
      rows: shown.map(({ partition, first, before: end }) => ({
        name: `Start offset of partition ${partition}`,
        from: countText(first),
        to: countText(end),
      })),
      effect:
        total > 0 &&
        html`<b>${pluralize(total, 'record')}</b> of ${pluralize(deletions.length, 'partition')}
          ${total === 1 ? 'is' : 'are'} deleted. ${LOST} ${usersText(topic)}`,
      command: namedCommand('topic delete-records', topic.name, `--before ${before}`),
      refusal: deletionRefusal(topic) ?? rejectionReason(topic, total),
      action: {
        address: buildUrl(['topics', topic.name, 'records', 'delete']),
        text: `Delete ${pluralize(total, 'record')}`,
        fields: { id: topic.id, offsets: deletions.map(({ partition, before: end }) => `${partition}:${end}`).join() },
      },
      cancel,
    },
    visitor,
  )
}

function rejectionReason({ settings }: TopicState, total: number): string | null {
  const policy = settings.get('cleanup.policy') ?? 'delete'
  if (!policy.includes('delete')) return 'Not possible: the topic is compacted. To delete a key, produce a tombstone.'
  return total === 0 ? 'There is nothing to delete.' : null
}

function renderQuestion({ name }: TopicState, typed: string): Markup {
  const address = buildUrl(['topics', name, 'partitions'])
  return html`<section class="ask here" aria-labelledby="change-title">
    <h2 id="change-title">Delete the oldest records of ${name}</h2>
    ${typed !== '' && html`<p class="note err" role="alert">“${typed}” is not a valid time. Enter 2026-12-23 14:00, 14:00 or 7 days ago; times are UTC.</p>`}
    <form class="bar" action="${address}">
      <input type="hidden" name="change" value="records" />
      <label for="before">Before</label>
      <input
        id="before"
        name="before"
        class="grow"
        value="${typed}"
        placeholder="2026-12-23 14:00, 7 days ago"
        required
        autofocus
      />
      <button class="go">Preview</button>
    </form>
    <p class="bar">
      <a href="${buildUrl(['topics', name, 'partitions'], { change: 'records', before: 'all' })}">All records…</a>
      <a class="b end" data-close href="${address}">Cancel</a>
    </p>
  </section>`
}

/** Computes the new start offset of each partition. Without a time, all records are deleted. */
async function planDeletions({ admin }: Client, topic: string, timeMs: number | null): Promise<readonly Deletion[]> {
  const { partitions } = await admin.describeTopic(topic)
  const topicPartitions = partitions.map(({ partition }) => ({ topic, partition }))
  const [firsts, ends] = await Promise.all([
    admin.partitionOffsets(topicPartitions, 'earliest'),
    admin.partitionOffsets(topicPartitions, 'latest'),
  ])
  // If this lookup finds no offset for a partition, all of the partition's records will be deleted. A missing leader
  // must not have that effect, so use `offsetsAt`, which waits for leaders.
  const kept = timeMs === null ? [] : await admin.offsetsAt(topic, Math.max(0, timeMs))
  return topicPartitions.map((topicPartition, at) => {
    const [first, end] = [firsts[at] ?? null, ends[at] ?? null]
    if (first === null || end === null)
      throw new MillraceError('UNREACHABLE', `Partition ${topicPartition.partition} of topic ${topic} has no leader.`, {
        retriable: true,
        fix: 'Check which brokers are down.',
      })
    return { ...topicPartition, first, before: kept[at]?.offset ?? end }
  })
}

export const deleteRecords: Change = { path: '/topics/:topic/records/delete', make: remove }

/** Deletes up to the offsets that the user has seen, so that newer records stay. */
async function remove(request: ChangeRequest): Promise<ChangeResult> {
  const current = await sameTopic(request)
  const { name: topic, partitions } = current
  const refusal = deletionRefusal(current)
  if (refusal !== null) throw new PageError(409, refusal, 'No record was deleted.')
  const offsets = (request.form['offsets'] ?? '').split(',').map((text) => /^(\d+):(\d+)$/.exec(text))
  const deletions = offsets.map((match) => ({ topic, partition: Number(match?.[1]), before: Number(match?.[2]) }))
  if (deletions.some(({ partition, before }) => !(partition < partitions.length) || !Number.isSafeInteger(before)))
    throw new PageError(400, 'The form does not say which records to delete.', 'Reload the page.')
  await request.visitor.client.admin.deleteRecordsOf(deletions)
  return {
    message: `Deleted the previewed records of ${topic}.`,
    to: buildUrl(['topics', topic, 'partitions']),
  }
}

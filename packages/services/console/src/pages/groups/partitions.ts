import { countText, durationText, html, type Markup, type MarkupPart } from '@millrace/base'
import type { TopicPartition } from '@millrace/client'
import { buildUrl, messagesPath, nameLink } from '../page.ts'
import { column, type Column, dataTable, rowHeader } from '../tables.ts'
import { type GroupDetails, type GroupPartition, partitionLabel } from './group-reading.ts'
import { memberHost, memberName } from './members.ts'

const MAX_ROWS = 100

/** The URL of the record that a group reads next in a partition. */
export function recordUrl({ topic, partition }: TopicPartition, offset: number): string {
  return buildUrl(messagesPath(topic), { open: `${partition}:${offset}` })
}

/**
 * Renders the group's progress in each partition, highlighting `stuck`. A long list is limited to the partitions with
 * the highest lag.
 */
export function partitionsTable(group: GroupDetails, stuck: GroupPartition | null): Markup {
  const { partitions, isShare } = group

  if (partitions.length === 0) return html``
  const topics = new Set(partitions.map(({ topic }) => topic))
  const [only = ''] = topics
  const isCut = partitions.length > MAX_ROWS
  const shown = isCut ? partitions.toSorted((a, b) => (b.lag ?? 0) - (a.lag ?? 0)).slice(0, MAX_ROWS) : partitions
  const hasAges = partitions.some(({ behindMs }) => behindMs !== null && behindMs > 0)
  const isStuck = (row: GroupPartition): boolean => stuck !== null && partitionLabel(stuck) === partitionLabel(row)
  const note = isCut
    ? `${MAX_ROWS} of ${countText(partitions.length)}, with the most unread records`
    : topics.size === 1 && `of ${only}`
  return dataTable({ style: 'list', caption: 'Partitions', note, rowStyle: (row) => isStuck(row) && 'on' }, shown, [
    topics.size > 1 && column('Topic', ({ topic }) => nameLink('topics', topic)),
    rowHeader(html`<abbr title="Partition">P</abbr>`, ({ partition }) => partition),
    hasAges &&
      column(
        'Time lag',
        ({ behindMs }) => behindMs !== null && durationText(behindMs),
        'r',
        (row) => isStuck(row) && 'err',
      ),
    column('Offset lag', renderLag, 'r'),
    column(isShare ? 'Start offset' : 'Committed offset', renderOffset, 'r wide'),
    ...readerColumns(group),
  ])
}

function renderLag({ lag, end }: GroupPartition): MarkupPart {
  if (lag !== null) return countText(lag)
  return end === null
    ? html`<span class="err">deleted, or without a leader</span>`
    : html`<span class="soft">no offset</span>`
}

function renderOffset(row: GroupPartition): MarkupPart {
  const { offset, lag } = row
  if (offset === null) return null
  return lag === 0 ? countText(offset) : html`<a href="${recordUrl(row, offset)}">${countText(offset)}</a>`
}

/**
 * Returns a function that renders which member owns a partition. For a share group, the function renders the number of
 * members that read the partition.
 */
function readerColumns({ members, isShare }: GroupDetails): readonly Column<GroupPartition>[] {
  if (!isShare)
    return [
      column('Member', ({ member }) =>
        member === null ? html`<span class="soft">unassigned</span>` : memberName(member, members),
      ),
      column('Host', ({ member }) => member !== null && memberHost(member), 'wide'),
    ]
  const assigned = Map.groupBy(
    members.flatMap(({ assignment }) => assignment),
    partitionLabel,
  )
  return [column('Members', (row) => countText(assigned.get(partitionLabel(row))?.length ?? 0), 'r')]
}

import { countText, durationText, html, type Markup } from '@millrace/base'
import type { TopicPartition } from '@millrace/client'
import { buildUrl } from '../page.ts'
import { type GroupDetails, type GroupPartition, partitionLabel } from './group-reading.ts'
import { memberHost, memberName } from './members.ts'

const MAX_ROWS = 100

/** The URL of the record that a group reads next in a partition. */
export function recordUrl({ topic, partition }: TopicPartition, offset: number): string {
  return buildUrl(['topics', topic], { open: `${partition}:${offset}` })
}

/**
 * Renders the group's progress in each partition, highlighting `stuck`. A long list is limited to the partitions with
 * the highest lag.
 */
export function partitionsTable(group: GroupDetails, stuck: GroupPartition | null): Markup {
  const { partitions, isShare } = group
  const readers = readerCells(group)
  if (partitions.length === 0) return html``
  const topics = new Set(partitions.map(({ topic }) => topic))
  const [only = ''] = topics
  const isCut = partitions.length > MAX_ROWS
  const shown = isCut ? partitions.toSorted((a, b) => (b.lag ?? 0) - (a.lag ?? 0)).slice(0, MAX_ROWS) : partitions
  const hasAges = partitions.some(({ behindMs }) => behindMs !== null && behindMs > 0)
  return html`<table class="list">
    <caption>
      Partitions
      <small
        >${isCut ? `${MAX_ROWS} of ${countText(partitions.length)}, with the most unread records` : topics.size === 1 && `of ${only}`}</small
      >
    </caption>
    <thead>
      <tr>
        ${topics.size > 1 && html`<th>Topic</th>`}
        <th><abbr title="Partition">P</abbr></th>
        ${hasAges && html`<th class="r">Time lag</th>`}
        <th class="r">Offset lag</th>
        <th class="r wide">${isShare ? 'Start offset' : 'Committed offset'}</th>
        ${
          isShare
            ? html`<th class="r">Members</th>`
            : html`<th>Member</th>
                <th class="wide">Host</th>`
        }
      </tr>
    </thead>
    <tbody>
      ${shown.map((row) => {
        const { topic, partition, offset, end, lag, behindMs } = row
        const isStuck = stuck !== null && partitionLabel(stuck) === partitionLabel(row)
        return html`<tr class="${isStuck ? 'on' : ''}">
          ${topics.size > 1 && html`<td><a href="${buildUrl(['topics', topic])}">${topic}</a></td>`}
          <th scope="row">${partition}</th>
          ${hasAges && html`<td class="r ${isStuck ? 'err' : ''}">${behindMs !== null && durationText(behindMs)}</td>`}
          <td class="r">
            ${lag !== null ? countText(lag) : end === null ? html`<span class="err">deleted, or without a leader</span>` : html`<span class="soft">no offset</span>`}
          </td>
          <td class="r wide">
            ${offset !== null && (lag === 0 ? countText(offset) : html`<a href="${recordUrl(row, offset)}">${countText(offset)}</a>`)}
          </td>
          ${readers(row)}
        </tr>`
      })}
    </tbody>
  </table>`
}

/**
 * Returns a function that renders which member owns a partition. For a share group, the function renders the number of
 * members that read the partition.
 */
function readerCells({ members, isShare }: GroupDetails): (partition: GroupPartition) => Markup {
  if (!isShare)
    return ({ member }) =>
      html`<td>${member === null ? html`<span class="soft">unassigned</span>` : memberName(member, members)}</td>
        <td class="wide">${member !== null && memberHost(member)}</td>`
  const assigned = Map.groupBy(
    members.flatMap(({ assignment }) => assignment),
    partitionLabel,
  )
  return (row) => html`<td class="r">${countText(assigned.get(partitionLabel(row))?.length ?? 0)}</td>`
}

import { pluralize, countText, durationText, html, type Markup, sizeText } from '@millrace/base'
import type { ClusterSnapshot, PartitionState, TopicState } from '@millrace/diagnostics'
import { renderFooter, parseRowLimit } from '../../lists.ts'
import { buildUrl, type Page, type PageRequest, type PageView } from '../../page.ts'
import { sumRemoteBytes } from '../remote-size.ts'
import { resolveTopic, topicView } from '../topic-frame.ts'
import { deletionPanel } from './delete-topic.ts'
import { recordsPanel } from './delete-records.ts'
import { growthPanel } from './raise-partitions.ts'

/**
 * The maximum number of brokers for which the partition table has one column per broker. With more brokers, each row
 * lists the partition's brokers instead.
 */
const MAX_COLUMNS = 6

const PANELS = new Map<string, (topic: TopicState, request: PageRequest) => Markup | Promise<Markup>>([
  ['partitions', growthPanel],
  ['records', recordsPanel],
  ['topic', deletionPanel],
])

/** Shows the replicas of each partition, and the actions on the topic's partitions. */
export const partitionsPage: Page = { path: '/topics/:topic/partitions', menuItem: 'topics', show: view }

async function view(request: PageRequest): Promise<PageView> {
  const topic = await resolveTopic(request)
  const { query, snapshot } = request
  const panel = PANELS.get(query['change'] ?? '')
  const sorted = topic.partitions.toSorted((a, b) => needOf(b) - needOf(a) || a.partition - b.partition)
  const rows = sorted.slice(0, parseRowLimit(query))
  const counts = { found: sorted.length, shown: rows.length }
  return topicView(topic, request, {
    tab: 'partitions',
    ...(panel !== undefined && { refreshMs: Infinity }),
    main: html`${panel !== undefined && (await panel(topic, request))} ${renderTable(topic, rows, snapshot)}
    ${rows.length < sorted.length && renderFooter(['topics', topic.name, 'partitions'], query, counts)}
    ${renderActions(topic)}`,
    data: { topic: topic.name, total: sorted.length, partitions: rows },
  })
}

/**
 * Ranks a partition for sorting: leaderless highest, then under-replicated. Healthy partitions all tie, so they stay in
 * numeric order.
 */
function needOf({ leader, replicas, isr }: PartitionState): number {
  return leader === null ? 2 : isr.length < replicas.length ? 1 : 0
}

function renderActions({ name }: TopicState): Markup {
  const address = (change: string): string => buildUrl(['topics', name, 'partitions'], { change })
  return html`<p class="bar gap">
    <a class="b" href="${address('partitions')}">Add partitions…</a>
    <a class="b" href="${address('records')}">Delete records…</a>
    <a class="b" href="${address('topic')}">Delete topic…</a>
  </p>`
}

function renderTable(topic: TopicState, rows: readonly PartitionState[], { brokers }: ClusterSnapshot): Markup {
  const ids = [...new Set([...brokers.map(({ id }) => id), ...rows.flatMap(({ replicas }) => replicas)])].toSorted(
    (a, b) => a - b,
  )
  const isTiered = sumRemoteBytes(topic) !== null
  const hasColumns = ids.length <= MAX_COLUMNS
  const columns = hasColumns
    ? ids.map((id) => html`<th>Broker ${id}</th>`)
    : html`<th>Leader</th>
        <th>In sync</th>
        <th>Out of sync</th>`
  return html`<table class="${hasColumns ? 'map' : ''}">
    <caption>
      Replica assignment
      <small>${stateOf(topic.partitions)}</small>
    </caption>
    <thead>
      <tr>
        <th>Partition</th>
        ${columns}
        <th class="r wide">Start offset</th>
        <th class="r wide">End offset</th>
        <th class="r">${isTiered ? 'Local' : 'Size'}</th>
        ${
          isTiered &&
          html`<th class="r">Remote</th>
            <th class="r wide">To upload</th>`
        }
      </tr>
    </thead>
    <tbody>
      ${rows.map(
        (row) =>
          html`<tr>
            <th scope="row">
              <a href="${buildUrl(['topics', topic.name], { partition: row.partition })}">${row.partition}</a>
            </th>
            ${hasColumns ? ids.map((id) => replicaCell(row, id)) : brokerCells(row)}
            <td class="r wide">${offsetText(row.startOffset)}</td>
            <td class="r wide">${offsetText(row.endOffset)}</td>
            <td class="r">${row.bytes === null ? '' : sizeText(row.bytes)}</td>
            ${isTiered && remoteCells(row)}
          </tr>`,
      )}
    </tbody>
  </table>`
}

function stateOf(partitions: readonly PartitionState[]): string {
  const leaderless = partitions.filter(({ leader }) => leader === null).length
  if (leaderless > 0)
    return `${pluralize(leaderless, 'partition')} ${leaderless === 1 ? 'has' : 'have'} no leader and cannot be used`
  const behind = partitions.reduce((sum, { replicas, isr }) => sum + replicas.length - isr.length, 0)
  const min = Math.min(...partitions.map(({ isr }) => isr.length))
  const records = partitions.some(({ remote }) => remote !== undefined) ? 'local records' : 'records'
  const copies = `all ${records} are on at least ${pluralize(min, 'broker')}`
  return behind === 0 ? `all replicas are in sync; ${copies}` : `${pluralize(behind, 'replica')} out of sync; ${copies}`
}

function replicaCell({ leader, replicas, isr }: PartitionState, broker: number): Markup {
  if (broker === leader) return html`<td class="lead"><b>leader</b></td>`
  if (!replicas.includes(broker)) return html`<td></td>`
  if (isr.includes(broker)) return html`<td class="soft">in sync</td>`
  return html`<td class="late"><span class="warn">out of sync</span></td>`
}

function brokerCells({ leader, replicas, isr }: PartitionState): Markup {
  const behind = replicas.filter((broker) => !isr.includes(broker))
  return html`<td>${leader === null ? html`<span class="err is">none</span>` : leader}</td>
    <td>${isr.join(', ')}</td>
    <td class="warn">${behind.join(', ')}</td>`
}

function remoteCells({ remote }: PartitionState): Markup {
  const { pendingBytes = 0, pendingMs = 0 } = remote ?? {}
  return html`<td class="r">${remote !== undefined && sizeText(remote.bytes)}</td>
    <td class="r wide">${pendingBytes > 0 && `${sizeText(pendingBytes)} for ${durationText(pendingMs)}`}</td>`
}

function offsetText(offset: number | null): string {
  return offset === null ? '' : countText(offset)
}

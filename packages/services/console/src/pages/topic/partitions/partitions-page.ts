import { countText, durationText, html, type Markup, type MarkupPart, pluralize, sizeText } from '@millrace/base'
import type { PartitionState, TopicState } from '@millrace/diagnostics'
import { renderFooter, parseRowLimit } from '../../lists.ts'
import { buildUrl, messagesPath, type Page, type PageRequest, type PageView } from '../../page.ts'
import { column, type Column, dataTable, rowHeader } from '../../tables.ts'
import { liveTopic } from '../live-topic.ts'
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
  const { query } = request
  const panel = PANELS.get(query['change'] ?? '')
  const topic = await (panel === undefined ? resolveTopic(request) : liveTopic(request))
  const sorted = topic.partitions.toSorted((a, b) => needOf(b) - needOf(a) || a.partition - b.partition)
  const rows = sorted.slice(0, parseRowLimit(query))
  const counts = { found: sorted.length, shown: rows.length }
  return topicView(topic, request, {
    tab: 'partitions',
    ...(panel !== undefined && { refreshMs: Infinity }),
    main: html`${panel !== undefined && (await panel(topic, request))} ${renderTable(topic, rows, request)}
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

function renderTable(
  topic: TopicState,
  rows: readonly PartitionState[],
  { snapshot: { brokers }, problem }: PageRequest,
): Markup {
  const ids = [...new Set([...brokers.map(({ id }) => id), ...rows.flatMap(({ replicas }) => replicas)])].toSorted(
    (a, b) => a - b,
  )
  const isTiered = sumRemoteBytes(topic) !== null
  const hasColumns = ids.length <= MAX_COLUMNS
  const replicaColumn = (id: number): Column<PartitionState> => ({
    header: html`<th>Broker ${id}</th>`,
    cell: (row) => replicaCell(row, id),
  })
  const link = (partition: number): Markup =>
    html`<a href="${buildUrl(messagesPath(topic.name), { partition })}">${partition}</a>`
  const note = problem === null ? stateOf(topic.partitions) : 'the state of the replicas is unknown'
  return dataTable({ style: hasColumns ? 'map' : '', caption: 'Replica assignment', note }, rows, [
    rowHeader('Partition', ({ partition }) => link(partition)),
    ...(hasColumns ? ids.map(replicaColumn) : BROKER_COLUMNS),
    column('Start offset', ({ startOffset }) => startOffset !== null && countText(startOffset), 'r wide'),
    column('End offset', ({ endOffset }) => endOffset !== null && countText(endOffset), 'r wide'),
    column(isTiered ? 'Local' : 'Size', ({ bytes }) => bytes !== null && sizeText(bytes), 'r'),
    isTiered && column('Remote', ({ remote }) => remote !== undefined && sizeText(remote.bytes), 'r'),
    isTiered && column('To upload', pendingText, 'r wide'),
  ])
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

const BROKER_COLUMNS: readonly Column<PartitionState>[] = [
  column('Leader', ({ leader }) => leader ?? html`<span class="err is">none</span>`),
  column('In sync', ({ isr }) => isr.join(', ')),
  column(
    'Out of sync',
    ({ replicas, isr }) => replicas.filter((id) => !isr.includes(id)).join(', '),
    '',
    () => 'warn',
  ),
]

function pendingText({ remote }: PartitionState): MarkupPart {
  const { pendingBytes = 0, pendingMs = 0 } = remote ?? {}
  return pendingBytes > 0 && `${sizeText(pendingBytes)} for ${durationText(pendingMs)}`
}

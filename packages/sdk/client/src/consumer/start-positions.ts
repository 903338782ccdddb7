import { ErrorCode, isRetriable } from '@millrace/base'
import type { Cluster } from '../cluster/cluster.ts'
import {
  LATEST,
  listOffsets,
  type OffsetOptions,
  type ReadingRange,
  readingRanges,
  type StartPosition,
} from '../cluster/list-offsets.ts'
import { ClosedError, KafkaError } from '../errors.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import type { FetchSettings } from './fetch-requests.ts'
import { WHOLE_LOG, type FetchRange } from './cursor.ts'
import type { Assignment } from './options.ts'

/** A partition and its start position. */
interface Start {
  readonly topicPartition: TopicPartition
  readonly from: StartPosition
  range: FetchRange
}

/** The options for offset lookups. With `untilEnd`, each end offset is looked up once, and reading stops there. */
type StartOptions = OffsetOptions & Pick<FetchSettings, 'onOutOfRange'> & { readonly untilEnd: boolean }

/** How long the initial offset lookup waits for unresponsive leaders before the other partitions start. */
const OTHERS_WAIT_MS = 3_000

/**
 * Finds the start position of each assigned partition. Positions that cannot be looked up now are resolved later by the
 * fetcher.
 */
export async function startPositions(
  cluster: Cluster,
  assign: readonly Assignment[],
  options: StartOptions,
): Promise<readonly Start[]> {
  // Requests for offsets name the topic, so they describe its current incarnation. With a cached ID from before it was
  // recreated, the first fetch would fail. An explicit offset keeps the cached ID, as it may refer to the old topic.
  const lookedUp = assign.filter(
    ({ partition, from }) => partition !== undefined && !(typeof from === 'object' && 'offset' in from),
  )
  for (const topic of new Set(lookedUp.map((assignment) => assignment.topic)))
    await cluster.topicWith(Number.POSITIVE_INFINITY, topic, options.signal)
  const starts: Start[] = []
  for (const assignment of assign) starts.push(...(await expandAssignment(cluster, assignment, options)))
  const beganAt = cluster.world.wallMs()
  const located = new Set(await locate(cluster, starts, options))
  if (options.signal.aborted) throw new ClosedError('the consumer was closed')
  for (const start of starts) {
    // If the lookup of `latest` is postponed, search for the consumer's start time instead. Otherwise the records
    // written in the meantime would be skipped.
    const unresolvedStart = start.from === 'latest' ? { timestamp: beganAt } : start.from
    if (!located.has(start)) start.range = { ...start.range, unresolvedStart }
  }
  return starts
}

async function expandAssignment(
  cluster: Cluster,
  { topic, partition, from = 'earliest', to = Number.POSITIVE_INFINITY }: Assignment,
  { signal, untilEnd }: StartOptions,
): Promise<readonly Start[]> {
  const { partitions, topicId } = await cluster.topicWith(partition ?? Number.POSITIVE_INFINITY, topic, signal)
  if (partition !== undefined && partition >= partitions.length)
    throw new KafkaError(
      ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      `partition ${partition} of topic ${topic}`,
      `it has partitions 0 to ${partitions.length - 1}`,
    )
  return Array.from(partition === undefined ? partitions.keys() : [partition], (index) => ({
    topicPartition: { topic, partition: index },
    from,
    range: { ...WHOLE_LOG, topicId, end: to, untilEnd },
  }))
}

/**
 * Looks up start offsets, and returns the partitions that were resolved. Partitions without a responsive leader are
 * skipped, and the fetcher resolves them later. If no leader responds at all, the lookup keeps retrying instead.
 */
async function locate(cluster: Cluster, starts: readonly Start[], options: StartOptions): Promise<readonly Start[]> {
  const byLeader = Map.groupBy(starts, ({ topicPartition }) =>
    cluster.leader(topicPartition.topic, topicPartition.partition),
  )
  const led = [...byLeader].flatMap(([leader, own]) => (leader < 0 ? [] : [own]))
  if (led.length > 1) {
    const unlessAway = (error: Error): readonly Start[] => {
      if (isRetriable(error)) return []
      throw error
    }
    const soon = { ...options, timeoutMs: OTHERS_WAIT_MS }
    const found = await Promise.all(led.map((own) => find(cluster, own, soon).catch(unlessAway)))
    if (found.some((own) => own.length > 0)) return found.flat()
  }
  return find(cluster, led.length > 0 ? led.flat() : starts, options)
}

async function find(cluster: Cluster, starts: readonly Start[], options: StartOptions): Promise<readonly Start[]> {
  const ranges = await findRanges(
    cluster,
    starts.map(({ topicPartition, from, range }) => ({ ...topicPartition, from, to: range.end })),
    options,
  )
  for (const [at, one] of starts.entries()) {
    const { start: offset, end } = ranges[at] as ReadingRange
    one.range = { ...one.range, start: { offset, epoch: -1 }, unresolvedStart: null, end: Math.min(one.range.end, end) }
  }
  return starts
}

/**
 * Like `readingRanges`, but applies `onOutOfRange: 'earliest'` to a start offset that lies beyond the end of the
 * partition. This has to be done here: the range would be empty, so no fetch would be sent, and no broker would report
 * the offset as out of range.
 */
export async function findRanges(
  cluster: Cluster,
  starts: readonly Required<Assignment>[],
  options: StartOptions,
): Promise<readonly ReadingRange[]> {
  const ranges = [...(await readingRanges(cluster, starts, options))]
  if ((options.onOutOfRange ?? 'earliest') !== 'earliest') return ranges
  for (const [at, { topic, partition, to }] of starts.entries()) {
    const { start, end } = ranges[at] as ReadingRange
    if (start <= end || Number.isFinite(to)) continue
    // An open transaction holds `end` at the last stable offset, so check the high watermark too.
    const [last] = await listOffsets(cluster, [{ topic, partition, timestamp: LATEST }], {
      ...options,
      committedOnly: false,
    })
    if (last !== undefined && start > last.offset)
      ranges.splice(at, 1, ...(await readingRanges(cluster, [{ topic, partition, from: 'earliest' }], options)))
  }
  return ranges
}

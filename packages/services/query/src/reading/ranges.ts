import { BUDGETS, ErrorCode, MillraceError, type OffsetSpan, restoreCount } from '@millrace/base'
import { type Client, type ConsumedRecord, KafkaError, type StartPosition, type TopicPartition } from '@millrace/client'

/** Which end of the ranges is read. */
export type Side = 'newest' | 'oldest'

/** The offsets of a partition from `start` (inclusive) to `end` (exclusive). Some of them may have no record. */
export interface OffsetRange extends TopicPartition, OffsetSpan {}

/** The part of a topic to read. Reading never goes past the records that were committed at the time of the call. */
export interface TopicBounds {
  readonly from?: StartPosition | undefined
  /** Reading stops before this offset, or before the first record at or after this time. */
  readonly to?: StartPosition | undefined
  /** The partitions to read. Default: all. */
  readonly partitions?: readonly number[] | undefined
  /** Whether to skip partitions without a leader. By default, they cause an error. */
  readonly onlyLed?: boolean | undefined
}

/**
 * Finds the offsets of a topic that are within bounds, for each partition. Throws for a topic or partition that does
 * not exist.
 */
export async function resolveRanges(
  { admin }: Client,
  topic: string,
  { from = 'earliest', to = 'latest', partitions, onlyLed = false }: TopicBounds = {},
): Promise<readonly OffsetRange[]> {
  const metadata = await admin.describeTopic(topic)
  const known = metadata.partitions.map(({ partition }) => partition)
  const missing = partitions?.find((wanted) => !known.includes(wanted))
  if (missing !== undefined)
    throw new KafkaError(
      ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      `partition ${missing} of topic ${topic}`,
      `it has partitions 0 to ${known.length - 1}`,
    )
  const topicPartitions = known
    .filter((index) => partitions?.includes(index) ?? true)
    .map((partition) => ({ topic, partition }))
  const [first, last] = await Promise.all([
    admin.partitionOffsets(topicPartitions, 'earliest'),
    admin.partitionOffsets(topicPartitions, 'last-stable'),
  ])
  const whole = topicPartitions.flatMap((topicPartition, at) => {
    const [start, end] = [first[at] ?? null, last[at] ?? null]
    if (start !== null && end !== null) return { ...topicPartition, start, end, restores: restoreCount(metadata) }
    if (onlyLed) return []
    throw withoutLeader(topicPartition)
  })
  const [starts, ends] = [await listOffsets(admin, whole, from), await listOffsets(admin, whole, to)]
  return whole.flatMap((range, at) => {
    const [min, max] = [starts[at] ?? null, ends[at] ?? null]
    if (min === null || max === null) {
      if (onlyLed) return []
      throw withoutLeader(range)
    }
    const start = Math.max(range.start, min)
    return { ...range, start, end: Math.max(start, Math.min(range.end, max)) }
  })
}

function withoutLeader({ topic, partition }: TopicPartition): MillraceError {
  return new MillraceError('UNREACHABLE', `Partition ${partition} of topic ${topic} has no leader.`, {
    retriable: true,
    fix: 'Check which brokers are down, or read other partitions.',
  })
}

/** Looks up an offset for each range. The offset is null if the partition has lost its leader. */
async function listOffsets(
  admin: Client['admin'],
  ranges: readonly OffsetRange[],
  position: StartPosition,
): Promise<readonly (number | null)[]> {
  if (position === 'earliest') return ranges.map(({ start }) => start)
  if (position === 'latest') return ranges.map(({ end }) => end)
  if ('offset' in position) return ranges.map(() => position.offset)
  const found = await admin.partitionOffsets(ranges, { timestamp: position.timestamp })
  if (!found.includes(null)) return found
  // A timestamp lookup returns null both if there is no later record and if the partition has no leader. To tell the
  // cases apart, check for a leader with another request, and then repeat the lookup.
  const led = await admin.partitionOffsets(ranges, 'earliest')
  const again = await admin.partitionOffsets(ranges, { timestamp: position.timestamp })
  return ranges.map(({ end }, at) => found[at] ?? again[at] ?? (led[at] === null ? null : end))
}

/**
 * Throws if the topic was recreated during the read. Requests identify a topic by name, so the offsets could have come
 * from the old topic and the records from the new topic.
 */
export async function checkSameTopic({ admin }: Client, topic: string, topicId: string): Promise<void> {
  if ((await admin.describeTopic(topic)).topicId === topicId) return
  throw new MillraceError('REQUEST_REFUSED', `The topic ${topic} was deleted and recreated while it was being read.`, {
    fix: 'Begin again.',
  })
}

/** Counts the offsets in the ranges, including the gaps of restores. This is an upper bound on the records. */
export function countOffsets(ranges: readonly OffsetRange[]): number {
  return ranges.reduce((sum, { start, end }) => sum + end - start, 0)
}

interface ReadOptions {
  readonly signal?: AbortSignal | undefined
  /** The most records that the caller will use from a partition. This reduces the fetch size. */
  readonly maxRecords?: number
}

/**
 * Reads the committed records of the ranges, yielding one partition's batch at a time. Skips records deleted meanwhile,
 * and stops when `signal` is aborted.
 */
export async function* readRanges(
  client: Client,
  ranges: readonly Omit<OffsetRange, 'restores'>[],
  { signal, maxRecords = Number.POSITIVE_INFINITY }: ReadOptions = {},
): AsyncGenerator<readonly ConsumedRecord[]> {
  const assign = ranges
    .filter(({ start, end }) => end > start)
    .map(({ topic, partition, start, end }) => ({ topic, partition, from: { offset: start }, to: end }))
  if (assign.length === 0) return
  const consumer = client.consumer({
    assign,
    until: 'end',
    onOutOfRange: 'earliest',
    prefetchBytes: BUDGETS.readAheadBytes,
    // Use a small fetch size if only a few records are needed.
    maxPartitionBytes: Math.min(
      MAX_PARTITION_BYTES,
      Math.max(...assign.map(({ from, to }) => bytesFor(Math.min(maxRecords, to - from.offset)))),
    ),
    ...(signal !== undefined && { signal }),
  })
  yield* consumer.batches()
}

const MAX_PARTITION_BYTES = 1 << 20
/** A generous estimate of a record's size. */
const LIKELY_RECORD_BYTES = 1_000

function bytesFor(records: number): number {
  return Math.max(16_384, records * LIKELY_RECORD_BYTES)
}

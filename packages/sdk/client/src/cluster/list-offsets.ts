import { argument, ErrorCode, isRetriable, partitionKey } from '@millrace/base'
import { ListOffsetsApi, type ListOffsetsResponse } from '@millrace/protocol'
import { KafkaError } from '../errors.ts'
import { indexResults } from '../records/topic-partition.ts'
import { type RetryPolicy, withRetries } from '../retry.ts'
import { responseError } from './check-response.ts'
import type { Cluster } from './cluster.ts'
import type { ConnectionPool } from './connection-pool.ts'
import type { Connection } from './connection.ts'
import { sendToLeader } from './leader-watch.ts'

const { objectOf, optional, integerAtLeast } = argument

/** The timestamp that requests the first offset. */
export const EARLIEST = -2
/**
 * The special ListOffsets timestamp that requests the end of a partition: the offset after the last record, or the last
 * stable offset with `read_committed`.
 */
export const LATEST = -1
/** The debugging replica id, for which a broker returns its log end offset. */
const DEBUGGING_REPLICA = -2
/**
 * Maps the special timestamps other than `EARLIEST` and `LATEST` to the first ListOffsets version that supports each.
 * The client must check this, because an older broker would treat them as real timestamps.
 */
const KNOWN_SINCE: ReadonlyMap<number, number> = new Map([
  [-3, 7],
  [-4, 8],
  [-5, 9],
  [-6, 11],
])

/**
 * Where to start: the earliest, the latest or a specific offset, or the first record at or after a timestamp
 * (milliseconds since the Unix epoch).
 */
export type StartPosition = 'earliest' | 'latest' | { readonly offset: number } | { readonly timestamp: number }

export const START_POSITION: argument.Validator = {
  expected: '"earliest", "latest", { offset } or { timestamp }',
  fits: (value) =>
    value === 'earliest' ||
    value === 'latest' ||
    (typeof value === 'object' && value !== null && ('offset' in value || 'timestamp' in value)),
  parts: (value, at) => {
    if (typeof value === 'object') startSpec.parts?.(value, at)
  },
}
const startSpec = objectOf<{ readonly offset?: number; readonly timestamp?: number }>(
  'a position',
  { offset: optional(integerAtLeast(0)), timestamp: optional(integerAtLeast(0)) },
  { open: true },
)

export interface OffsetQuery {
  readonly topic: string
  readonly partition: number
  /** Milliseconds since the Unix epoch, EARLIEST or LATEST. */
  readonly timestamp: number
}

/** The result of an offset lookup. `offset` is -1 if there is no record at or after the timestamp. */
export interface FoundOffset {
  readonly offset: number
  /** The timestamp of the record; -1 for EARLIEST and LATEST. */
  readonly timestamp: number
}

/** The range of offsets to read in a partition. */
export interface ReadingRange {
  readonly start: number
  /** The exclusive end offset, or `Infinity` to keep reading. */
  readonly end: number
}

export interface OffsetOptions {
  readonly pool: ConnectionPool
  /** Whether LATEST means the last stable offset. */
  readonly committedOnly: boolean
  /** Whether LATEST means the leader's log end offset, which may be above the high watermark. */
  readonly isLogEnd?: boolean
  readonly signal: AbortSignal
  /** How long retriable errors are retried. Default: the client's retry timeout. */
  readonly timeoutMs?: number
}

/**
 * Finds offsets by timestamp, with one request to each leader; returns them in the order of the queries. Retries
 * within the client's retry timeout. Rejects with `KafkaError` if a partition does not exist.
 */
export async function listOffsets(
  cluster: Cluster,
  queries: readonly OffsetQuery[],
  options: OffsetOptions,
): Promise<readonly FoundOffset[]> {
  const found = new Map<OffsetQuery, FoundOffset>()
  const last = new Map<string, number>()
  for (const { topic, partition } of queries) last.set(topic, Math.max(partition, last.get(topic) ?? 0))
  const topics = [...last.keys()]
  await withRetries(`offsets of topic ${topics.join(', ')}`, retryPolicy(cluster, options), async () => {
    for (const [topic, partition] of last) await cluster.topicWith(partition, topic, options.signal)
    const open = queries.filter((query) => !found.has(query))
    const failures = await Promise.all(
      groupByLeader(cluster, open).map(({ leader, requested }) =>
        sendListOffsets(cluster, leader, { requested, options, found }).catch((error: Error) => error),
      ),
    )
    const failure =
      failures.find((error) => error !== null && !isRetriable(error)) ?? failures.find((error) => error !== null)
    if (failure === undefined || failure === null) return
    if (isRetriable(failure)) await cluster.refresh(topics).catch(() => undefined)
    throw failure
  })
  return queries.map((query) => found.get(query) as FoundOffset)
}

/**
 * Finds the start offsets, in the order of `starts`. A timestamp after the last record gives the end of the partition.
 */
export async function startOffsets(
  cluster: Cluster,
  starts: readonly { readonly topic: string; readonly partition: number; readonly from: StartPosition }[],
  options: OffsetOptions,
): Promise<readonly number[]> {
  const queries = starts.map(({ topic, partition, from }) => ({ topic, partition, timestamp: toQueryTimestamp(from) }))
  const requested = queries.filter((query): query is OffsetQuery => query.timestamp !== null)
  const found = new Map<OffsetQuery, number>()
  const lookUp = async (open: readonly OffsetQuery[], timestamp?: number): Promise<void> => {
    if (open.length === 0) return
    const located = timestamp === undefined ? open : open.map((query) => ({ ...query, timestamp }))
    const offsets = await listOffsets(cluster, located, options)
    open.forEach((query, at) => {
      const offset = offsets[at]?.offset ?? -1
      if (offset >= 0) found.set(query, offset)
    })
  }
  await lookUp(requested)
  const late = requested.filter((query) => !found.has(query))
  await lookUp(late, LATEST)
  // Repeat the search by timestamp. A matching record may have been written just before the end offset was looked up,
  // and starting at that offset would skip it.
  await lookUp(late)
  return starts.map(
    ({ from }, at) => found.get(queries[at] as OffsetQuery) ?? (from as { offset?: number }).offset ?? -1,
  )
}

/**
 * Finds the range to read in each partition, in the order of `starts`. With `untilEnd`, a range stops at the
 * partition's current end.
 */
export async function readingRanges(
  cluster: Cluster,
  starts: readonly { readonly topic: string; readonly partition: number; readonly from: StartPosition }[],
  { untilEnd, ...options }: OffsetOptions & { readonly untilEnd: boolean },
): Promise<readonly ReadingRange[]> {
  const queries = starts.map(({ topic, partition }) => ({ topic, partition, timestamp: LATEST }))
  const ends = untilEnd ? await listOffsets(cluster, queries, options) : []
  const offsets = await startOffsets(cluster, starts, options)
  return offsets.map((start, at) => ({ start, end: ends[at]?.offset ?? Number.POSITIVE_INFINITY }))
}

/** The timestamp for a ListOffsets request; null if the offset is known. */
function toQueryTimestamp(from: StartPosition): number | null {
  if (from === 'earliest') return EARLIEST
  if (from === 'latest') return LATEST
  return 'offset' in from ? null : from.timestamp
}

/**
 * Like `listOffsets`, but returns null for partitions that do not exist or have no leader, and does not wait for them.
 */
export async function listAvailableOffsets(
  cluster: Cluster,
  queries: readonly OffsetQuery[],
  options: OffsetOptions,
): Promise<readonly (FoundOffset | null)[]> {
  const topics = [...new Set(queries.map(({ topic }) => topic))]
  if (topics.length === 0) return []
  await withRetries(`topics ${topics.join(', ')}`, retryPolicy(cluster, options), () => cluster.refresh(topics))
  const led = queries.filter(({ topic, partition }) => cluster.leader(topic, partition) >= 0)
  const found = await listOffsets(cluster, led, options)
  const responses = new Map(led.map((query, at) => [query, found[at] ?? null]))
  return queries.map((query) => responses.get(query) ?? null)
}

function retryPolicy(cluster: Cluster, { signal, timeoutMs }: OffsetOptions): RetryPolicy {
  const retryPolicy = cluster.retryPolicy(signal)
  return timeoutMs === undefined ? retryPolicy : { ...retryPolicy, timeoutMs }
}

interface OffsetRequest {
  readonly leader: number
  readonly requested: OffsetQuery[]
}

/**
 * Groups the queries into requests by leader. Two queries for the same partition go into separate requests, because
 * brokers reject duplicate partitions.
 */
function groupByLeader(cluster: Cluster, queries: readonly OffsetQuery[]): readonly OffsetRequest[] {
  const requests: OffsetRequest[] = []
  const named = new Set<string>()
  for (const query of queries) {
    const leader = leaderOf(cluster, query)
    const name = `${query.topic}/${query.partition}`
    const request = named.has(name) ? undefined : requests.find((known) => known.leader === leader)
    if (request !== undefined) request.requested.push(query)
    else requests.push({ leader, requested: [query] })
    named.add(name)
  }
  return requests
}

function leaderOf(cluster: Cluster, { topic, partition }: OffsetQuery): number {
  const count = cluster.cachedTopic(topic)?.partitions.length ?? 0
  if (partition >= 0 && partition < count) return cluster.leader(topic, partition)
  const what = `partition ${partition} of topic ${topic}`
  const error = new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, what, `it has partitions 0 to ${count - 1}`)
  throw Object.assign(error, { retriable: false })
}

interface PendingQuery {
  readonly requested: readonly OffsetQuery[]
  readonly options: OffsetOptions
  readonly found: Map<OffsetQuery, FoundOffset>
}

/** Sends one ListOffsets request. Resolves with the error of the first failed partition, or null. */
async function sendListOffsets(
  cluster: Cluster,
  leader: number,
  { requested, options, found }: PendingQuery,
): Promise<KafkaError | null> {
  const [first] = requested
  if (leader < 0)
    return new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, `topic ${first?.topic} partition ${first?.partition}`)
  const topics = [...Map.groupBy(requested, ({ topic }) => topic)].map(([name, queries]) => ({
    name,
    partitions: queries.map(({ partition, timestamp }) => ({
      partitionIndex: partition,
      currentLeaderEpoch: -1,
      timestamp,
    })),
  }))
  const send = (connection: Connection): Promise<ListOffsetsResponse> => {
    const version = connection.version(ListOffsetsApi)
    if (requested.some(({ timestamp }) => version < (KNOWN_SINCE.get(timestamp) ?? 0)))
      throw new KafkaError(ErrorCode.UNSUPPORTED_VERSION, 'offsets', 'the broker does not support this offset spec')
    return connection.send(ListOffsetsApi, {
      replicaId: options.isLogEnd === true ? DEBUGGING_REPLICA : -1,
      isolationLevel: options.committedOnly ? 1 : 0,
      topics,
      timeoutMs: cluster.options.requestTimeoutMs,
    })
  }
  const response = await sendToLeader(cluster, { pool: options.pool, leader, partitions: requested }, send)
  const responses = indexResults(response.topics)
  let failure: KafkaError | null = null
  for (const query of requested) {
    const what = `topic ${query.topic} partition ${query.partition}`
    const partition = responses.get(partitionKey(query))
    if (partition?.errorCode === ErrorCode.NONE)
      found.set(query, { offset: partition.offset, timestamp: partition.timestamp })
    else failure ??= responseError(partition, what)
  }
  return failure
}

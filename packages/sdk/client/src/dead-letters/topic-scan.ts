import { ErrorCode, MillraceError } from '@millrace/base'
import type { Admin } from '../admin/admin.ts'
import type { CallOptions } from '../admin/calls.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { TopicMetadata } from '../cluster/metadata-cache.ts'
import type { Consumer } from '../consumer/consumer.ts'
import type { ConsumerOptions } from '../consumer/options.ts'
import { AbortError, BatchError, ClosedError, KafkaError } from '../errors.ts'
import type { ProducerOptions } from '../producer/options.ts'
import type { Producer } from '../producer/producer.ts'
import type { ConsumedRecord } from '../records/record.ts'
import { withRetries } from '../retry.ts'
import { AuthorizationError, needing, rethrowNeeding } from '../security/authorization-error.ts'

/** The parts of a client that dead letters need. */
export interface ClientDeps {
  readonly admin: Admin
  consumer(options: ConsumerOptions): Consumer
  producer(options: ProducerOptions): Producer
}

/** One call of `client.deadLetters`. */
export interface Call {
  readonly client: ClientDeps
  readonly cluster: Cluster
  readonly options: Pick<CallOptions, 'signal'>
}

/** The offsets of a partition from `start` up to, but not including, `end`. */
export interface Range {
  readonly partition: number
  readonly start: number
  readonly end: number
}

/** Returns each partition's range of committed records. Waits for open transactions below `stableTo` to end. */
export async function committedRanges(
  call: Call,
  topic: TopicMetadata,
  stableTo: number | 'latest' = 0,
): Promise<Range[]> {
  const { client, cluster, options } = call
  const partitions = topic.partitions.map(({ partition }) => ({ topic: topic.name, partition }))
  const offsets = (at: 'earliest' | 'latest' | 'last-stable', minOffsets: readonly number[] = []): Promise<number[]> =>
    withRetries(`offsets of topic ${topic.name}`, cluster.retryPolicy(options.signal), async () =>
      (await client.admin.partitionOffsets(partitions, at, options)).map((offset, partition) => {
        const what = `topic ${topic.name} partition ${partition}`
        if (offset === null) throw new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, what)
        if (offset >= (minOffsets[partition] ?? 0)) return offset
        throw new MillraceError('TIMED_OUT', `${what} has an open transaction`, { retriable: true })
      }),
    ).catch(rethrowNeeding('read'))
  const ends = await offsets('last-stable', stableTo === 'latest' ? await offsets('latest') : [stableTo])
  const starts = await offsets('earliest')
  return ends.map((end, partition) => ({ partition, start: Math.min(end, starts[partition] ?? 0), end }))
}

/**
 * Reads the ranges with `read_committed`, in single-partition batches. Rejects if it cannot read them completely, or if
 * the topic ID has changed.
 */
export async function* scan(
  { client, options }: Call,
  { name: topic, topicId }: TopicMetadata,
  ranges: readonly Range[],
): AsyncGenerator<readonly ConsumedRecord[], void, undefined> {
  const assign = ranges
    .filter(({ start, end }) => start < end)
    .map(({ partition, start, end }) => ({ topic, partition, from: { offset: start }, to: end }))
  if (assign.length === 0) return
  const consumer = client.consumer({ assign, until: 'end', maxWaitMs: 50, ...options })
  let isIdentified = false
  try {
    for await (const batch of consumer.batches()) {
      // Check the topic ID, because the consumer cannot detect that the topic was recreated just before it started.
      isIdentified ||= (await client.admin.describeTopic(topic, options)).topicId === topicId
      if (!isIdentified)
        throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, `topic ${topic}`, 'it was deleted and recreated')
      yield batch
    }
  } catch (error) {
    if (!(error instanceof KafkaError) || error.code !== ErrorCode.OFFSET_OUT_OF_RANGE) throw needing('read', error)
    throw new MillraceError('REQUEST_REFUSED', `Records were deleted before they could be read: ${error.message}`, {
      cause: error,
      fix: `Run again for the remaining records. If they expire too soon, raise the retention of topic ${topic}.`,
    })
  } finally {
    consumer.close()
  }
  // A closed consumer ends its iteration without an error, so check that the scan is complete.
  if (options.signal?.aborted === true) throw new AbortError(`reading topic ${topic}`, options.signal)
  const reached = new Map(consumer.position.map(({ partition, offset }) => [partition, offset]))
  if (assign.some(({ partition, to }) => (reached.get(partition) ?? -1) < to))
    throw new ClosedError(`reading topic ${topic} stopped before its end`)
}

/** Resolves with null if the broker returns one of these errors. */
export async function ignoreErrors<T>(codes: readonly ErrorCode[], request: Promise<T>): Promise<T | null> {
  try {
    return await request
  } catch (thrown) {
    const error = thrown instanceof BatchError ? thrown.cause : thrown
    if (error instanceof KafkaError && codes.includes(error.code)) return null
    throw error
  }
}

/** Fetches a topic's configuration. If access is denied, warns that a check is skipped and resolves with null. */
export async function fetchTopicConfig(
  { client, cluster, options }: Call,
  topic: string,
  check: string,
): Promise<Map<string, string | null> | null> {
  // A broker may not know a new topic yet.
  const reading = ignoreErrors([ErrorCode.UNKNOWN_TOPIC_OR_PARTITION], client.admin.topicConfigs(topic, options))
  const entries = await reading.catch((error: unknown) => {
    if (!(error instanceof AuthorizationError)) throw error
    cluster.world.warn('MILLRACE_NOT_AUTHORIZED', error.with({ what: `sending back cannot ${check}` }).message)
    return null
  })
  return entries === null ? null : new Map(entries.map(({ name, value }) => [name, value]))
}

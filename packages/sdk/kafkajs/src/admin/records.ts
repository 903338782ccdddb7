// Admin calls for a topic's offsets. The end offset is the last stable offset, because KafkaJS's admin client uses
// `read_committed`.
import type { Admin as NativeAdmin } from '@millrace/client'
import { KafkaJSBrokerNotFound, KafkaJSDeleteTopicRecordsError, KafkaJSNonRetriableError } from '../errors.ts'
import type { Logger } from '../logger.ts'
import { rejectedItems } from './calls.ts'
import type { Request, Result, SeekEntry } from './types.ts'
import { checkName, ensure, isString, parseOffset } from './validation.ts'

/** The special offset or timestamp that means the start of a partition. */
export const EARLIEST = -2
/** The special offset or timestamp that means the end of a partition. */
export const LATEST = -1

export async function fetchTopicOffsets(admin: NativeAdmin, topic: string): Promise<Result<'fetchTopicOffsets'>> {
  checkName('topic', topic)
  // Fetch the start offsets before the end offsets. Both can advance between the calls, and this order ensures that
  // `low` never exceeds `high`.
  const starts = await admin.topicOffsets(topic, 'earliest')
  const ends = await admin.topicOffsets(topic, 'last-stable')
  return ends.map((end, partition) => ({
    partition,
    offset: String(end),
    high: String(end),
    low: String(starts[partition] ?? 0),
  }))
}

export async function fetchTopicOffsetsByTimestamp(
  admin: NativeAdmin,
  topic: string,
  time?: number,
): Promise<SeekEntry[]> {
  checkName('topic', topic)
  const timestamp = Math.trunc(time ?? LATEST)
  // Fetch the end offsets first, so that a record written between the two calls is not skipped.
  const ends = await admin.topicOffsets(topic, 'last-stable')
  const found =
    timestamp === LATEST ? ends : await admin.topicOffsets(topic, timestamp === EARLIEST ? 'earliest' : { timestamp })
  return ends.map((end, partition) => ({ partition, offset: String(Math.min(end ?? 0, found[partition] ?? Infinity)) }))
}

export async function deleteTopicRecords(
  admin: NativeAdmin,
  { topic, partitions }: Request<'deleteTopicRecords'>,
  logger: Logger,
): Promise<void> {
  ensure(topic && isString(topic), `Invalid topic "${topic}"`)
  ensure(Array.isArray(partitions) && partitions.length > 0, 'Invalid partitions')
  const deletions = partitions.map(({ partition, offset }) => ({
    topic,
    partition,
    offset,
    before: parseOffset(offset, EARLIEST),
  }))
  const starts = await admin.topicOffsets(topic, 'earliest')
  const unknown = partitions.filter(({ partition }) => starts[partition] === undefined)
  if (unknown.length > 0) {
    const error = new KafkaJSBrokerNotFound('The partition has no known leader', { retriable: false })
    throw new KafkaJSDeleteTopicRecordsError({
      topic,
      partitions: unknown.map(({ partition, offset }) => ({ partition, offset, error })),
    })
  }
  for (const { before, ...entry } of deletions)
    if (before !== LATEST && before < (starts[entry.partition] ?? 0)) logger.warn(ALREADY_DELETED, entry)
  const rejected = await rejectedItems(deletions, admin.deleteRecordsOf(deletions))
  if (rejected.length === 0) return
  const failures = rejected.map(({ item: { partition, offset }, error }) => ({ partition, offset, error }))
  const cause = new KafkaJSDeleteTopicRecordsError({ topic, partitions: failures })
  throw new KafkaJSNonRetriableError(cause, { cause })
}

const ALREADY_DELETED = 'Nothing is deleted, because the partition already starts after this offset'

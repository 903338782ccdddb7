// Decides what a due record becomes: a record of its target, or a dead letter.
import { gzipSync } from 'node:zlib'
import { undeliverableTopic } from '@millrace/base'
import { partitionOfKey, type ProducerRecord } from '@millrace/client'
import { type BatchRecord, readScheduled, type ScheduledRecord } from '@millrace/records'
import { contentBytes } from './payloads.ts'

/** Which records a target accepts. */
export interface TargetLimits {
  readonly partitions: number
  readonly isCompacted: boolean
  readonly maxMessageBytes: number
  readonly timestampBeforeMaxMs: number
  readonly timestampAfterMaxMs: number
}

export interface RoutingContext {
  readonly target: string
  /** Null if the target does not exist. */
  readonly limits: TargetLimits | null
  readonly nowMs: number
  /** For records without a key or a partition. */
  readonly anyPartition: number
}

export interface Routed {
  readonly record: ProducerRecord
  readonly isDeadLetter: boolean
  /** Whether it may fit into its topic only with compression. */
  readonly isLarge: boolean
  /** Whether the application has chosen its timestamp. */
  readonly hasOwnTimestamp: boolean
}

/** The header of a batch, and the least that a record adds to its content. */
const OVERHEAD_BYTES = 68
/** What the lengths of a header's name and value can add. */
const HEADER_OVERHEAD_BYTES = 10
/** Kafka Connect's dead letter queue headers, which `millrace dead-letters` reads. */
const ERROR_PREFIX = '__connect.errors.'
const MAX_MESSAGE = 2_000

/**
 * A rejection by the broker aborts the transaction, and `read_uncommitted` consumers then see its other records twice. So what the settings of the target
 * predict is not sent at all. `rejection` is the message of a broker that has rejected the record anyway.
 */
export function route(waiting: BatchRecord, context: RoutingContext, rejection: string | null = null): Routed {
  const { target, limits, nowMs } = context
  const scheduled = readScheduled(waiting)
  if (typeof scheduled === 'string') return deadLetter({ ...waiting, key: null }, waiting, context, scheduled)
  if (limits === null) return deadLetter(scheduled, waiting, context, `topic ${target} does not exist`)
  const problem = rejection ?? expectedRejection(scheduled, limits, nowMs)
  if (problem !== null) return deadLetter(scheduled, waiting, context, problem)
  const { key, value, headers, timestamp, partitioner } = scheduled
  const partition =
    scheduled.partition ?? (key === null ? context.anyPartition : partitionOfKey(key, limits.partitions, partitioner))
  return {
    record: {
      topic: target,
      key,
      value,
      headers,
      timestamp: timestamp ?? nowMs,
      partition,
    },
    isDeadLetter: false,
    isLarge: isLarge(scheduled, limits),
    hasOwnTimestamp: timestamp !== null,
  }
}

function isLarge(record: ScheduledRecord, { maxMessageBytes }: TargetLimits): boolean {
  return contentBytes(record) + HEADER_OVERHEAD_BYTES * record.headers.length + 2 * OVERHEAD_BYTES > maxMessageBytes
}

function expectedRejection(record: ScheduledRecord, limits: TargetLimits, nowMs: number): string | null {
  const { key, value, headers, partition, timestamp } = record
  if (key === null && limits.isCompacted) return 'the topic is compacted, and the record has no key'
  if (partition !== null && partition >= limits.partitions) return `the topic has no partition ${partition}`
  const ageMs = nowMs - (timestamp ?? nowMs)
  if (ageMs > limits.timestampBeforeMaxMs) return 'its timestamp is older than message.timestamp.before.max.ms allows'
  if (-ageMs > limits.timestampAfterMaxMs) return 'its timestamp is later than message.timestamp.after.max.ms allows'
  if (contentBytes(record) + OVERHEAD_BYTES <= limits.maxMessageBytes) return null
  const parts = [key, value, ...headers.map((header) => header.value)].filter((part) => part !== null)
  if (gzipSync(Buffer.concat(parts)).length + OVERHEAD_BYTES <= limits.maxMessageBytes) return null
  return `the record is larger than max.message.bytes (${limits.maxMessageBytes})`
}

// oxlint-disable-next-line max-params -- each call names the content, its source and the reason.
function deadLetter(
  {
    key,
    value,
    headers,
    partition = null,
  }: Pick<ScheduledRecord, 'key' | 'value' | 'headers'> & { partition?: number | null },
  waiting: BatchRecord,
  { target, nowMs }: RoutingContext,
  problem: string,
): Routed {
  const failure = {
    topic: target,
    ...(partition !== null && { partition }),
    'consumer.group': 'scheduler',
    'schedule.id': Buffer.from(waiting.key ?? []).toString(),
    attempts: 1,
    'exception.class.name': 'UndeliverableError',
    'exception.message': problem.slice(0, MAX_MESSAGE),
  }
  const added = Object.entries(failure).map(([name, text]) => ({ key: ERROR_PREFIX + name, value: String(text) }))
  const own = headers.filter((header) => !header.key.startsWith(ERROR_PREFIX))
  const record = { topic: undeliverableTopic(target), key, value, headers: [...own, ...added], timestamp: nowMs }
  return { record, isDeadLetter: true, isLarge: false, hasOwnTimestamp: false }
}

// Decides what a due record becomes: a record of its target, or a dead letter.
import { undeliverableTopic } from '@millrace/base'
import { partitionOfKey, type ProducerRecord } from '@millrace/client'
import {
  type BatchRecord,
  compress,
  type DeliveryLimits,
  deliveryProblem,
  readScheduled,
  type ScheduledRecord,
} from '@millrace/records'
import { contentBytes } from './payloads.ts'

/** Which records a target accepts. */
export interface TargetLimits extends DeliveryLimits {
  readonly maxMessageBytes: number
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
  /** The compression with which it fits into its topic. */
  readonly codec: 'none' | 'gzip' | 'zstd'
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
  const problem = rejection ?? deliveryProblem(scheduled, limits, nowMs)
  if (problem !== null) return deadLetter(scheduled, waiting, context, problem)
  const { maxMessageBytes } = limits
  const codec = fittingCodec(scheduled, maxMessageBytes)
  if (codec === null)
    return deadLetter(scheduled, waiting, context, `the record is larger than max.message.bytes (${maxMessageBytes})`)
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
    codec,
    hasOwnTimestamp: timestamp !== null,
  }
}

/** Every client can read gzip, but its small window misses repetitions that the producer's codec may have found. */
function fittingCodec(record: ScheduledRecord, maxBytes: number): Routed['codec'] | null {
  const { key, value, headers } = record
  const leastBytes = contentBytes(record) + OVERHEAD_BYTES
  if (leastBytes + HEADER_OVERHEAD_BYTES * headers.length + OVERHEAD_BYTES <= maxBytes) return 'none'
  const content = Buffer.concat([key, value, ...headers.map((header) => header.value)].filter((part) => part !== null))
  const codec = (['gzip', 'zstd'] as const).find((name) => compress(name, content).length + OVERHEAD_BYTES <= maxBytes)
  // Compression makes random bytes larger.
  return codec ?? (leastBytes <= maxBytes ? 'none' : null)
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
  return { record, isDeadLetter: true, codec: 'none', hasOwnTimestamp: false }
}

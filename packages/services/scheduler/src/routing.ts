// Decides whether a due record goes to its target topic or becomes a dead letter.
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

/** The limits on the records that a target topic accepts. */
export interface TargetLimits extends DeliveryLimits {
  readonly maxMessageBytes: number
}

export interface RoutingContext {
  readonly target: string
  /** The target topic's limits, or null if it does not exist. */
  readonly limits: TargetLimits | null
  readonly nowMs: number
  /** The partition for records that specify neither a key nor a partition. */
  readonly anyPartition: number
}

export interface Routed {
  readonly record: ProducerRecord
  readonly isDeadLetter: boolean
  /** The compression needed for the record to fit its topic's size limit. */
  readonly codec: 'none' | 'gzip' | 'zstd'
  /** Whether the application set the record's timestamp. */
  readonly hasOwnTimestamp: boolean
}

/** The size of a batch header plus the minimum overhead of one record. */
const OVERHEAD_BYTES = 68
/** The maximum size of a header's two length fields. */
const HEADER_OVERHEAD_BYTES = 10
/** Kafka Connect's dead letter queue headers, which `millrace dead-letters` reads. */
const ERROR_PREFIX = '__connect.errors.'
const MAX_MESSAGE = 2_000

/**
 * Routes a due record to its target topic, or to the dead letter topic if the target's settings would reject the
 * record. If a broker has already rejected the record, `rejection` is the error message.
 *
 * Checking the settings in advance avoids aborting a transaction. After an abort, the transaction's other records are
 * sent again, and `read_uncommitted` consumers of Apache Kafka see them twice.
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

/**
 * Picks a codec that makes the record fit into `maxBytes`, or returns null. gzip is tried first, because every client
 * can read it. zstd is the fallback, because gzip's small window may compress worse than the codec that the producer
 * used.
 */
function fittingCodec(record: ScheduledRecord, maxBytes: number): Routed['codec'] | null {
  const { key, value, headers } = record
  const leastBytes = contentBytes(record) + OVERHEAD_BYTES
  if (leastBytes + HEADER_OVERHEAD_BYTES * headers.length + OVERHEAD_BYTES <= maxBytes) return 'none'
  const content = Buffer.concat([key, value, ...headers.map((header) => header.value)].filter((part) => part !== null))
  const codec = (['gzip', 'zstd'] as const).find((name) => compress(name, content).length + OVERHEAD_BYTES <= maxBytes)
  // Incompressible data grows when compressed, so it may fit only uncompressed.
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

// Builds the records that schedule or cancel a delayed delivery. They are written to a schedule topic, where a delayed
// record waits until it is due in its target topic.
import { argument, ErrorCode, parseDurationLiteral, scheduleTargetProblem, scheduleTopic } from '@millrace/base'
import { DELIVERY_HEADER_PREFIX, DELIVERY_HEADERS, MAX_SCHEDULE_ID_BYTES, scheduleProblem } from '@millrace/records'
import type { Cluster } from '../cluster/cluster.ts'
import type { TopicMetadata } from '../cluster/metadata-cache.ts'
import { KafkaError } from '../errors.ts'
import { check, nonEmpty, topicName } from '../options.ts'
import { ownRecord } from '../records/encoder.ts'
import { type Cancellation, type Data, headerEntries, type ProducerRecord } from '../records/record.ts'
import { needing } from '../security/authorization-error.ts'
import type { PartitionChooser } from './partitioner.ts'

type Encoded = ProducerRecord | Promise<ProducerRecord | Error>
type AnyRecord = ProducerRecord<unknown, unknown>

/**
 * Marks a record as a cancellation. The key is a symbol so that applications cannot set it. The mark is preserved when
 * tracing copies the record.
 */
const CANCELS = Symbol('cancels')
const EMPTY = new Uint8Array()
const CANCELLATION = argument.objectOf<Cancellation>(
  "an object such as { topic: 'emails', scheduleId: 'reminder-7' }",
  {
    topic: topicName,
    scheduleId: nonEmpty,
  },
)

/** Wraps a cancellation in a record, so that it can take the normal send path. */
export function cancellationRecord(cancellation: Cancellation): ProducerRecord<never, never> {
  check('producer.cancel', CANCELLATION, cancellation)
  const record = { topic: cancellation.topic, scheduleId: cancellation.scheduleId, value: null, [CANCELS]: true }
  return record
}

export function isScheduled({ deliverAt, deliverAfter, scheduleId }: AnyRecord): boolean {
  return deliverAt !== undefined || deliverAfter !== undefined || scheduleId !== undefined
}

/** Converts a duration to milliseconds, rounding up so that no delivery is early. Returns NaN if it is invalid. */
export function delayMs(duration: unknown): number {
  const ms = typeof duration === 'string' ? parseDurationLiteral(duration) : duration
  return typeof ms === 'number' && ms >= 0 && Number.isFinite(ms) ? Math.ceil(ms) : Number.NaN
}

/** A record's schedule, which is fixed when `send` is called. */
interface Schedule {
  readonly id: string
  readonly timestamp: number
  /** The header with the due time; null for a cancellation. */
  readonly due: readonly [name: string, value: number] | null
}

export interface SchedulingDeps {
  readonly cluster: Cluster
  readonly chooser: Pick<PartitionChooser<unknown, unknown>, 'choose' | 'hashName'>
  /** Aborted when the producer is closed. */
  readonly signal: AbortSignal
  readonly deliveryTimeoutMs: number
}

export class Scheduling {
  private readonly deps: SchedulingDeps

  constructor(deps: SchedulingDeps) {
    this.deps = deps
  }

  /**
   * Returns a stand-in for a scheduled record that `wrap` is still building. The stand-in is queued for the schedule
   * topic, so that later records cannot overtake the real record.
   */
  static placeholder({ topic, value }: AnyRecord): ProducerRecord {
    return { topic: scheduleTopic(topic), partition: 0, value: value as Data | null }
  }

  /**
   * Builds the record for the schedule topic. A synchronous failure throws `TypeError` or `KafkaError`. If the method
   * returns a promise, that promise never rejects, but resolves with any error.
   */
  wrap(record: AnyRecord, encoded: Encoded): Encoded {
    const { cluster, chooser, signal, deliveryTimeoutMs: timeoutMs } = this.deps
    const { topic, partition = 0 } = record
    const schedule = this.scheduleOf(record)
    const known = cluster.isStale(topic) ? null : cluster.cachedTopic(topic)
    const isLoading = encoded instanceof Promise
    if (!isLoading && known !== null && partition < known.partitions.length) return this.build(encoded, schedule, known)
    const waiting = isLoading ? encoded : ownRecord(encoded, { hasCustomPartitioner: chooser.hashName === null })
    return Promise.all([
      waiting,
      cluster.topicWith(partition, topic, { signal, timeoutMs, setting: 'deliveryTimeoutMs' }),
    ])
      .then(([own, target]) => (own instanceof Error ? own : this.build(own, schedule, target)))
      .catch((error: Error) => needing('write', error))
  }

  private scheduleOf(record: AnyRecord): Schedule {
    const { world } = this.deps.cluster
    const { topic, scheduleId: id = world.uuid() } = record
    const problem = scheduleTargetProblem(topic)
    if (problem !== null) throw refusal(topic, problem)
    if (typeof id !== 'string' || id === '' || Buffer.byteLength(id) > MAX_SCHEDULE_ID_BYTES)
      throw new TypeError(`topic ${topic}: scheduleId must be a string of 1 to ${MAX_SCHEDULE_ID_BYTES} bytes`)
    return { id, timestamp: Math.ceil(world.wallMs()), due: CANCELS in record ? null : dueHeader(record) }
  }

  private build(record: ProducerRecord, { id, timestamp, due }: Schedule, target: TopicMetadata): ProducerRecord {
    const common = { topic: scheduleTopic(target.name), partition: 0, key: Buffer.from(id), timestamp }
    if (due === null) return { ...common, value: null }
    const own = headerEntries(record.headers ?? [])
    if (own.some(([name]) => name.startsWith(DELIVERY_HEADER_PREFIX)))
      throw refusal(target.name, `header names that begin with ${DELIVERY_HEADER_PREFIX} are reserved`)
    const headers = [...own, due, ...this.routingHeaders(record, target)].map(([key, value]) => ({
      key,
      value: typeof value === 'string' || typeof value === 'number' ? Buffer.from(String(value)) : value,
    }))
    const limits = { nowMs: timestamp, partitions: target.partitions.length }
    const problem = scheduleProblem({ ...common, value: EMPTY, headers }, limits)
    if (problem !== null) throw refusal(target.name, problem)
    return { ...common, value: record.value ?? EMPTY, headers }
  }

  /**
   * Returns the headers that tell the scheduler which partition to deliver a record to. With a built-in hash function,
   * the key is not hashed until delivery, because the topic may have more partitions by then. A custom partitioner runs
   * now, because the scheduler cannot call it.
   */
  private routingHeaders(record: ProducerRecord, target: TopicMetadata): (readonly [string, Data | number])[] {
    const { chooser } = this.deps
    const { hashName } = chooser
    const partition = record.partition ?? (hashName === null ? chooser.choose(record, target) : null)
    const { key = null, timestamp } = record
    const headers: (readonly [string, Data | number])[] = key === null ? [] : [[DELIVERY_HEADERS.key, key]]
    if (partition !== null) headers.push([DELIVERY_HEADERS.partition, partition])
    else if (hashName !== null && hashName !== 'murmur2') headers.push([DELIVERY_HEADERS.partitioner, hashName])
    if (timestamp !== undefined) headers.push([DELIVERY_HEADERS.timestamp, timestamp])
    if (record.value === null) headers.push([DELIVERY_HEADERS.tombstone, 'true'])
    return headers
  }
}

/**
 * Builds the header that says when a record is due. `deliverAfter` is stored as a delay from the record's timestamp,
 * not as an absolute time, so that it still works after a test has advanced the cluster's clock.
 */
function dueHeader({ topic, deliverAt, deliverAfter }: AnyRecord): Schedule['due'] {
  const invalid = (problem: string): TypeError => new TypeError(`topic ${topic}: ${problem}`)
  if ((deliverAt === undefined) === (deliverAfter === undefined))
    throw invalid('a scheduled record needs exactly one of deliverAt and deliverAfter')
  const time = deliverAt instanceof Date ? deliverAt.getTime() : deliverAt
  const ms = typeof time === 'string' ? Number.NaN : delayMs(time ?? deliverAfter)
  if (ms < 1e15) return [deliverAt === undefined ? DELIVERY_HEADERS.after : DELIVERY_HEADERS.at, ms]
  throw invalid(
    deliverAt === undefined
      ? `deliverAfter must be milliseconds, or a duration such as '30m', not ${argument.describeValue(deliverAfter)}`
      : `deliverAt must be a valid Date, or milliseconds since the Unix epoch, not ${argument.describeValue(deliverAt)}`,
  )
}

function refusal(topic: string, problem: string): KafkaError {
  return Object.assign(new KafkaError(ErrorCode.INVALID_RECORD, `cannot schedule for topic ${topic}`, problem), {
    fix: 'Correct the record as described in the message.',
  })
}

import type { HandlerFailure } from '../group/handling/dead-letters.ts'
import type { HandlerContext } from '../group/handling/options.ts'
import type { ConsumedRecord, RecordHeader } from '../records/record.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import type { Acknowledgement } from './options.ts'

/** A partition with its topic ID, which share group requests use instead of the topic name. */
export interface SharePartition extends TopicPartition {
  readonly topicId: string
}

export function sharePartitionKey(topicId: string, partition: number): string {
  return `${topicId}/${partition}`
}

export function byKey(partitions: readonly SharePartition[]): Map<string, SharePartition> {
  return new Map(partitions.map((entry) => [sharePartitionKey(entry.topicId, entry.partition), entry]))
}

/** The memory overhead of a job, in addition to its record's content. */
const OVERHEAD_BYTES = 300

/** One delivery of a record to this worker. Times are milliseconds of the client's clock. */
export class Job {
  readonly record: ConsumedRecord
  readonly topic: string
  readonly bytes: number
  /** How often the broker has delivered the record, including this time. */
  readonly deliveryCount: number
  /** The attempt number. It exceeds the delivery count if the worker retries the record without releasing it. */
  attempt: number
  /** When the response with the record arrived. */
  acquiredMs = 0
  /** The earliest time at which the broker's lock can expire. */
  lockedUntilMs = 0
  /** The acknowledgement to send, or null while the job is unfinished. */
  outcome: Acknowledgement['type'] | null = null
  /** Set if writing the job's dead letter has failed. It keeps the handler's error for the next attempt to write it. */
  failure: HandlerFailure | null = null
  /**
   * Whether the job awaits a retry after a failure of its own. Only then does its release use up a delivery, except on
   * brokers that ignore `isUncounted`.
   */
  isAtFault = false
  /**
   * Why the job waits, and whether the failure concerns this process. `retry` numbers the call in progress, and is null
   * between two calls.
   */
  wait: { readonly reason: string; readonly needsRestart?: boolean; retry: number | null } | null = null
  /** Why the lock was lost; null while it is held. */
  loss: Error | null = null
  private losing: AbortController | null = null

  /** Copies the record, because a view would keep the whole batch in memory, including other workers' records. */
  constructor(record: ConsumedRecord, deliveryCount: number) {
    const headers = record.headers.length === 0 ? record.headers : record.headers.map(copyHeader)
    this.record = { ...record, key: copyBytes(record.key), value: copyBytes(record.value), headers }
    this.topic = record.topic
    this.bytes = OVERHEAD_BYTES + (record.key?.length ?? 0) + (record.value?.length ?? 0)
    for (const { key, value } of headers) this.bytes += key.length + (value?.length ?? 0)
    this.deliveryCount = deliveryCount
    this.attempt = deliveryCount
  }

  /**
   * A signal that is aborted when the job's lock is lost. It is created lazily, because creating an `AbortController`
   * takes longer than handling a short job.
   */
  get signal(): AbortSignal {
    this.losing ??= new AbortController()
    if (this.loss !== null) this.losing.abort(this.loss)
    return this.losing.signal
  }

  /** The job's position, formatted for errors and warnings. */
  get name(): string {
    const { topic, partition, offset } = this.record
    return `topic ${topic} partition ${partition} offset ${offset}`
  }

  lose(error: Error): void {
    this.loss = error
    if (this.outcome === null) this.losing?.abort(error)
  }
}

/**
 * The handler context of one attempt. `signal` is an own property, so that `{ ...context }` includes it. All contexts
 * share one getter function, because creating a getter per object is slow in V8.
 */
export class JobContext implements HandlerContext {
  static readonly #SIGNAL: PropertyDescriptor = {
    enumerable: true,
    configurable: true,
    get(this: JobContext): AbortSignal {
      return this.#job.signal
    },
  }
  readonly attempt: number
  declare readonly signal: AbortSignal
  readonly #job: Job

  constructor(job: Job, attempt: number) {
    this.attempt = attempt
    this.#job = job
    Object.defineProperty(this, 'signal', JobContext.#SIGNAL)
  }
}

function copyBytes(bytes: Uint8Array | null): Uint8Array | null {
  return bytes === null ? null : Buffer.from(bytes)
}

function copyHeader({ key, value }: RecordHeader): RecordHeader {
  return { key, value: copyBytes(value) }
}

import { ErrorCode, isRetryTopic, MillraceError, scheduleTopic } from '@millrace/base'
import { type Client, type ConsumedRecord, KafkaError, type TopicMetadata } from '@millrace/client'
import type { ClientClock, WaitingRetries } from '@millrace/client/internal'
import { type BatchRecord, readScheduled } from '@millrace/records'
import { Condition } from './condition.ts'
import { RecentFailures } from './recent-failures.ts'
import { ScheduleIndex } from './schedule-index.ts'

/** Indexing yields to the event loop after this time. */
const SLICE_MS = 2
const FETCHING = { maxPartitionBytes: 256 << 10, prefetchBytes: 1 << 20, maxBatchRecords: 200, maxWaitMs: 5_000 }

/**
 * Builds an index from the committed records of a schedule topic. Nothing else changes the index, so all readers of the
 * topic agree.
 */
export class ScheduleLog {
  readonly target: string
  readonly topic: string
  readonly index = new ScheduleIndex()
  /** Notified when the index or the position changes, and when reading ends. */
  readonly changes: Condition
  private readonly client: Client
  private readonly clock: ClientClock
  private readonly failures: RecentFailures | null
  private readonly ending = new AbortController()
  /** The topic's metadata and last stable offset at the time it was opened. */
  private opened: { readonly metadata: TopicMetadata; readonly endOffset: number } | null = null
  private applied = -1

  constructor({ client, clock }: { readonly client: Client; readonly clock: ClientClock }, target: string) {
    this.client = client
    this.clock = clock
    this.target = target
    this.topic = scheduleTopic(target)
    this.changes = new Condition(clock)
    this.failures = isRetryTopic(target) ? new RecentFailures(target) : null
  }

  /** All records below this offset are in the index. */
  get position(): number {
    return this.applied
  }

  /** Whether the index has all that was committed when the topic was opened. */
  get isLoaded(): boolean {
    return this.opened !== null && this.applied >= this.opened.endOffset
  }

  /** The offset at which the initial load is complete, or 0 until that is known. */
  get loadOffset(): number {
    return this.opened?.endOffset ?? 0
  }

  /** The schedule topic's metadata. Available only once `isLoaded` is true. */
  get metadata(): TopicMetadata {
    return this.opened?.metadata as TopicMetadata
  }

  get hasEnded(): boolean {
    return this.ending.signal.aborted
  }

  /** Summarizes the waiting retries. Returns null if the target is not a retry topic, or its schedule is not loaded. */
  retries(): WaitingRetries | null {
    return this.isLoaded ? (this.failures?.summary(this.index, this.clock.wallMs()) ?? null) : null
  }

  /**
   * Reads until `end` is called. Rejects if the topic is unreadable, truncated or recreated, which invalidates the
   * index. `indexed` is called after each batch of records.
   */
  async follow(indexed?: (records: number) => void): Promise<void> {
    try {
      await this.read(indexed)
    } catch (error) {
      if (!this.hasEnded) throw error
    } finally {
      this.end()
    }
  }

  end(): void {
    this.ending.abort()
    this.changes.notify()
  }

  /** Resolves when the index has all records below an offset. */
  async reach(offset: number, timeoutMs: number): Promise<void> {
    await this.changes.until(() => this.applied >= offset || this.hasEnded, timeoutMs)
    if (this.applied >= offset) return
    const problem = `topic ${this.topic} was read only up to offset ${this.applied} of ${offset} within ${timeoutMs} ms`
    throw new MillraceError('TIMED_OUT', problem, {
      retriable: true,
      fix: 'A producer probably has an open transaction there, which blocks delivery until it ends: millrace transaction list.',
    })
  }

  private async read(indexed?: (records: number) => void): Promise<void> {
    const { client, clock, topic } = this
    const { signal } = this.ending
    const offset = await this.open()
    const consumer = client.consumer({ assign: [{ topic, partition: 0, from: { offset } }], ...FETCHING, signal })
    let sliceMs = clock.now()
    for await (const records of consumer.batches({ includeEmpty: true })) {
      for (const record of records) this.apply(record)
      this.applied = consumer.position[0]?.offset ?? this.applied
      this.changes.notify()
      indexed?.(records.length)
      if (clock.now() - sliceMs < SLICE_MS) continue
      await new Promise<void>((resolve) => clock.afterReading(resolve))
      sliceMs = clock.now()
    }
  }

  /** Opens the topic, and resolves with its first offset. */
  private async open(): Promise<number> {
    const { client, topic } = this
    const { signal } = this.ending
    const metadata = await client.metadata(topic, { refresh: true })
    const offsetOf = async (at: 'earliest' | 'last-stable'): Promise<number> => {
      const [offset = null] = await client.admin.partitionOffsets([{ topic, partition: 0 }], at, { signal })
      if (offset === null) throw new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, `topic ${topic}`)
      return offset
    }
    const [first, endOffset] = await Promise.all([offsetOf('earliest'), offsetOf('last-stable')])
    this.opened = { metadata, endOffset }
    this.applied = first
    this.changes.notify()
    return first
  }

  private apply(record: ConsumedRecord): void {
    const { key, value, offset } = record
    if (key === null) return
    if (value === null) return this.index.set(key, null)
    const dueMs = dueTime(record)
    this.index.set(key, { dueMs, offset })
    this.failures?.add(record, dueMs)
  }
}

/**
 * Returns a record's due time. An invalid record is due at once, so that it becomes a dead letter. Such records can
 * exist on Apache Kafka, which does not validate scheduled records when they are produced.
 */
export function dueTime(record: BatchRecord): number {
  const scheduled = readScheduled(record)
  return typeof scheduled === 'string' ? record.timestamp : scheduled.dueMs
}

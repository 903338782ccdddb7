// Reads a schedule for tools: the command line and the console.
import { scheduleTarget } from '@millrace/base'
import type { Client, RecordHeader, TopicMetadata } from '@millrace/client'
import { PROCESS_CLOCK } from '@millrace/client/internal'
import { readScheduled } from '@millrace/records'
import { Payloads, StaleIndexError, type WaitingRecord } from './payloads.ts'
import type { IndexEntry } from './schedule-index.ts'
import { ScheduleLog } from './schedule-log.ts'

/** The limits of reading a schedule. */
export interface ScheduleReadOptions {
  readonly timeoutMs: number
  /** Reading ends when more records than this are waiting. Each takes about 40 bytes. Default: no limit. */
  readonly maxRecords?: number
  readonly signal?: AbortSignal | undefined
  /** Reports the progress of reading, measured in offsets. */
  readonly onProgress?: (progress: { readonly read: number; readonly total: number }) => void
}

/**
 * The unread tail of a schedule topic. This part may schedule further records, or cancel or replace records that were
 * already read.
 */
export interface UnreadPart {
  readonly offsets: number
  /** Why reading stopped: a limit was reached, or an open transaction hides the later records. */
  readonly reason: 'timeout' | 'max-records' | 'open-transaction'
}

/** Statistics of a schedule. Times are epoch milliseconds, or null if no record is waiting. */
export interface ScheduleSummary {
  readonly topic: string
  readonly waiting: number
  /** The number of waiting records that are overdue (see `isOverdue`). */
  readonly overdue: number
  readonly firstDueMs: number | null
  readonly lastDueMs: number | null
  readonly unread: UnreadPart | null
}

/** A waiting record. Its key, value and headers are those that will be delivered. */
export interface ScheduleEntry {
  /** The topic to which the record will be delivered. */
  readonly topic: string
  readonly scheduleId: string
  readonly dueMs: number
  readonly scheduledMs: number
  /** The target partition, or null if it is chosen at delivery. */
  readonly partition: number | null
  /** The record's timestamp, or null to use the delivery time. */
  readonly timestamp: number | null
  /** Why the record is invalid and will become a dead letter, or null if it is valid. */
  readonly problem: string | null
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: readonly RecordHeader[]
}

/** How long to wait for an open transaction. The scheduler's own transactions end much sooner. */
const TRANSACTION_WAIT_MS = 3_000
const OVERDUE_MS = 5_000

/** Whether a record has been due for longer than a delivery takes. */
export function isOverdue(dueMs: number, nowMs: number): boolean {
  return nowMs - dueMs > OVERDUE_MS
}

/** Returns the target topics of the schedule topics in a topic listing. */
export function scheduledTargets(topics: readonly Pick<TopicMetadata, 'name'>[]): readonly string[] {
  return topics.flatMap(({ name }) => scheduleTarget(name) ?? [])
}

/** A view of the committed records that are scheduled for one topic. It stays up to date until it is closed. */
export class ScheduleReader implements Disposable {
  readonly log: ScheduleLog
  private readonly payloads: Payloads
  private unreadPart: UnreadPart | null = null

  private constructor(client: Client, target: string) {
    const deps = { client, clock: PROCESS_CLOCK }
    this.log = new ScheduleLog(deps, target)
    this.payloads = new Payloads(deps, this.log)
  }

  /**
   * Reads a schedule up to its end or a limit. Rejects on client errors, or if the signal is aborted.
   *
   * `target` must come from `scheduledTargets`, because Millrace creates a missing schedule topic when it is requested
   * by name.
   */
  static async open(client: Client, target: string, options: ScheduleReadOptions): Promise<ScheduleReader> {
    const reader = new ScheduleReader(client, target)
    const end = (): void => reader.log.end()
    options.signal?.addEventListener('abort', end)
    try {
      await reader.load(client, options)
      options.signal?.throwIfAborted()
      return reader
    } catch (error) {
      reader.close()
      throw error
    } finally {
      options.signal?.removeEventListener('abort', end)
    }
  }

  /** The part of the schedule that was not read, or null if all of it was. */
  get unread(): UnreadPart | null {
    return this.unreadPart
  }

  summary(nowMs: number): ScheduleSummary {
    const { index, target: topic } = this.log
    const { size: waiting, nextDueMs } = index
    let [overdue, lastDueMs] = [0, nextDueMs]
    for (const dueMs of index.dueTimes()) {
      if (isOverdue(dueMs, nowMs)) overdue++
      lastDueMs = Math.max(lastDueMs, dueMs)
    }
    const times = waiting === 0 ? { firstDueMs: null, lastDueMs: null } : { firstDueMs: nextDueMs, lastDueMs }
    return { topic, waiting, overdue, ...times, unread: this.unread }
  }

  /** Counts the records that are due in each time bucket. Records outside the buckets are ignored. */
  histogram({ startMs, stepMs, steps }: Readonly<Record<'startMs' | 'stepMs' | 'steps', number>>): number[] {
    const counts = Array.from({ length: steps }, () => 0)
    for (const dueMs of this.log.index.dueTimes()) {
      const at = Math.floor((dueMs - startMs) / stepMs)
      if (at >= 0 && at < steps) counts[at] = (counts[at] as number) + 1
    }
    return counts
  }

  /** The first records, in the order of their delivery. */
  async *entries(limit: number): AsyncGenerator<ScheduleEntry, void> {
    for await (const record of this.records(limit)) yield toEntry(this.log.target, record)
  }

  /** Like `entries`, but yields the raw records of the schedule topic. Omits records scheduled during the iteration. */
  async *records(limit: number): AsyncGenerator<WaitingRecord, void> {
    for (const indexed of this.log.index.due(Infinity, limit)) {
      const record = await this.fetch(indexed)
      if (record !== null) yield record
    }
  }

  /** Returns the due time for a schedule ID, or null if no such record is waiting. */
  dueMs(scheduleId: string): number | null {
    return this.log.index.get(Buffer.from(scheduleId))?.dueMs ?? null
  }

  /** Returns the waiting record with this ID, or null. */
  async entry(scheduleId: string): Promise<ScheduleEntry | null> {
    const record = await this.record(scheduleId)
    return record && toEntry(this.log.target, record)
  }

  /** Like `entry`, but returns the raw record of the schedule topic. */
  async record(scheduleId: string): Promise<WaitingRecord | null> {
    const indexed = this.log.index.get(Buffer.from(scheduleId))
    return indexed && this.fetch(indexed)
  }

  close(): void {
    this.log.end()
    this.payloads.close()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  private async load({ admin }: Client, options: ScheduleReadOptions): Promise<void> {
    const { log } = this
    const { timeoutMs, maxRecords = Infinity, signal, onProgress } = options
    const deadline = PROCESS_CLOCK.now() + timeoutMs
    const leftMs = (): number => Math.max(0, deadline - PROCESS_CLOCK.now())
    const [latest] = await admin.partitionOffsets([{ topic: log.topic, partition: 0 }], 'latest', signal && { signal })
    const following = log.follow()
    const until = (holds: () => boolean, waitMs: number): Promise<unknown> =>
      Promise.race([following, log.changes.until(holds, waitMs)])
    const total = (): number => Math.max(latest ?? 0, log.loadOffset)
    const read = (): number => Math.min(Math.max(0, log.position), total())
    const isFull = (): boolean => log.index.size > maxRecords
    await until(() => {
      onProgress?.({ read: read(), total: total() })
      return log.isLoaded || isFull()
    }, leftMs())
    if (log.isLoaded) await until(() => read() === total(), Math.min(leftMs(), TRANSACTION_WAIT_MS))
    if (log.isLoaded && read() === total()) return
    const reason = log.isLoaded ? 'open-transaction' : isFull() ? 'max-records' : 'timeout'
    this.unreadPart = { offsets: total() - read(), reason }
    if (!log.isLoaded) log.end()
  }

  /**
   * Fetches the record for an index entry. Returns null if compaction has removed the record, which can happen once it
   * is delivered, cancelled or replaced.
   */
  private async fetch(indexed: IndexEntry): Promise<WaitingRecord | null> {
    try {
      return (await this.payloads.read([indexed]))[0] ?? null
    } catch (error) {
      if (error instanceof StaleIndexError) return null
      throw error
    }
  }
}

function toEntry(topic: string, record: WaitingRecord): ScheduleEntry {
  const parsed = readScheduled(record)
  const problem = typeof parsed === 'string' ? parsed : null
  const { dueMs, partition, timestamp, key, value, headers } =
    typeof parsed === 'string'
      ? { ...record, dueMs: record.timestamp, partition: null, timestamp: null, key: null }
      : parsed
  const scheduleId = Buffer.from(record.key).toString()
  return { topic, scheduleId, dueMs, scheduledMs: record.timestamp, partition, timestamp, problem, key, value, headers }
}

import { partitionKey } from '@millrace/base'
import type { SinkClosing, SinkContext, SinkTask } from '../connector.ts'
import type { SinkOffset, SinkRecord, TopicPartition } from '../record.ts'
import { withGracePeriod, LateError } from './grace-period.ts'
import { withRetries } from './retry.ts'
import { serialQueue } from './scheduling.ts'

/** A record for the task and the offset after it. The record is null if it was skipped. */
export interface SinkItem {
  readonly record: SinkRecord | null
  readonly source: TopicPartition
  readonly next: number
}

interface Progress {
  readonly source: TopicPartition
  /** The offset after the last record that the task's `put` has accepted. */
  given: number
  /** The offset after the last item, including skipped ones. */
  next: number
  /** The offset up to which the task has reported records as stored. */
  stored: number
  committed: number
}

export interface DeliveryOptions {
  /** How long a task method may keep running after the task is asked to stop. */
  readonly graceMs: number
  /**
   * Returns null if the task is known to still own its partitions. Otherwise returns a promise that resolves once the
   * task's group membership is confirmed.
   */
  readonly membershipConfirmed: () => Promise<void> | null
}

const DEFAULT_OPTIONS: DeliveryOptions = { graceMs: 5_000, membershipConfirmed: () => null }
/** The result of a step that was not run because another task may own the partitions. */
const UNCONFIRMED = Symbol('doubtful')
/**
 * The time limit for the task's `close`. It is longer than for other methods, because `close` stores the remaining
 * records.
 */
const CLOSE_MS = 30_000

/** Calls the methods of a sink task sequentially, and tracks the offsets up to which records are stored. */
export class SinkDelivery<Config> {
  private readonly task: SinkTask<Config>
  private readonly context: SinkContext<Config>
  private readonly options: DeliveryOptions
  /**
   * Whether a call to the task has exceeded its grace period. From then on, no task method other than `stop` is called.
   */
  private isStuck = false
  /** The number of removals from the consumer group that have not been reported to the task yet. */
  private unreportedLosses = 0
  private readonly after = serialQueue()
  private readonly partitions = new Map<string, Progress>()
  /** Aborted by the next offset commit, which wakes a `put` that is waiting to retry. */
  private nextCommit = new AbortController()

  constructor(task: SinkTask<Config>, context: SinkContext<Config>, options = DEFAULT_OPTIONS) {
    this.task = task
    this.context = context
    this.options = options
  }

  start(): Promise<void> {
    return this.next(() => this.task.start?.(this.context))
  }

  open(source: TopicPartition): Promise<void> {
    return this.next(() => {
      // Reset the partition's progress only when this queued step runs. Steps ahead of it in the queue still report
      // offsets from the partition's previous assignment.
      this.begin(source)
      return this.task.open?.([source])
    })
  }

  /** Resets a partition after a seek. Records that `put` has not accepted yet are dropped. */
  restart(source: TopicPartition): Promise<void> {
    return this.after(() => this.begin(source))
  }

  /**
   * Calls the task's `put`, and retries on retriable errors. An offset commit ends the backoff early, because a task
   * with full buffers may be waiting for that commit. Each attempt omits the records of partitions that the task has
   * lost in the meantime.
   */
  async put(items: readonly SinkItem[]): Promise<void> {
    const { signal } = this.context
    let hasFailed = false
    const failed = (error: Error, backoffMs: number): void => {
      hasFailed = true
      this.forgetTruncatedCommits(items)
      this.context.status(`waiting ${Math.ceil(backoffMs / 1000)} s after an error: ${error.message}`)
    }
    const attempt = async (): Promise<void> => {
      const open = items.filter(({ source }) => this.partitions.get(partitionKey(source))?.source === source)
      const records = open.flatMap(({ record }) => (record === null ? [] : [record]))
      if (records.length > 0) await this.task.put(records)
      for (const item of open) this.taken(item)
    }
    await withRetries(() => this.withOwnership(attempt), { signal, failed, change: () => this.nextCommit.signal })
    if (hasFailed) this.context.status('storing records again')
  }

  /** Flushes the task, and returns the stored offsets that are not committed yet. */
  flush(): Promise<readonly SinkOffset[]> {
    return this.withOwnership(async () => this.stored((await this.task.flush?.()) ?? []))
  }

  /** Closes partitions in the task, and returns the offsets to commit, as `flush` does. */
  close(sources: readonly TopicPartition[], how: SinkClosing): Promise<readonly SinkOffset[]> {
    return this.after(() => this.release(sources, how))
  }

  /**
   * Closes partitions after the task was removed from the group. Another task may already own them, so nothing can be
   * committed.
   */
  lose(sources: readonly TopicPartition[]): Promise<void> {
    this.unreportedLosses++
    return this.after(async () => {
      try {
        if (sources.length > 0) await this.release(sources, { isLate: true })
      } finally {
        this.unreportedLosses--
      }
    })
  }

  /**
   * Rejects if the task has lost its partitions. Tasks call this as `SinkContext.certainty`. A running task method has
   * no other way to find out, because `close` is called only after that method returns.
   */
  async confirmOwnership(): Promise<void> {
    await this.options.membershipConfirmed()
    if (this.unreportedLosses === 0) return
    const error = new Error('The task was removed from the group, and another task may own its partitions.')
    throw Object.assign(error, { retriable: true })
  }

  /**
   * Closes partitions that a rebalance revokes. `isLost` is evaluated only after the earlier calls to the task have
   * finished, because the task can still be removed from the group during those calls.
   */
  revoke(sources: readonly TopicPartition[], isLost: () => boolean): Promise<readonly SinkOffset[]> {
    return this.after(async () => {
      await this.options.membershipConfirmed()
      const isLate = isLost()
      const offsets = await this.release(sources, { isLate })
      return isLate ? [] : offsets
    })
  }

  committed(offsets: readonly SinkOffset[]): void {
    for (const { offset, ...topicPartition } of offsets) {
      const progress = this.partitions.get(partitionKey(topicPartition))
      if (progress !== undefined) progress.committed = offset
    }
    this.task.committed?.(offsets)
    this.nextCommit.abort()
    this.nextCommit = new AbortController()
  }

  /** Stops the task. This runs even if another method is stuck, so that the task can close its connections. */
  stop(): Promise<void> {
    return this.after(() => this.withTimeLimit(() => this.task.stop?.(), this.options.graceMs))
  }

  private begin(source: TopicPartition): void {
    this.partitions.set(partitionKey(source), { source, given: 0, next: 0, stored: 0, committed: 0 })
  }

  private async release(sources: readonly TopicPartition[], how: SinkClosing): Promise<readonly SinkOffset[]> {
    const offsets = this.stored(this.isStuck ? [] : await this.closed(sources, how))
    for (const source of sources)
      if (this.partitions.get(partitionKey(source))?.source === source) this.partitions.delete(partitionKey(source))
    return offsets
  }

  private async closed(sources: readonly TopicPartition[], how: SinkClosing): Promise<readonly SinkOffset[]> {
    const offsets = this.withTimeLimit(
      async () => (await this.task.close?.(sources, how)) ?? (await this.task.flush?.()) ?? [],
      Math.max(CLOSE_MS, this.options.graceMs),
    )
    return offsets.catch((error: unknown) => {
      if (error instanceof LateError) return []
      throw error
    })
  }

  /**
   * A `put` that fails after a truncation may wait for the commit of an offset that was committed before, for the lost
   * records. That offset must be committed again.
   */
  private forgetTruncatedCommits(items: readonly SinkItem[]): void {
    for (const [source, own] of Map.groupBy(items, (item) => item.source)) {
      const progress = this.partitions.get(partitionKey(source))
      if (progress?.source === source && own.some(({ next }, at) => next <= (own[at - 1] ?? progress).next))
        progress.committed = 0
    }
  }

  private taken({ record, source, next }: SinkItem): void {
    const progress = this.partitions.get(partitionKey(source))
    if (progress?.source !== source) return
    // An offset that repeats or goes backwards means that the log was truncated. Reset the partition's progress,
    // because committing an offset beyond the truncation point would make the next task skip records.
    if (next <= progress.next) Object.assign(progress, { given: 0, stored: 0, committed: 0 })
    progress.next = next
    if (record !== null) progress.given = next
    // Without `flush`, a record counts as stored as soon as `put` resolves.
    if (record !== null && this.task.flush === undefined) progress.stored = next
  }

  private stored(reported: readonly SinkOffset[]): readonly SinkOffset[] {
    for (const { offset, ...topicPartition } of reported) {
      const progress = this.partitions.get(partitionKey(topicPartition))
      if (progress !== undefined) progress.stored = offset
    }
    return Array.from(this.partitions.values()).flatMap(({ source, given, next, stored, committed }) => {
      // Skipped records count as stored once all earlier records are stored.
      const offset = stored >= given ? Math.max(next, stored) : stored
      return offset > committed ? [{ topic: source.topic, partition: source.partition, offset }] : []
    })
  }

  /**
   * Runs a step that may write to the target system, after confirming that the task still owns its partitions. Without
   * this check, a task that wakes from a process pause could overwrite the new owner's data with stale values.
   */
  private async withOwnership<T>(step: () => Promise<T>): Promise<T> {
    for (;;) {
      const membershipConfirmed = this.options.membershipConfirmed()
      if (membershipConfirmed !== null) await membershipConfirmed
      const result = await this.next(async () => (this.options.membershipConfirmed() === null ? step() : UNCONFIRMED))
      if (result !== UNCONFIRMED) return result
    }
  }

  private next<T>(step: () => Promise<T> | T): Promise<T> {
    return this.after(() => {
      if (this.isStuck) throw new LateError('the task was abandoned')
      return this.withTimeLimit(step, this.options.graceMs)
    })
  }

  private async withTimeLimit<T>(step: () => Promise<T> | T, graceMs: number): Promise<T> {
    try {
      return await withGracePeriod(step, { signal: this.context.signal, graceMs })
    } catch (error) {
      if (error instanceof LateError) {
        this.isStuck = true
        this.context.log.warn({ afterMs: graceMs }, 'task did not stop in time and was abandoned')
      }
      throw error
    }
  }
}

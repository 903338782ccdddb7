import { partitionKey } from '@millrace/base'
import type { SinkClosing, SinkContext, SinkTask } from '../connector.ts'
import type { SinkOffset, SinkRecord, TopicPartition } from '../record.ts'
import { withGracePeriod, LateError } from './grace-period.ts'
import { withRetries } from './retry.ts'

/** A record for the task, or null where one was skipped, with the offset after it. */
export interface SinkItem {
  readonly record: SinkRecord | null
  readonly source: TopicPartition
  readonly next: number
}

interface Progress {
  readonly source: TopicPartition
  /** The offset after the last record that `put` has taken. */
  given: number
  /** The offset after the last item, including skipped ones. */
  next: number
  /** What the task has reported as stored. */
  stored: number
  committed: number
}

export interface DeliveryOptions {
  /** The grace period of a method after the signal of the context was aborted. */
  readonly graceMs: number
  /** Null while it is certain that the task has its partitions, otherwise a promise that resolves when it is certain again. */
  readonly membershipConfirmed: () => Promise<void> | null
}

const DEFAULT_OPTIONS: DeliveryOptions = { graceMs: 5_000, membershipConfirmed: () => null }
/** The step was not run, because another task may have the partitions. */
const UNCONFIRMED = Symbol('doubtful')
/** `close` may take longer than other methods, because it stores the remaining records. */
const CLOSE_MS = 30_000

/** Calls the methods of a sink task sequentially, and tracks the offsets up to which records are stored. */
export class SinkDelivery<Config> {
  private readonly task: SinkTask<Config>
  private readonly context: SinkContext<Config>
  private readonly options: DeliveryOptions
  /** A method has not returned although the task must stop. Only `stop` is called after that. */
  private isStuck = false
  /** How many removals from the group the task has not been notified of yet. */
  private unreportedLosses = 0
  private last: Promise<unknown> = Promise.resolve()
  private readonly partitions = new Map<string, Progress>()
  /** Aborted by the next commit. */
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
      // This must wait for its turn, because the steps before it report offsets of the partition as it was.
      this.begin(source)
      return this.task.open?.([source])
    })
  }

  /** Ignores the records of a partition that `put` has not taken yet. The task resumes from another offset. */
  restart(source: TopicPartition): Promise<void> {
    return this.after(() => this.begin(source))
  }

  /**
   * Retries the method while it fails with retriable errors: after a backoff, or as soon as offsets are committed, because a task with full memory may wait for
   * that. An attempt omits the records of partitions that the task has lost since the last one.
   */
  async put(items: readonly SinkItem[]): Promise<void> {
    const { signal } = this.context
    let hasFailed = false
    const failed = (error: Error, backoffMs: number): void => {
      hasFailed = true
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

  /** The offsets up to which everything is stored, where they are not committed yet. */
  flush(): Promise<readonly SinkOffset[]> {
    return this.withOwnership(async () => this.stored((await this.task.flush?.()) ?? []))
  }

  /** These partitions are revoked from the task. The result is that of `flush`. */
  close(sources: readonly TopicPartition[], how: SinkClosing): Promise<readonly SinkOffset[]> {
    return this.after(() => this.release(sources, how))
  }

  /** The task was removed from the group. Another one may already own these partitions, so nothing can be committed. */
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

  /** See `SinkContext`. A method that is running delays `close`, and would otherwise keep writing for partitions that are lost. */
  async confirmOwnership(): Promise<void> {
    await this.options.membershipConfirmed()
    if (this.unreportedLosses === 0) return
    const error = new Error('The task was removed from the group, and another task may own its partitions.')
    throw Object.assign(error, { retriable: true })
  }

  /** Like `close`, for a rebalance. The partitions can be lost while earlier calls of the task still run, so `isLost` is asked only after those. */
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

  /** Also called when another method has not returned, so that the task can close its connections. */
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

  private taken({ record, source, next }: SinkItem): void {
    const progress = this.partitions.get(partitionKey(source))
    if (progress?.source !== source) return
    // The partition was truncated. A committed offset beyond the truncation point would make the next task skip records.
    if (next <= progress.next) Object.assign(progress, { given: 0, stored: 0, committed: 0 })
    progress.next = next
    if (record !== null) progress.given = next
    // A task without `flush` stores at once.
    if (record !== null && this.task.flush === undefined) progress.stored = next
  }

  private stored(reported: readonly SinkOffset[]): readonly SinkOffset[] {
    for (const { offset, ...topicPartition } of reported) {
      const progress = this.partitions.get(partitionKey(topicPartition))
      if (progress !== undefined) progress.stored = offset
    }
    return Array.from(this.partitions.values()).flatMap(({ source, given, next, stored, committed }) => {
      // Skipped records are treated as stored when all before them are.
      const offset = stored >= given ? Math.max(next, stored) : stored
      return offset > committed ? [{ topic: source.topic, partition: source.partition, offset }] : []
    })
  }

  /** Runs a step that may write. After a process pause, older values must not replace those that the next task has written. */
  private async withOwnership<T>(step: () => Promise<T>): Promise<T> {
    for (;;) {
      const membershipConfirmed = this.options.membershipConfirmed()
      if (membershipConfirmed !== null) await membershipConfirmed
      const result = await this.next(async () => (this.options.membershipConfirmed() === null ? step() : UNCONFIRMED))
      if (result !== UNCONFIRMED) return result
    }
  }

  private next<T>(step: () => Promise<T> | T): Promise<Awaited<T>> {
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

  private after<T>(step: () => Promise<T> | T): Promise<Awaited<T>> {
    const result = this.last.then(step) as Promise<Awaited<T>>
    this.last = result.catch(() => undefined)
    return result
  }
}

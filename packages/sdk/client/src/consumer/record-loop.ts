import type { RecordDecoder } from '../records/decoder.ts'
import { type FailedRecords, failedRecords } from '../records/failed-records.ts'
import { DecodingError } from '../records/formats.ts'
import type { ConsumedRecord } from '../records/record.ts'
import type { ClientCounts } from '../telemetry/metrics.ts'
import type { FetchLoop } from './fetch-loop.ts'
import type { DispatchMode, Task } from './scheduler.ts'

/** What a loop shares with its consumer. */
export interface RecordLoopDeps<K, V> {
  readonly fetchLoop: FetchLoop
  readonly decoder: RecordDecoder<K, V>
  readonly counts: Pick<ClientCounts, 'recordsHandled'>
  /** Returns whether the iteration is complete. Called when no record is available. */
  readonly isAtEnd: () => boolean
  /** Closes the consumer. If an error has stopped the consumer, rejects with that error. */
  readonly close: () => Promise<void>
  /** Called before `close` when the application leaves the loop, with the records that it has not finished. */
  readonly onExit?: (records: FailedRecords | null) => void
}

type Batch<K, V> = readonly ConsumedRecord<K, V>[]
/** The next value, or null if none is available now. A promise that resolves with null means "try again". */
type Ready<T> = T | null | Promise<T | null>

interface BatchOptions extends Pick<DispatchMode, 'targetRecords' | 'maxRecords'> {
  readonly yieldsSkipped?: boolean
  readonly includeEmpty?: boolean
  /** Called when the loop has handled a batch, before the next one is formed. */
  readonly onHandled?: (task: Task) => void
}

const MAX_BATCH_RECORDS = 10_000
const DONE = { value: undefined, done: true } as const

/** Passes the tasks of a fetch loop to an application that handles them sequentially. */
export class RecordLoop<K, V> {
  /** The task that the application is handling. */
  current: Task | null = null
  private readonly deps: RecordLoopDeps<K, V>
  /** Earlier tasks that were merged with the current one. */
  private readonly joined: Task[] = []
  private pulls = 0
  private pulling: Promise<unknown> = Promise.resolve()
  private isOver = false

  constructor(deps: RecordLoopDeps<K, V>) {
    this.deps = deps
  }

  records(): AsyncIterator<ConsumedRecord<K, V>, undefined> {
    return this.iterate(() => this.nextRecord(), 1)
  }

  /**
   * Iterates over batches. A batch ends before an undecodable record, so the earlier records are handled before the
   * failure is reported.
   *
   * With `yieldsSkipped`, an empty batch is yielded for each record that `onUndecodable` has handled, so that a
   * transaction can commit that record's offset. With `includeEmpty`, an empty batch is also yielded when the position
   * advances without any records, for example past transaction markers.
   */
  batches({ yieldsSkipped = false, includeEmpty = false, onHandled, ...sizes }: BatchOptions = {}): AsyncIterator<
    Batch<K, V>,
    undefined
  > {
    let hasAdvanced = false
    const skipped = (): void => void (hasAdvanced = includeEmpty)
    const { scheduler, settings } = this.deps.fetchLoop
    const { targetRecords, maxRecords } = sizes
    scheduler.mode = {
      records: settings.maxBatchRecords ?? MAX_BATCH_RECORDS,
      order: 'loop',
      targetRecords,
      maxRecords,
      skipped,
    }
    return this.iterate(() => {
      hasAdvanced = false
      if (this.current !== null) onHandled?.(this.current)
      const task = this.nextTask()
      if (task === null) return hasAdvanced ? [] : null
      const records = this.decodeBatch(task)
      if (!(records instanceof DecodingError)) return this.deliver(task, records)
      return this.skip(task, records, yieldsSkipped ? [] : null)
    }, Number.POSITIVE_INFINITY)
  }

  /**
   * Takes another batch within the current iteration of the loop, or returns null if none is buffered. The batch is
   * empty if an undecodable record was skipped.
   *
   * The earlier batches of this iteration are marked as handled. Their tasks end only at the next iteration, so their
   * partitions cannot be handed over before then.
   */
  async joinBatch(): Promise<Batch<K, V> | null> {
    const { fetchLoop, decoder } = this.deps
    if (this.current !== null) {
      fetchLoop.markHandled(this.current)
      this.joined.push(this.current)
    }
    this.current = null
    const task = fetchLoop.take()
    if (task === null) return null
    const records = this.decodeBatch(task)
    if (!(records instanceof DecodingError)) return this.deliver(task, records)
    // An undecodable record must not stop the consumer until the earlier records are committed.
    const isSkipped = await decoder.undecodable(records).then(
      () => true,
      () => false,
    )
    if (isSkipped) return this.deliver(task, [])
    fetchLoop.end(task, 0)
    return null
  }

  /**
   * Decodes a task's records, and truncates the task before the first undecodable one. If the very first record is
   * undecodable, the task keeps only that record.
   */
  private decodeBatch({ cursor, entry }: Task): Batch<K, V> | DecodingError {
    const records = this.deps.decoder.decodePrefix(entry.records)
    cursor.queue.shorten(entry, records instanceof DecodingError ? 1 : records.length)
    return records
  }

  private nextRecord(): Ready<ConsumedRecord<K, V>> {
    const { fetchLoop, decoder, counts } = this.deps
    const { current } = this
    const isAdvanced = current !== null && fetchLoop.advance(current)
    if (isAdvanced) counts.recordsHandled++
    const task = isAdvanced ? current : this.nextTask()
    if (task === null) return null
    const record = decoder.decode(task.entry.records[0] as ConsumedRecord)
    if (!(record instanceof DecodingError)) return this.deliver(task, record)
    this.current = null
    return this.skip<never>(task, record, null)
  }

  private nextTask(): Task | null {
    if (this.joined.length > 0) for (const task of this.joined.splice(0)) this.finish(task)
    if (this.current !== null) this.finish(this.current)
    this.current = null
    return this.deps.fetchLoop.take()
  }

  private deliver<T>(task: Task, value: T): T {
    this.current = task
    task.cursor.owner.delivered = task.entry.next
    return value
  }

  private finish(task: Task): void {
    const { fetchLoop, counts } = this.deps
    if (task.cursor.isLive) counts.recordsHandled += task.entry.count
    fetchLoop.markHandled(task)
    fetchLoop.end(task)
  }

  /**
   * Passes an undecodable record to `onUndecodable`. If that hook is missing or throws, the consumer stops. Otherwise
   * `substitute`, unless it is null, is yielded in place of the record.
   */
  private async skip<T>(task: Task, cause: DecodingError, substitute: T | null): Promise<T | null> {
    const { fetchLoop, decoder } = this.deps
    try {
      await decoder.undecodable(cause)
      if (substitute !== null) return this.deliver(task, substitute)
      this.finish(task)
    } catch (error) {
      fetchLoop.failed(task, error)
    }
    return null
  }

  /** `maxRecords` is how many records of the current task the application gets at once. */
  private iterate<T>(ready: () => Ready<T>, maxRecords: number): AsyncIterator<T, undefined> {
    return {
      next: () => {
        // Fast path: return a buffered record immediately if no earlier call is pending.
        const value = this.pulls === 0 ? ready() : null
        if (value !== null && !(value instanceof Promise)) return Promise.resolve({ value, done: false })
        // Chain the calls, so that they resolve in order even if the caller does not await them.
        this.pulls++
        const result = this.pulling.then(() => this.pull(ready, value)).finally(() => this.pulls--)
        this.pulling = result.catch(() => undefined)
        return result
      },
      // The loop exited in the middle of a record, perhaps with an error: the record is not treated as handled.
      return: async () => {
        const { cursor, entry } = this.current ?? {}
        const open = entry?.records.slice(0, maxRecords).filter(({ offset }) => offset >= (cursor?.queue.handled ?? 0))
        this.deps.onExit?.(cursor?.isLive === true ? failedRecords(open ?? []) : null)
        const closing = this.deps.close().catch(() => undefined)
        for (const task of [...this.joined.splice(0), this.current]) if (task !== null) this.deps.fetchLoop.end(task)
        this.current = null
        this.isOver = true
        await closing
        return DONE
      },
    }
  }

  private async pull<T>(ready: () => Ready<T>, first: Ready<T>): Promise<IteratorResult<T, undefined>> {
    const { fetchLoop, isAtEnd, close } = this.deps
    for (let next = first ?? ready(); ; next = ready()) {
      const value = next instanceof Promise ? await next : next
      if (value !== null) return { value, done: false }
      if (next !== null) continue
      if (fetchLoop.isStopped || isAtEnd()) break
      await fetchLoop.nextChange()
    }
    if (this.isOver) return DONE
    this.isOver = true
    await close()
    return DONE
  }
}

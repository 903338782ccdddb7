import { MillraceError } from '@millrace/base'
import type { FetchLoop } from '../../consumer/fetch-loop.ts'
import type { Task } from '../../consumer/scheduler.ts'
import type { ConsumedRecord } from '../../records/record.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'

/** Consecutive records of one partition, for the handler of `runBatches`. */
export interface PartitionBatch<K = Uint8Array, V = Uint8Array> extends TopicPartition {
  /**
   * The records, at least one. Header values are `Buffer` instances, and so are keys and values unless a format decodes
   * them.
   */
  readonly records: readonly ConsumedRecord<K, V>[]
  /**
   * The offset to commit when all records are handled. If transaction markers follow the last record, this offset lies
   * after the markers.
   */
  readonly nextOffset: number
  /** The end of the partition according to the last fetch, including open transactions. */
  readonly highWatermark: number
  /**
   * The reason why a long-running handler should stop early, or null. If several apply, the order of precedence is
   * `close`, `rebalance`, `seek`, `pause`.
   */
  readonly interruption: 'close' | 'rebalance' | 'seek' | 'pause' | null
  /**
   * Marks the records up to and including this offset as handled, so that they can be committed. Marking the batch's
   * last record also marks any transaction markers that follow it. Each call replaces the previous mark, and calls
   * after the handler has ended do nothing. Throws `MillraceError` for an offset outside the batch.
   */
  readonly markHandled: (offset: number) => void
  /**
   * Call this between records, and then check `interruption`. It returns null if the handler may continue at once. It
   * returns a promise to await if heartbeats and fetches need a turn of the event loop, or if the group session may
   * have expired.
   */
  readonly yieldIfNeeded: () => Promise<void> | null
}

/** The `PartitionBatch` for a task. It ends before the task's first undecodable record. */
export class TaskBatch<K, V> implements PartitionBatch<K, V> {
  readonly topic: string
  readonly partition: number
  readonly records: readonly ConsumedRecord<K, V>[]
  readonly highWatermark: number
  readonly nextOffset: number
  readonly #fetchLoop: FetchLoop
  readonly #task: Task
  readonly #firstOffset: number
  readonly #lastOffset: number
  #hasEnded = false

  constructor(fetchLoop: FetchLoop, task: Task, records: readonly ConsumedRecord<K, V>[]) {
    this.topic = task.cursor.topic
    this.partition = task.cursor.partition
    // Copy the list, so that a handler that sorts or empties it does not change what is redelivered.
    this.records = [...records]
    this.highWatermark = task.cursor.highWatermark
    this.#fetchLoop = fetchLoop
    this.#task = task
    this.#firstOffset = (records[0] as ConsumedRecord<K, V>).offset
    this.#lastOffset = (records.at(-1) as ConsumedRecord<K, V>).offset
    this.nextOffset = records.length === task.entry.count ? task.entry.next : this.#lastOffset + 1
  }

  get interruption(): PartitionBatch['interruption'] {
    const { cursor } = this.#task
    const { owner } = cursor
    if (owner.state !== 'reading') return this.#fetchLoop.isStopped ? 'close' : 'rebalance'
    if (owner.seeking !== null || owner.cursor !== cursor) return 'seek'
    return owner.isPaused ? 'pause' : null
  }

  readonly markHandled = (offset: number): void => {
    const { cursor, entry } = this.#task
    if (!Number.isInteger(offset) || offset < this.#firstOffset || offset > this.#lastOffset)
      throw new MillraceError(
        'CONFIG_INVALID',
        `batch.markHandled: ${offset} is not among the offsets ${this.#firstOffset} to ${this.#lastOffset} of the batch`,
        { fix: 'Pass the offset of the last handled record, or use consumer.seek.' },
      )
    // A seek whose offset is still being looked up may ask for these records again.
    if (!this.#hasEnded && cursor.isLive && cursor.owner.seeking === null) cursor.queue.markHandled(entry, offset)
  }

  readonly yieldIfNeeded = (): Promise<void> | null => {
    const fetchLoop = this.#fetchLoop
    if (fetchLoop.mayContinue()) return null
    return fetchLoop.until(() => this.#task.cursor.owner.state !== 'reading' || fetchLoop.mayContinue())
  }

  markAllHandled(): void {
    this.markHandled(this.#lastOffset)
  }

  end(): void {
    this.#hasEnded = true
  }
}

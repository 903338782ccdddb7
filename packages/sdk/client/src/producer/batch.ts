import type { Codec } from '@millrace/base'
import { compress, readRecords } from '@millrace/records'
import { sendError } from '../errors.ts'
import { type BatchSequence, RecordBuffer, type RecordContent } from '../records/batch-writer.ts'
import type { ProducerRecord, SentRecord } from '../records/record.ts'
import type { ClientWorld } from '../world.ts'
import type { Delivery } from './delivery.ts'

/** Receives the result of a record. `index` is the number that was passed with the record. */
export interface Waiter {
  sent(index: number, record: SentRecord): void
  failed(index: number, error: Error): void
}

/** A record that `send` has accepted. Times are milliseconds of the client's clock. */
export interface PendingRecord {
  readonly record: ProducerRecord
  readonly waiter: Waiter
  readonly index: number
  /** When the record was accepted, in milliseconds since the Unix epoch. */
  readonly date: number
  readonly deadline: number
  /**
   * The flush epoch in which the record was sent. Each `flush` call starts a new epoch, and waits only for the records
   * of earlier ones.
   */
  readonly epoch: number
  /**
   * Tracks which batch holds the record, so that an `AbortSignal` can withdraw it. Null if the record was sent without
   * a signal.
   */
  readonly track: RecordHandle | null
  /** The settings of this `send` call, if it overrides those of the producer. */
  readonly delivery?: Delivery | undefined
}

/** The location of a record that can be withdrawn. */
export interface RecordHandle {
  /** The record's batch, or null while it waits to be added to one. */
  batch: ProducerBatch | null
  /** The topic of `batch`, stored here because the application may mutate its record object. */
  topic: string
  /** Whether the record has already failed, before it could be added to a batch. */
  ended: boolean
}

/** A record to withdraw, and the error for it. */
export interface Withdrawal {
  readonly waiter: Waiter
  readonly index: number
  readonly error: Error
}

/** The size that a batch is expected to reach. It can grow beyond that, at the cost of copying. */
export interface BatchCapacity {
  readonly bytes: number
  readonly records: number
}

function withRoom<T>(length: number): T[] {
  // oxlint-disable-next-line unicorn/no-new-array -- the other ways to set a length are many times slower
  return new Array<T>(length)
}

/** Replaces the waiter of a withdrawn record. */
const NO_WAITER: Waiter = { sent: () => undefined, failed: () => undefined }

/** The approximate memory overhead of a record, for its promise and list entries. */
export const RECORD_OVERHEAD_BYTES = 128

/** The approximate size of a record. It need not be exact, because it only affects where a batch ends. */
export function contentBytes({ key, value }: RecordContent): number {
  return 16 + (key?.length ?? 0) + (value?.length ?? 0)
}

/**
 * Records of one partition that are sent together. A sealed batch does not change, so a
 * retry has the same bytes, unless it gets new sequence numbers.
 */
export class ProducerBatch {
  /** When the batch's first record was accepted. */
  readonly openedAt: number
  /** The delivery deadline of the first record. */
  readonly deadline: number
  /** The `PendingRecord.epoch` of the batch's first record. It determines which `flush` calls wait for this batch. */
  readonly epoch: number
  /** The settings that `send` has overridden, or undefined to use the producer's settings. */
  readonly delivery: Delivery | undefined
  /** How many times the batch was passed to a connection. */
  sendCount = 0
  /** Whether the batch was passed to a connection since its last failure. */
  wasSent = false
  /** The bytes that the batch occupies in the producer's buffer. */
  bufferedBytes = 0
  /** The number of failed attempts. */
  failures = 0
  lastError: Error | null = null
  /** The sequence numbers, or null until the batch is first sent. Always null if the producer is not idempotent. */
  numbers: BatchSequence | null = null
  /** Whether this batch's outcome is unknown until a later batch is answered. See `PartitionQueue.markUnresolved`. */
  isUnresolved = false
  private buffer: RecordBuffer
  /** The waiter, index and timestamp of each record. The lists may have unused room after the last record. */
  private waiters: Waiter[]
  private indexes: number[]
  private timestamps: number[]
  private encoded: Uint8Array | null = null
  /**
   * Records whose `send` was aborted. They are removed from the batch as soon as it is certain that the batch was not
   * written.
   */
  readonly withdrawals: Withdrawal[] = []
  private withdrawn = 0
  /** The index that `indexOf` found last. */
  private found = 0
  /** The batches that this batch was split into, if any. */
  private parts: readonly ProducerBatch[] = []
  /** The number of attempts that may or may not have written the batch. */
  private unclearAttempts = 0

  constructor(
    first: Pick<PendingRecord, 'deadline' | 'epoch' | 'delivery'>,
    openedAt: number,
    capacity: BatchCapacity,
  ) {
    this.openedAt = openedAt
    this.deadline = first.deadline
    this.epoch = first.epoch
    this.delivery = first.delivery
    this.buffer = new RecordBuffer(capacity.bytes)
    this.waiters = withRoom(capacity.records)
    this.indexes = withRoom(capacity.records)
    this.timestamps = withRoom(capacity.records)
  }

  get sealed(): boolean {
    return this.encoded !== null
  }

  get count(): number {
    return this.buffer.count
  }

  /** The uncompressed size with the batch header. */
  get size(): number {
    return this.buffer.size
  }

  /** Whether an earlier attempt may have written the batch. */
  get maybeWritten(): boolean {
    return this.unclearAttempts > 0
  }

  /** Called when the batch is passed to a connection. */
  attempted(): void {
    this.unclearAttempts++
    this.sendCount++
    this.wasSent = true
  }

  /** Called when the broker has confirmed that the last attempt wrote nothing. */
  refused(): void {
    this.unclearAttempts--
  }

  /** Adds a record; returns the number of additional bytes in the producer's buffer. */
  add(content: RecordContent, timestamp: number, caller: { readonly waiter: Waiter; readonly index: number }): number {
    const { size: before, count: at } = this.buffer
    this.buffer.append(content, timestamp)
    this.waiters[at] = caller.waiter
    this.indexes[at] = caller.index
    this.timestamps[at] = timestamp
    const grown = this.buffer.size - before + RECORD_OVERHEAD_BYTES
    this.bufferedBytes += grown
    return grown
  }

  /** Encodes the batch once, and returns the same bytes on every call. Slow codecs run on the thread pool. */
  async seal(world: Pick<ClientWorld, 'compress'>, codec: Codec, level: number | undefined): Promise<Uint8Array> {
    if (this.encoded !== null) return this.encoded
    const { buffer, numbers } = this
    if (codec === 'none') return (this.encoded = buffer.uncompressedBatch(numbers))
    const isFast = codec === 'lz4' || codec === 'snappy'
    const compressed = isFast ? compress(codec, buffer.section) : await world.compress(codec, buffer.section, level)
    return (this.encoded = buffer.compressedBatch(codec, compressed, numbers))
  }

  /** Clears the sequence numbers. Once renumbered, the batch is a different batch to the broker. */
  resetSequence(): void {
    this.numbers = null
    this.encoded = null
  }

  /** Reports the offset of each record. */
  complete(
    topic: string,
    partition: number,
    response: { readonly baseOffset: number; readonly logAppendTimeMs: number },
  ): void {
    const { baseOffset, logAppendTimeMs } = response
    // The broker has read the only request with these bytes. An unanswered one may still be in a socket's queue.
    if (baseOffset >= 0 && this.sendCount === 1) this.buffer.recycle()
    for (let at = 0; at < this.count; at++)
      this.waiters[at]?.sent(this.indexes[at] as number, {
        topic,
        partition,
        offset: baseOffset < 0 ? -1 : baseOffset + at,
        timestamp: logAppendTimeMs >= 0 ? logAppendTimeMs : (this.timestamps[at] as number),
      })
  }

  fail(error: Error): void {
    for (let at = 0; at < this.count; at++) this.failOne(at, error)
  }

  failOne(at: number, error: Error): void {
    this.waiters[at]?.failed(this.indexes[at] as number, sendError(error, this.maybeWritten))
  }

  /** The number of records that were not withdrawn. */
  get remaining(): number {
    return this.count - this.withdrawn
  }

  /**
   * Fails the records marked for withdrawal, and returns whether there were any. Call it only for a queued batch that
   * is known not to be written.
   */
  withdrawRecords(): boolean {
    if (this.withdrawals.length === 0) return false
    for (const withdrawal of this.withdrawals.splice(0)) {
      const { waiter, index, error } = withdrawal
      const at = this.indexOf(withdrawal)
      if (at < 0) continue
      this.waiters[at] = NO_WAITER
      this.withdrawn++
      waiter.failed(index, sendError(error, false))
    }
    return true
  }

  /** Removes the bytes of withdrawn records. Called before the batch is sent. */
  compact(): void {
    if (this.withdrawn === 0) return
    const { waiters, indexes, bufferedBytes } = this
    const contents = readRecords(this.buffer.uncompressedBatch(), 0)
    this.buffer = new RecordBuffer(this.size)
    this.waiters = []
    this.indexes = []
    this.timestamps = []
    for (const [at, content] of contents.entries()) {
      const waiter = waiters[at] as Waiter
      if (waiter !== NO_WAITER) this.add(content, content.timestamp, { waiter, index: indexes[at] as number })
    }
    this.withdrawn = 0
    this.encoded = null
    // Keep the batch's original size. The removed records still count against the producer's buffer, and their bytes
    // are released together with the batch.
    this.bufferedBytes = bufferedBytes
  }

  /** Splits the batch into new batches, one for each group of record indexes. */
  split(groups: readonly (readonly number[])[]): ProducerBatch[] {
    const contents = readRecords(this.buffer.uncompressedBatch(), 0)
    const parts = groups
      .filter((group) => group.length > 0)
      .map((group) => {
        const batch = new ProducerBatch(this, this.openedAt, {
          bytes: Math.ceil((this.size * group.length) / this.count),
          records: group.length,
        })
        for (const at of group) {
          const content = contents[at] as (typeof contents)[number]
          batch.add(content, content.timestamp, {
            waiter: this.waiters[at] as Waiter,
            index: this.indexes[at] as number,
          })
        }
        batch.unclearAttempts = this.unclearAttempts
        return batch
      })
    this.parts = parts
    for (const withdrawal of this.withdrawals) {
      const part = this.findBatch(withdrawal)
      if (part !== this) part.withdrawals.push(withdrawal)
    }
    return parts
  }

  /** Returns the batch that holds a record now, following any splits. */
  findBatch(record: Withdrawal): ProducerBatch {
    const part = this.parts.find((candidate) => candidate.indexOf(record) >= 0)
    return part?.findBatch(record) ?? this
  }

  /**
   * Returns a record's index in the batch, or -1. One abort signal can withdraw thousands of records in order, so the
   * search starts at the previous match to avoid quadratic time.
   */
  private indexOf({ waiter, index }: Withdrawal): number {
    const length = this.count
    for (let step = 0; step < length; step++) {
      const at = (this.found + step) % length
      if (this.waiters[at] === waiter && this.indexes[at] === index) return (this.found = at)
    }
    return -1
  }
}

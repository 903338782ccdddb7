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
  /** When it was accepted, in milliseconds since the Unix epoch. */
  readonly date: number
  readonly deadline: number
  /** See `Flushes`. */
  readonly epoch: number
  /** Null unless an `AbortSignal` can withdraw the record. */
  readonly track: RecordHandle | null
  /** Set if its `send` overrides settings of the producer. */
  readonly delivery?: Delivery | undefined
}

/** The location of a record that can be withdrawn. */
export interface RecordHandle {
  /** Null while the record waits to be added to a batch. */
  batch: ProducerBatch | null
  /** The topic of `batch`. The application may have changed that of its record. */
  topic: string
  /** Whether its result was reported before it joined a batch. */
  ended: boolean
}

/** A record to withdraw, and the error for it. */
export interface Withdrawal {
  readonly waiter: Waiter
  readonly index: number
  readonly error: Error
}

/** Replaces the waiter of a withdrawn record. */
const NO_WAITER: Waiter = { sent: () => undefined, failed: () => undefined }

/** The approximate memory overhead of a record, for its promise and list entries. */
export const RECORD_OVERHEAD_BYTES = 128

/**
 * Records of one partition that are sent together. A sealed batch does not change, so a
 * retry has the same bytes, unless it gets new sequence numbers.
 */
export class ProducerBatch {
  /** When the first of its records was accepted. */
  readonly openedAt: number
  /** The delivery deadline of the first record. */
  readonly deadline: number
  /** The epoch of its first record, which is the lowest. */
  readonly epoch: number
  /** Undefined for the settings of the producer. */
  readonly delivery: Delivery | undefined
  /** How many times it was passed to a connection. */
  sendCount = 0
  /** Whether that happened since the last failure. */
  wasSent = false
  /** Its size in the producer's buffer. */
  bufferedBytes = 0
  /** The number of failed attempts. */
  failures = 0
  lastError: Error | null = null
  /** The sequence numbers, which are assigned when the batch is first sent; null until then, and without idempotence. */
  numbers: BatchSequence | null = null
  /** Whether it waits for the response to a later batch, which reveals whether it was written: see `PartitionQueue.markUnresolved`. */
  isUnresolved = false
  private buffer: RecordBuffer
  private waiters: Waiter[] = []
  private indexes: number[] = []
  private timestamps: number[] = []
  private encoded: Uint8Array | null = null
  /** Records to withdraw as soon as it is certain that they were not written. */
  readonly withdrawals: Withdrawal[] = []
  private withdrawn = 0
  /** The index that `indexOf` found last. */
  private found = 0
  /** The batches that have its records now, if it was split. */
  private parts: readonly ProducerBatch[] = []
  /** Attempts after which it is unknown whether the broker has written the batch. */
  private unclearAttempts = 0

  constructor(first: Pick<PendingRecord, 'deadline' | 'epoch' | 'delivery'>, openedAt: number, capacity: number) {
    this.openedAt = openedAt
    this.deadline = first.deadline
    this.epoch = first.epoch
    this.delivery = first.delivery
    this.buffer = new RecordBuffer(capacity)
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
    const before = this.buffer.size
    this.buffer.append(content, timestamp)
    this.waiters.push(caller.waiter)
    this.indexes.push(caller.index)
    this.timestamps.push(timestamp)
    const grown = this.buffer.size - before + RECORD_OVERHEAD_BYTES
    this.bufferedBytes += grown
    return grown
  }

  /** Returns the bytes to send, always the same ones. Slow codecs run on the thread pool. */
  async seal(world: Pick<ClientWorld, 'compress'>, codec: Codec, level: number | undefined): Promise<Uint8Array> {
    this.encoded ??= await this.encode(world, codec, level)
    return this.encoded
  }

  /** Removes the sequence numbers. With new ones the broker treats it as another batch. */
  resetSequence(): void {
    this.numbers = null
    this.encoded = null
  }

  private async encode(
    world: Pick<ClientWorld, 'compress'>,
    codec: Codec,
    level: number | undefined,
  ): Promise<Uint8Array> {
    const { numbers } = this
    if (codec === 'none') return this.buffer.uncompressedBatch(numbers)
    const { section } = this.buffer
    if (codec === 'lz4' || codec === 'snappy')
      return this.buffer.compressedBatch(codec, compress(codec, section), numbers)
    return this.buffer.compressedBatch(codec, await world.compress(codec, section, level), numbers)
  }

  /** Reports the offset of each record. */
  complete(
    topic: string,
    partition: number,
    response: { readonly baseOffset: number; readonly logAppendTimeMs: number },
  ): void {
    const { baseOffset, logAppendTimeMs } = response
    for (let at = 0; at < this.waiters.length; at++)
      this.waiters[at]?.sent(this.indexes[at] as number, {
        topic,
        partition,
        offset: baseOffset < 0 ? -1 : baseOffset + at,
        timestamp: logAppendTimeMs >= 0 ? logAppendTimeMs : (this.timestamps[at] as number),
      })
  }

  fail(error: Error): void {
    for (let at = 0; at < this.waiters.length; at++) this.failOne(at, error)
  }

  failOne(at: number, error: Error): void {
    this.waiters[at]?.failed(this.indexes[at] as number, sendError(error, this.maybeWritten))
  }

  /** The number of its records that were not withdrawn. */
  get remaining(): number {
    return this.count - this.withdrawn
  }

  /** Fails the records that are to be withdrawn. Returns whether there were any. The batch must wait in its queue, and must not be written. */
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
    // The producer has counted the records that were removed, and releases them with the batch.
    this.bufferedBytes = bufferedBytes
  }

  /** Creates new batches from its records, one for each group of indexes. */
  split(groups: readonly (readonly number[])[]): ProducerBatch[] {
    const contents = readRecords(this.buffer.uncompressedBatch(), 0)
    const parts = groups
      .filter((group) => group.length > 0)
      .map((group) => {
        const batch = new ProducerBatch(this, this.openedAt, Math.ceil((this.size * group.length) / this.count))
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

  /** The batch that has this record now. */
  findBatch(record: Withdrawal): ProducerBatch {
    const part = this.parts.find((one) => one.indexOf(record) >= 0)
    return part?.findBatch(record) ?? this
  }

  /** Starts after the record that was found last: a signal withdraws thousands in order. */
  private indexOf({ waiter, index }: Withdrawal): number {
    const { length } = this.waiters
    for (let step = 0; step < length; step++) {
      const at = (this.found + step) % length
      if (this.waiters[at] === waiter && this.indexes[at] === index) return (this.found = at)
    }
    return -1
  }
}

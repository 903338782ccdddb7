import { ZERO_UUID } from '@millrace/base'
import { type PendingRecord, ProducerBatch } from './batch.ts'
import { isSameDelivery } from './delivery.ts'
import type { PartitionSequence } from './idempotence.ts'

/** What an acknowledgement reveals about the log of a partition. */
export interface PartitionLog {
  /** The first offset; -1 with acks 0. */
  readonly startOffset: number
  /** Whether the broker replaces the timestamps of records. */
  readonly usesAppendTime: boolean
}

export interface BatchSettings {
  readonly lingerMs: number
  readonly batchBytes: number
  readonly maxBatchBytes: number
}

/** A batch accepts no record that was sent this much later than its first, with which it would expire. */
const MAX_BATCH_AGE_MS = 1_000
/** Without linger, records that are this far apart on average do not wait for a response, which would save little. */
const SPARSE_INTERVAL_MS = 5
const FIRST_CAPACITY_BYTES = 4_096

/** A broker detects duplicates of the last five batches of an idempotent producer. */
const MAX_IN_FLIGHT = 5
/** A broker expires a producer's state after `producer.id.expiration.ms` without a batch, which is longer than this. */
const PRODUCER_STATE_MS = 60_000

/** A batch that was not written, with the response or error of its request. */
export interface FailedBatch<Outcome> {
  readonly batch: ProducerBatch
  readonly outcome: Outcome
}

/**
 * The batches of one partition, in the order of `send`. An idempotent producer can have several batches in flight, because the broker rejects batches
 * that are out of order; otherwise there is only one, so that retries do not change the order. If a batch was not written the queue sends nothing
 * until all others in flight have completed. Then it retries the failed ones one at a time, unchanged.
 */
export class PartitionQueue {
  readonly topic: string
  readonly partition: number
  /** Nothing is sent before this time, in milliseconds of the client's clock. */
  notBefore = 0
  /** The number of consecutive attempts without a known leader. */
  leaderless = 0
  /** When the last attempt that reached a broker ended. */
  reachedAt = Number.NEGATIVE_INFINITY
  /** The leader at the last attempt; -1 for none. */
  lastLeader = -1
  /** `ZERO_UUID` while the topic has no id. It is kept while the topic is deleted. */
  topicId = ZERO_UUID
  /** Since when the partition has been missing from the topic; null if it exists. */
  missingSince: number | null = null
  /** From the last acknowledgement. */
  log: PartitionLog | null = null
  /** Null without idempotence. */
  readonly sequence: PartitionSequence | null
  private readonly settings: BatchSettings
  private batches: ProducerBatch[] = []
  /** In the order in which they were sent. */
  private inFlight: ProducerBatch[] = []
  /** For each batch in flight the number of batches sent before it. */
  private readonly sentBefore = new Map<ProducerBatch, number>()
  private sentCount = 0
  private lastAttemptAt = Number.NEGATIVE_INFINITY
  private readonly failed = new Map<ProducerBatch, unknown>()
  private capacity = FIRST_CAPACITY_BYTES
  /** The size limit of a batch. Reduced when the broker rejects a batch as too large. */
  private limit: number

  // oxlint-disable-next-line max-params -- called only by `ProducerSender`
  constructor(topic: string, partition: number, settings: BatchSettings, sequence: PartitionSequence | null) {
    this.topic = topic
    this.sequence = sequence
    this.partition = partition
    this.settings = settings
    this.limit = settings.maxBatchBytes
  }

  /** Whether no batch may be sent now. */
  get busy(): boolean {
    const { inFlight, sequence, head } = this
    if (inFlight.length === 0) return this.failed.size > 0
    if (sequence === null || !sequence.isConfirmed || this.failed.size > 0) return true
    // Counted from the oldest one: the broker would not detect its duplicate after five newer batches.
    if (this.sentCount - (this.sentBefore.get(inFlight[0] as ProducerBatch) as number) >= MAX_IN_FLIGHT) return true
    // A retried batch is sent alone: if it fails again the broker rejects everything after it.
    return head === null || head.failures > 0 || (inFlight.at(-1) as ProducerBatch).failures > 0
  }

  /** Called when the topic gets its first id, or was recreated, while nothing is in flight. */
  beginTopic(topicId: string): void {
    if (this.topicId !== ZERO_UUID) this.sequence?.beginLog()
    this.topicId = topicId
  }

  /**
   * Called before each attempt. A new leader may not know the producer, and after an idle period the old one may have expired it. The next batch is then sent
   * alone, as a retry always is.
   */
  switchLeader(leader: number, now: number): void {
    const mayBeUnknown = leader !== this.lastLeader || now - this.lastAttemptAt > PRODUCER_STATE_MS
    if (mayBeUnknown && !this.hasInFlight && this.head?.numbers === null) this.sequence?.beginLog()
    this.lastLeader = leader
    this.lastAttemptAt = now
  }

  get hasInFlight(): boolean {
    return this.inFlight.length > 0
  }

  get empty(): boolean {
    return this.batches.length === 0
  }

  get head(): ProducerBatch | null {
    return this.batches[0] ?? null
  }

  /** The size of the batch that `take` returns next, at most. */
  get nextBytes(): number {
    return Math.max(this.head?.size ?? 0, this.batches[this.unresolvedCount]?.size ?? 0)
  }

  /** Whether there is a batch to which records can be added. */
  get hasOpenBatch(): boolean {
    return this.batches.at(-1)?.sealed === false
  }

  /** Whether a batch has reached `batchBytes`. */
  get full(): boolean {
    const { head } = this
    return head !== null && (this.batches.length > 1 || head.size >= Math.min(this.settings.batchBytes, this.limit))
  }

  /** The batch for the next record, which may be a new one. */
  open(record: PendingRecord, now: number): ProducerBatch {
    const last = this.batches.at(-1)
    const size = contentBytes(record)
    if (last !== undefined && !last.sealed && last.failures === 0) {
      const isYoung = record.deadline - last.deadline <= this.settings.lingerMs + MAX_BATCH_AGE_MS
      if (isYoung && last.size + size <= this.limit && isSameDelivery(last.delivery, record.delivery)) return last
    }
    const batch = new ProducerBatch(record, now, Math.max(this.capacity, Math.min(size + 128, this.limit)))
    this.batches.push(batch)
    return batch
  }

  /** When the next batch can be sent, in milliseconds of the client's clock; `Infinity` if there is none or nothing may be sent. */
  dueAt(flushedEpoch: number): number {
    const { head } = this
    if (this.busy || head === null) return Number.POSITIVE_INFINITY
    const isUrgent = this.full || head.failures > 0 || head.epoch <= flushedEpoch
    if (!isUrgent && this.waitsForResponse(head)) return Number.POSITIVE_INFINITY
    return Math.max(this.notBefore, isUrgent ? 0 : head.openedAt + this.settings.lingerMs)
  }

  /** A batch that is not full waits while others are in flight, because one large batch is cheaper than two small ones. */
  private waitsForResponse({ openedAt }: ProducerBatch): boolean {
    const previous = this.inFlight.at(-1)
    if (previous === undefined) return false
    return this.settings.lingerMs > 0 || openedAt - previous.openedAt < previous.count * SPARSE_INTERVAL_MS
  }

  /** Removes the next batch and counts it as in flight until `written` or `notWritten` is called. The queue must not be empty. */
  take(): ProducerBatch {
    if (this.unresolvedCount > 0 && !this.hasWitness) for (const waiting of this.batches) waiting.isUnresolved = false
    const batch = this.batches.splice(this.unresolvedCount, 1)[0] as ProducerBatch
    batch.compact()
    this.inFlight.push(batch)
    this.sentBefore.set(batch, this.sentCount++)
    if (this.sequence?.isConfirmed === true) batch.numbers ??= this.sequence.take(batch.count)
    this.capacity = Math.min(Math.max(batch.size, FIRST_CAPACITY_BYTES), this.settings.maxBatchBytes)
    return batch
  }

  /** Removes and returns the unresolved batches: the broker wrote this one, so it must have written them first. */
  written(batch: ProducerBatch): readonly ProducerBatch[] {
    if (batch.numbers !== null) this.sequence?.confirm(batch.numbers)
    this.inFlight.splice(this.inFlight.indexOf(batch), 1)
    this.sentBefore.delete(batch)
    return this.batches.splice(0, this.unresolvedCount)
  }

  /**
   * Called for a batch that was rejected as out of order. It may still have been written: after a restart Apache Kafka recognises only the last batch of a
   * producer. So it waits while the later ones are retried. Returns false if none of them can reveal its outcome.
   */
  markUnresolved(batch: ProducerBatch): boolean {
    if (!batch.maybeWritten || !this.hasWitness) return false
    this.reenqueue([batch])
    batch.isUnresolved = true
    return true
  }

  /** The number of unresolved batches. They are the first ones. */
  private get unresolvedCount(): number {
    let count = 0
    while (this.batches[count]?.isUnresolved === true) count++
    return count
  }

  /** Whether the batch after the unresolved ones may be the last one of this epoch in the log. */
  private get hasWitness(): boolean {
    const next = this.batches[this.unresolvedCount]
    return this.sequence?.isConfirmed === true && next !== undefined && next.numbers !== null && next.maybeWritten
  }

  notWritten(batch: ProducerBatch, outcome: unknown): void {
    this.failed.set(batch, outcome)
  }

  /** Removes and returns the failed batches when no other batch is in flight; null until then, and if there are none. */
  takeFailed<Outcome>(): readonly FailedBatch<Outcome>[] | null {
    if (this.failed.size === 0 || this.failed.size < this.inFlight.length) return null
    const all = this.inFlight.map((batch) => ({ batch, outcome: this.failed.get(batch) as Outcome }))
    this.inFlight = []
    this.sentBefore.clear()
    this.failed.clear()
    return all
  }

  /**
   * Called when a batch will not be sent again with its sequence numbers. If an earlier attempt may have written it, a new epoch
   * begins. If it was certainly not written, the next batch can use its numbers. But if later batches were already sent with
   * numbers after these, they need new ones, and a new epoch because they may still be in flight.
   */
  abandonSequences({ numbers, failures, maybeWritten }: ProducerBatch): void {
    const { sequence } = this
    if (numbers === null || sequence === null) return
    if (failures > 0 || maybeWritten) return sequence.beginEpoch()
    if (this.batches.every((waiting) => waiting.numbers === null)) return sequence.giveBack(numbers)
    sequence.beginEpoch()
    this.resetSequences()
  }

  /**
   * Frees the sequence numbers of a rejected batch and of all later ones, within the same epoch. Nothing may be in flight. Returns false, and has no
   * effect, if one of these batches may have been written.
   */
  reclaimSequences({ numbers, maybeWritten }: ProducerBatch): boolean {
    if (numbers === null || maybeWritten || this.batches.some((later) => later.maybeWritten)) return false
    this.sequence?.giveBack(numbers)
    this.resetSequences()
    return true
  }

  /**
   * Removes the sequence numbers of the waiting batches, so that they get new ones: all, or from one on. Those before it may be written, and the broker
   * detects their duplicates only by the old numbers.
   */
  resetSequences(from: ProducerBatch | null = null): void {
    const first = from === null ? 0 : this.batches.indexOf(from)
    for (const batch of this.batches.slice(first)) if (batch.numbers !== null) batch.resetSequence()
  }

  /** Inserts batches before all others, except the unresolved ones. */
  reenqueue(batches: readonly ProducerBatch[]): void {
    this.batches.splice(this.unresolvedCount, 0, ...batches)
  }

  /** Called when the broker rejected a batch of this size as too large: later ones have at most half of it. */
  reduceLimit(rejectedBytes: number): void {
    this.limit = Math.max(1, Math.min(this.limit, Math.ceil(rejectedBytes / 2)))
  }

  /** Removes and returns the batches whose delivery timeout has expired. */
  takeExpired(now: number): readonly ProducerBatch[] {
    if ((this.head?.deadline ?? Number.POSITIVE_INFINITY) > now) return []
    const expired = this.batches.filter(({ deadline }) => deadline <= now)
    this.batches = this.batches.filter(({ deadline }) => deadline > now)
    return expired
  }

  /** As `takeExpired`, but for a queue that waits for a response: only batches that were never sent, because the others may be written. */
  takeExpiredUnsent(now: number): readonly ProducerBatch[] {
    const isOver = (batch: ProducerBatch): boolean => isUnsent(batch) && batch.deadline <= now
    const expired = this.batches.filter(isOver)
    if (expired.length > 0) this.batches = this.batches.filter((batch) => !isOver(batch))
    return expired
  }

  /** When `takeExpiredUnsent` returns the next batch; `Infinity` if there is none. */
  get nextDeadline(): number {
    return this.batches.find(isUnsent)?.deadline ?? Number.POSITIVE_INFINITY
  }

  /** The number of records in the queue, and of those in flight. */
  get records(): { readonly waiting: number; readonly inFlight: number } {
    const count = (batches: readonly ProducerBatch[]): number =>
      batches.reduce((sum, batch) => sum + batch.remaining, 0)
    return { waiting: count(this.batches), inFlight: count(this.inFlight) }
  }

  /** Whether the batch waits here, and is not in flight. */
  has(batch: ProducerBatch): boolean {
    return this.batches.includes(batch)
  }

  /** Removes a batch whose records were all withdrawn. */
  remove(batch: ProducerBatch): void {
    this.batches = this.batches.filter((one) => one !== batch)
  }

  /** Removes and returns all waiting batches. */
  clear(): readonly ProducerBatch[] {
    return this.batches.splice(0)
  }
}

/** Whether a waiting batch was never sent, so that no broker can have written it. */
function isUnsent({ numbers, failures }: ProducerBatch): boolean {
  return numbers === null && failures === 0
}

/** The approximate size of a record. An error of a few bytes only shifts the end of a batch. */
function contentBytes({ record: { key, value } }: PendingRecord): number {
  return 16 + (key?.length ?? 0) + (value?.length ?? 0)
}

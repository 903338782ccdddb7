import { assert, ZERO_UUID } from '@millrace/base'
import { type BatchCapacity, contentBytes, type PendingRecord, ProducerBatch } from './batch.ts'
import { isSameDelivery } from './delivery.ts'
import type { PartitionSequence } from './idempotence.ts'

/** What an acknowledgement reveals about the log of a partition. */
export interface PartitionLog {
  /** The log start offset, or -1 with acks 0. */
  readonly startOffset: number
  /** Whether the broker replaces the timestamps of records. */
  readonly usesAppendTime: boolean
}

export interface BatchSettings {
  readonly lingerMs: number
  readonly batchBytes: number
  readonly maxBatchBytes: number
}

/**
 * A batch stops accepting records at this age. All records of a batch time out together with the first, so a record
 * that was added much later would lose part of its delivery timeout.
 */
const MAX_BATCH_AGE_MS = 1_000
/**
 * Traffic counts as sparse if the average interval between records is at least this long. With sparse traffic and a
 * `lingerMs` of 0, a batch does not wait for the previous batch's response, because it would hardly grow meanwhile.
 */
const SPARSE_INTERVAL_MS = 5
const FIRST_CAPACITY_BYTES = 1_024
/** A batch gets room for this multiple of the last batch's size, because outgrowing its buffer costs a copy. */
const HEADROOM = 1.25

/** A broker detects duplicates of the last five batches of an idempotent producer. */
const MAX_IN_FLIGHT = 5
/**
 * After a producer has been idle for this long, it no longer assumes that the broker remembers its sequence numbers.
 * This is shorter than the broker's `producer.id.expiration.ms`.
 */
const PRODUCER_STATE_MS = 60_000

/** A batch that was not written, with the response or error of its request. */
export interface FailedBatch<Outcome> {
  readonly batch: ProducerBatch
  readonly outcome: Outcome
}

/**
 * The batches of one partition, in `send` order. An idempotent producer can have several batches in flight, because the
 * broker rejects out-of-order batches. Other producers have only one, so that retries cannot reorder records. After a
 * failure, the queue waits for all in-flight batches to complete, then retries the failed batches one at a time,
 * unchanged.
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
  /** The topic ID, or `ZERO_UUID` if the topic has none. The last ID is kept after the topic is deleted. */
  topicId = ZERO_UUID
  /** The time since which the partition has been missing from its topic, or null if it exists. */
  missingSince: number | null = null
  /** The log properties that the last acknowledgement reported. */
  log: PartitionLog | null = null
  /** The partition's sequence numbers, or null if the producer is not idempotent. */
  readonly sequence: PartitionSequence | null
  private readonly settings: BatchSettings
  private batches: ProducerBatch[] = []
  /** The batches in flight, in the order in which they were sent. */
  private inFlight: ProducerBatch[] = []
  /** Maps each in-flight batch to the number of batches sent before it. */
  private readonly sentBefore = new Map<ProducerBatch, number>()
  private sentCount = 0
  private lastAttemptAt = Number.NEGATIVE_INFINITY
  private readonly failed = new Map<ProducerBatch, unknown>()
  private capacity: BatchCapacity = { bytes: FIRST_CAPACITY_BYTES, records: 0 }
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
    // The broker detects duplicates only among a producer's last five batches. The oldest batch in flight may need a
    // retry, so count all batches sent since then, even those that have completed.
    if (this.sentCount - (this.sentBefore.get(inFlight[0] as ProducerBatch) as number) >= MAX_IN_FLIGHT) return true
    // A retried batch is sent alone: if it fails again the broker rejects everything after it.
    return head === null || head.failures > 0 || (inFlight.at(-1) as ProducerBatch).failures > 0
  }

  /** Switches to a new topic ID, after the topic was given its first ID or was recreated. Nothing may be in flight. */
  beginTopic(topicId: string): void {
    assert(!this.hasInFlight, 'the topic ID changes only while no batch is in flight')
    if (this.topicId !== ZERO_UUID) this.sequence?.beginLog()
    this.topicId = topicId
  }

  /**
   * Called before each send attempt. If the leader has changed or the producer has been idle for long, the next batch
   * is sent with no other batch in flight. In both cases the leader may lack this producer's sequence state, which it
   * needs to detect a missing batch.
   */
  switchLeader(leader: number, now: number): void {
    const mayBeUnknown = leader !== this.lastLeader || now - this.lastAttemptAt > PRODUCER_STATE_MS
    if (mayBeUnknown && !this.hasInFlight && this.head?.numbers === null) this.sequence?.beginLog()
    this.lastLeader = leader
    this.lastAttemptAt = now
  }

  /** Whether the queue has no batches, and has sent none after this time. */
  isIdleSince(time: number): boolean {
    return (
      this.empty && !this.hasInFlight && this.failed.size === 0 && Math.max(this.lastAttemptAt, this.reachedAt) <= time
    )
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

  /** An upper bound for the size of the batch that `take` returns next. */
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
    return head !== null && (this.batches.length > 1 || head.size >= this.fullBytes)
  }

  /** The size at which a batch is sent without waiting. */
  get fullBytes(): number {
    return Math.min(this.settings.batchBytes, this.limit)
  }

  /** The batch for the next record, which may be a new one. */
  open(record: PendingRecord, now: number): ProducerBatch {
    const last = this.batches.at(-1)
    const size = contentBytes(record.record)
    if (last !== undefined && !last.sealed && last.failures === 0) {
      const isYoung = record.deadline - last.deadline <= this.settings.lingerMs + MAX_BATCH_AGE_MS
      if (isYoung && last.size + size <= this.limit && isSameDelivery(last.delivery, record.delivery)) return last
    }
    const bytes = Math.max(this.capacity.bytes, Math.min(size + 128, this.limit))
    const batch = new ProducerBatch(record, now, { bytes, records: this.capacity.records })
    this.batches.push(batch)
    return batch
  }

  /**
   * Returns the time on the client's clock at which the next batch can be sent. Returns `Infinity` if the queue is
   * empty or must first wait for a response.
   */
  dueAt(flushedEpoch: number): number {
    const { head } = this
    if (this.busy || head === null) return Number.POSITIVE_INFINITY
    const isUrgent = this.full || head.failures > 0 || head.epoch <= flushedEpoch
    if (!isUrgent && this.waitsForResponse(head)) return Number.POSITIVE_INFINITY
    return Math.max(this.notBefore, isUrgent ? 0 : head.openedAt + this.settings.lingerMs)
  }

  /**
   * Whether a batch that is not full should wait for the batches in flight to complete. It collects more records in the
   * meantime, and one large batch is cheaper than two small ones.
   */
  private waitsForResponse({ openedAt }: ProducerBatch): boolean {
    const previous = this.inFlight.at(-1)
    if (previous === undefined) return false
    return this.settings.lingerMs > 0 || openedAt - previous.openedAt < previous.count * SPARSE_INTERVAL_MS
  }

  /**
   * Removes the next batch and counts it as in flight until `written` or `notWritten` is called. The queue must not be
   * empty.
   */
  take(): ProducerBatch {
    assert(!this.busy, 'a batch is sent only if the broker can keep it in sequence')
    if (this.unresolvedCount > 0 && !this.hasWitness) for (const waiting of this.batches) waiting.isUnresolved = false
    const batch = this.batches.splice(this.unresolvedCount, 1)[0] as ProducerBatch
    batch.compact()
    this.inFlight.push(batch)
    this.sentBefore.set(batch, this.sentCount++)
    if (this.sequence?.isConfirmed === true) batch.numbers ??= this.sequence.take(batch.count)
    this.capacity = {
      bytes: Math.min(Math.max(Math.ceil(batch.size * HEADROOM), FIRST_CAPACITY_BYTES), this.settings.maxBatchBytes),
      records: Math.ceil(batch.count * HEADROOM),
    }
    return batch
  }

  /**
   * Records that a batch was written. The broker writes batches in sequence, so any earlier batches with an unknown
   * outcome must have been written too. Removes and returns those batches.
   */
  written(batch: ProducerBatch): readonly ProducerBatch[] {
    assert(this.sentBefore.has(batch) && !this.failed.has(batch), 'only a batch in flight is acknowledged')
    if (batch.numbers !== null) this.sequence?.confirm(batch.numbers)
    this.inFlight.splice(this.inFlight.indexOf(batch), 1)
    this.sentBefore.delete(batch)
    return this.batches.splice(0, this.unresolvedCount)
  }

  /**
   * Marks the outcome of a batch as unknown: its retry was rejected as out of order, but an earlier attempt may have
   * been written. This happens because a restarted Apache Kafka broker recognizes only a producer's last batch as a
   * duplicate.
   *
   * The batch waits while a later batch is retried. If that retry succeeds, this batch was written too. Returns false
   * if there is no suitable later batch.
   */
  markUnresolved(batch: ProducerBatch): boolean {
    if (!batch.maybeWritten || !this.hasWitness) return false
    this.reenqueue([batch])
    batch.isUnresolved = true
    return true
  }

  /** The number of unresolved batches, which are always at the head of the queue. */
  private get unresolvedCount(): number {
    let count = 0
    while (this.batches[count]?.isUnresolved === true) count++
    return count
  }

  /**
   * Whether retrying the next batch could prove that the unresolved batches were written (see `markUnresolved`). The
   * proof is that the broker recognizes the retry as a duplicate. That cannot happen if the next batch is known not to
   * be in the log.
   */
  private get hasWitness(): boolean {
    const next = this.batches[this.unresolvedCount]
    return this.sequence?.isConfirmed === true && next !== undefined && next.numbers !== null && next.maybeWritten
  }

  notWritten(batch: ProducerBatch, outcome: unknown): void {
    assert(this.sentBefore.has(batch), 'only a batch in flight can fail')
    this.failed.set(batch, outcome)
  }

  /** Removes and returns the failed batches. Returns null if there are none, or while other batches are in flight. */
  takeFailed<Outcome>(): readonly FailedBatch<Outcome>[] | null {
    if (this.failed.size === 0 || this.failed.size < this.inFlight.length) return null
    const all = this.inFlight.map((batch) => ({ batch, outcome: this.failed.get(batch) as Outcome }))
    this.inFlight = []
    this.sentBefore.clear()
    this.failed.clear()
    return all
  }

  /**
   * Gives up a batch's sequence numbers, because it will not be resent with them.
   *
   * If the batch was certainly not written, the next batch reuses the numbers. If it may have been written, or if later
   * batches may still be in flight, a new epoch begins and the later batches are renumbered.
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
   * Frees the sequence numbers of a rejected batch and of all later ones, within the same epoch. Nothing may be in
   * flight. Returns false, and has no effect, if one of these batches may have been written.
   */
  reclaimSequences({ numbers, maybeWritten }: ProducerBatch): boolean {
    assert(!this.hasInFlight, 'sequence numbers are reused only while no batch is in flight')
    if (numbers === null || maybeWritten || this.batches.some((later) => later.maybeWritten)) return false
    this.sequence?.giveBack(numbers)
    this.resetSequences()
    return true
  }

  /**
   * Clears the sequence numbers of the waiting batches, starting at `from` if it is given. Earlier batches keep their
   * numbers, because they may have been written and the broker needs the numbers to deduplicate them.
   */
  resetSequences(from: ProducerBatch | null = null): void {
    const first = from === null ? 0 : this.batches.indexOf(from)
    for (const batch of this.batches.slice(first)) if (batch.numbers !== null) batch.resetSequence()
  }

  /** Inserts batches before all others, except the unresolved ones. */
  reenqueue(batches: readonly ProducerBatch[]): void {
    this.batches.splice(this.unresolvedCount, 0, ...batches)
  }

  /** Limits later batches to half the size of a batch that the broker rejected as too large. */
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

  /**
   * Like `takeExpired`, for a queue that has batches in flight. Only batches that were never sent expire, because the
   * others may have been written.
   */
  takeExpiredUnsent(now: number): readonly ProducerBatch[] {
    const isOver = (batch: ProducerBatch): boolean => isUnsent(batch) && batch.deadline <= now
    const expired = this.batches.filter(isOver)
    if (expired.length > 0) this.batches = this.batches.filter((batch) => !isOver(batch))
    return expired
  }

  /** The time at which the first unsent batch expires, or `Infinity` if there is none. */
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
    this.batches = this.batches.filter((other) => other !== batch)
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

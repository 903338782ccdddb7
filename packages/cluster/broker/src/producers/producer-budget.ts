import { ErrorCode, RateLimitedLog, STATE_SOFT_SHARE, type StateOwner, type World } from '@millrace/base'
import { producerEpoch, producerId } from '@millrace/records'
import { MIN_IDLE_MS } from '@millrace/transactions'
import type { AppendCallback } from '../replicas/produce-queue.ts'
import type { StateLedgers } from '../state-ledgers.ts'
import { AbortPauses } from './abort-pauses.ts'
import { DelayedBatches } from './delayed-batches.ts'
import { ABORTED_BYTES, PRODUCER_BYTES, ProducerMemory } from './producer-memory.ts'

/** Idle producers expire early above this share of the soft limit, which is before anybody is delayed. */
const EARLY_EXPIRY_SHARE = 0.75
const MAX_RECENT = 10_000

const REFUSAL =
  "new producers of this client are refused to stay within the broker's memory budget for producers: reuse one producer instead of creating many, and run millrace doctor to see which client creates the most"
const PAUSED =
  "this producer is paused, because it aborts often and the broker's memory budget for aborted transactions is full: abort less often, shorten the retention of the topics, or add memory"
const ENDED =
  'the transaction ended while a memory budget delayed this batch, so it was not written: wait for all sends before ending a transaction'

/** The producer state of the partition that a batch is sent to. */
export interface PartitionProducers {
  /** The number of the replica in `ProducerMemory`. */
  readonly id: number
  isKnown(producerId: number): boolean
  /** Records a delayed batch, so that the producer's later batches cannot overtake it. */
  delayed(batch: Uint8Array): void
}

/** A client's batch that needs admission. */
export interface ClaimingBatch {
  readonly producers: PartitionProducers
  readonly owner: StateOwner
  /** Whether the producer's next transaction has the same epoch, as it does before KIP-890. */
  readonly keepsEpoch?: boolean
  /** Receives the error if the batch is refused. */
  readonly callback: AppendCallback
  append(batch: Uint8Array): void
  /** Called before a delayed batch is appended or refused. */
  delayEnded?(): void
}

/**
 * Keeps a broker's producer state within its budget. First idle producers expire sooner. Then the first batches of new
 * producers are delayed, if their client creates many. A known producer needs no admission, and can always retry.
 *
 * Aborted transactions are needed as long as their records exist. A client that aborts too many is slowed down and
 * then paused, because a hard limit would last until retention deletes those records.
 */
export class ProducerBudget {
  readonly memory: ProducerMemory
  private readonly ledgers: StateLedgers
  private readonly delayed: DelayedBatches
  private readonly pauses: AbortPauses
  /** The producers that were recently admitted to a partition. */
  private readonly recent = new Set<number>()
  private hasRefused = false
  private idleMs = Infinity

  constructor(world: Pick<World, 'clock' | 'timers' | 'log'>, ledgers: StateLedgers) {
    const log = new RateLimitedLog(world.log, world.clock)
    const memory = new ProducerMemory({
      budgetBytes: () => ledgers.budgetBytes('producers'),
      softBytes: () => STATE_SOFT_SHARE * ledgers.budgetBytes('producers'),
      markerWritten: (marker) => this.delayed.markerWritten(marker),
      evicted: (count) =>
        log.warn(
          'evicted',
          { count, budgetBytes: ledgers.budgetBytes('producers') },
          'the logs have more producers than fit in memory, so the least active are evicted and their retries are refused: make clients reuse their producers, or add memory',
        ),
    })
    this.memory = memory
    this.ledgers = ledgers
    this.delayed = new DelayedBatches(world)
    const abortedBytes = (): number => memory.aborted * ABORTED_BYTES
    this.pauses = new AbortPauses(world.clock, () => abortedBytes() / ledgers.budgetBytes('abortedTransactions'))
    ledgers.track('producers', {
      usedBytes: () => memory.producers * PRODUCER_BYTES,
      countedBytes: () => memory.countedBytes,
      heldBytes: (name) => {
        const [producer = -1, replica = -1] = name.split('/').map(Number)
        return memory.replica(replica)?.isKnown(producer) === true ? PRODUCER_BYTES : 0
      },
      count: () => memory.producers,
    })
    ledgers.track('abortedTransactions', {
      usedBytes: abortedBytes,
      heldBytes: (replica) => (memory.replica(Number(replica))?.abortedCount ?? 0) * ABORTED_BYTES,
      count: () => memory.aborted,
    })
  }

  /** Whether a client's batch must be passed to `admit` instead of being appended directly. */
  needsAdmission(batch: Uint8Array, producers: PartitionProducers): boolean {
    const id = producerId(batch, 0)
    return (
      id >= 0 &&
      (!producers.isKnown(id) || this.delayed.has(id) || this.memory.hasAborted(id) || this.pauses.isPaused(id))
    )
  }

  /** Appends the batch now, or a copy of it later, or fails it with a retriable error. */
  admit(batch: Uint8Array, claiming: ClaimingBatch): void {
    const id = producerId(batch, 0)
    if (this.hasRefused && (this.memory.producers + 1) * PRODUCER_BYTES <= this.ledgers.softLimitBytes('producers')) {
      // There is room again, and the batches that are waiting come first.
      this.hasRefused = false
      this.delayed.poll()
    }
    const abortedIn = this.memory.takeAbort(id)
    const abort = { owner: claiming.owner, name: String(abortedIn), bytes: ABORTED_BYTES }
    if (abortedIn !== undefined) this.pauses.aborted(id)
    const isSlowed = abortedIn !== undefined && !this.ledgers.admit('abortedTransactions', abort)
    if (!isSlowed && !this.delayed.has(id) && this.claim(id, claiming, { isRetry: false })) claiming.append(batch)
    // The batch is copied, because the buffer of its request may be much larger, and is recycled.
    else this.delay(new Uint8Array(batch), claiming)
  }

  /**
   * Returns the idle time for the next pass of early expiry, or Infinity if none is needed. It halves with each call
   * while memory is short, so that the producers that have been idle longest go first.
   */
  nextIdleMs(expirationMs: number): number {
    const isShort =
      this.memory.producers * PRODUCER_BYTES > EARLY_EXPIRY_SHARE * this.ledgers.softLimitBytes('producers')
    this.idleMs = Math.max(MIN_IDLE_MS, Math.min(expirationMs, this.idleMs) * (isShort ? 0.5 : 2))
    return isShort ? this.idleMs : Infinity
  }

  private delay(batch: Uint8Array, claiming: ClaimingBatch): void {
    const id = producerId(batch, 0)
    const { producers, callback, keepsEpoch = false } = claiming
    // A batch that outlasts its transaction would pass as part of the next one, and be committed with it.
    let hasEnded = false
    producers.delayed(batch)
    this.delayed.add({
      producerId: id,
      bytes: batch.length,
      markerWritten: (marker) => {
        hasEnded ||= keepsEpoch && marker.producers === producers && marker.producerEpoch === producerEpoch(batch, 0)
      },
      tryAppend: () => {
        if (!hasEnded && !this.claim(id, claiming, { isRetry: true })) return false
        claiming.delayEnded?.()
        if (hasEnded) callback(ErrorCode.INVALID_TXN_STATE, -1, -1, -1, ENDED)
        else claiming.append(batch)
        return true
      },
      expire: () => {
        claiming.delayEnded?.()
        if (this.pauses.isPaused(id)) return callback(ErrorCode.NOT_ENOUGH_REPLICAS, -1, -1, -1, PAUSED)
        // Any other known producer is refused only if its batch would overtake earlier ones.
        if (producers.isKnown(id) && !this.delayed.has(id)) return claiming.append(batch)
        // All clients retry NOT_ENOUGH_REPLICAS, and know that the batch was not written.
        callback(ErrorCode.NOT_ENOUGH_REPLICAS, -1, -1, -1, REFUSAL)
      },
    })
  }

  private claim(id: number, { producers, owner }: ClaimingBatch, { isRetry }: { readonly isRetry: boolean }): boolean {
    if (this.pauses.isPaused(id)) return false
    if (producers.isKnown(id)) return true
    const claim = { owner, name: `${id}/${producers.id}`, bytes: PRODUCER_BYTES, isRetry, isPart: this.recent.has(id) }
    const isAdmitted = this.ledgers.admit('producers', claim)
    if (this.recent.size >= MAX_RECENT) this.recent.clear()
    if (isAdmitted) this.recent.add(id)
    else this.hasRefused = true
    return isAdmitted
  }
}

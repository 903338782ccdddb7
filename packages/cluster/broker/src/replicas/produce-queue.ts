import { assert, ErrorCode, LIMITS } from '@millrace/base'
import {
  baseSequence,
  lastOffsetDelta,
  nextOffset,
  producerEpoch,
  producerId,
  setBaseOffset,
  setLeaderEpoch,
  stampLogAppendTime,
} from '@millrace/records'
import type { AppendResponses } from './append-responses.ts'
import type { AppendCallback } from '../types.ts'

/** A produced batch, until it is written at the end of this turn. */
interface Staged {
  readonly batch: Uint8Array
  readonly acks: 0 | 1 | -1
  readonly callback: AppendCallback
  /** Retries of the same batch that arrived in this turn. */
  retries: Retry[] | null
}

interface Retry {
  readonly acks: 0 | 1 | -1
  readonly callback: AppendCallback
}

/** A produce request with acks=all that waits for the high watermark. */
export interface Waiter {
  readonly callback: AppendCallback
  readonly baseOffset: number
  readonly endOffset: number
  readonly logAppendTimeMs: number
}

/** The batches of one write, with their offsets and leader epoch. */
export interface StampedBatches {
  readonly batches: readonly Uint8Array[]
  readonly baseOffset: number
  readonly endOffset: number
  readonly bytes: number
  /** One of them has acks=1. */
  readonly atOnce: boolean
}

export interface BatchStamp {
  readonly baseOffset: number
  readonly leaderEpoch: number
  /** The time of the append; -1 keeps the timestamps of the producers. */
  readonly logAppendTimeMs: number
}

/**
 * The produce requests of one partition: staged until the end of the turn, then parked in the order of their offsets until the high watermark passes
 * them. All have the same leader epoch, because a change of leadership empties the queue.
 */
export class ProduceQueue {
  private readonly responses: AppendResponses
  private staged: Staged[] = []
  private waiters: Waiter[] = []
  /** Waiters before this index are completed. */
  private head = 0

  constructor(responses: AppendResponses) {
    this.responses = responses
  }

  get stagedCount(): number {
    return this.staged.length
  }

  get parkedCount(): number {
    return this.waiters.length - this.head
  }

  stage(batch: Uint8Array, acks: 0 | 1 | -1, callback: AppendCallback): void {
    this.staged.push({ batch, acks, callback, retries: null })
  }

  /** A retry of a batch that is staged: it gets the same response. */
  addRetry(batch: Uint8Array, acks: 0 | 1 | -1, callback: AppendCallback): void {
    const first = this.staged.findLast((staged) => isSame(staged.batch, batch))
    assert(first !== undefined, `producer ${producerId(batch, 0)} retries a batch that is not staged`)
    first.retries ??= []
    first.retries.push({ acks, callback })
  }

  /** A retry of a batch that was written earlier, and is not committed yet. */
  park(waiter: Waiter): void {
    const { waiters } = this
    let at = waiters.length
    while (at > this.head && (waiters[at - 1] as Waiter).endOffset > waiter.endOffset) at--
    waiters.splice(at, 0, waiter)
  }

  /** Sets the offset and leader epoch of every staged batch in place. The CRC covers neither. */
  stamp(stamp: BatchStamp): StampedBatches {
    const batches: Uint8Array[] = []
    let next = stamp.baseOffset
    let bytes = 0
    let atOnce = false
    for (const { batch, acks, retries } of this.staged) {
      setBaseOffset(batch, 0, next)
      setLeaderEpoch(batch, 0, stamp.leaderEpoch)
      if (stamp.logAppendTimeMs >= 0) stampLogAppendTime(batch, 0, stamp.logAppendTimeMs)
      next = nextOffset(batch, 0)
      bytes += batch.length
      atOnce ||= acks === 1 || (retries !== null && retries.some((retry) => retry.acks === 1))
      batches.push(batch)
    }
    return { batches, baseOffset: stamp.baseOffset, endOffset: next, bytes, atOnce }
  }

  /** The staged batches were written. Acknowledges acks=1; acks=all waits for the high watermark. */
  written(stamp: BatchStamp, logStart: number): void {
    const { logAppendTimeMs } = stamp
    let baseOffset = stamp.baseOffset
    for (const { batch, acks, callback, retries } of this.staged) {
      const endOffset = nextOffset(batch, 0)
      this.settle(acks, { callback, baseOffset, endOffset, logAppendTimeMs }, logStart)
      for (const retry of retries ?? [])
        this.settle(retry.acks, { callback: retry.callback, baseOffset, endOffset, logAppendTimeMs }, logStart)
      baseOffset = endOffset
    }
    this.staged = []
  }

  private settle(acks: 0 | 1 | -1, waiter: Waiter, logStart: number): void {
    if (acks === -1) this.waiters.push(waiter)
    else if (acks === 1) this.responses.succeed(waiter, logStart)
  }

  /** Completes everything below the high watermark; with NOT_ENOUGH_REPLICAS_AFTER_APPEND if the ISR is smaller than `min.insync.replicas`. */
  passed(highWatermark: number, enoughReplicas: boolean, logStart: number): void {
    const error = enoughReplicas ? ErrorCode.NONE : ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND
    for (let waiter = this.waiters[this.head]; waiter !== undefined; waiter = this.waiters[this.head]) {
      if (waiter.endOffset > highWatermark) break
      this.head++
      if (error === ErrorCode.NONE) this.responses.succeed(waiter, logStart)
      else this.responses.fail(waiter.callback, error)
    }
    this.compact()
  }

  failAll(error: ErrorCode): void {
    this.failStaged(error)
    for (let at = this.head; at < this.waiters.length; at++)
      this.responses.fail((this.waiters[at] as Waiter).callback, error)
    this.waiters = []
    this.head = 0
  }

  failStaged(error: ErrorCode): void {
    const staged = this.staged
    this.staged = []
    for (const { callback, retries } of staged) {
      this.responses.fail(callback, error)
      for (const retry of retries ?? []) this.responses.fail(retry.callback, error)
    }
  }

  private compact(): void {
    if (this.head === this.waiters.length) {
      this.waiters = []
      this.head = 0
    } else if (this.head >= LIMITS.queueCompactionEntries && this.head * 2 >= this.waiters.length) {
      this.waiters = this.waiters.slice(this.head)
      this.head = 0
    }
  }
}

/** Whether two batches have the same producer, producer epoch and sequence numbers. */
function isSame(one: Uint8Array, other: Uint8Array): boolean {
  return (
    producerId(one, 0) === producerId(other, 0) &&
    producerEpoch(one, 0) === producerEpoch(other, 0) &&
    baseSequence(one, 0) === baseSequence(other, 0) &&
    lastOffsetDelta(one, 0) === lastOffsetDelta(other, 0)
  )
}

import { assert, type Clock, ErrorCode, LIMITS } from '@millrace/base'
import {
  baseSequence,
  lastOffsetDelta,
  nextOffset,
  producerEpoch,
  producerId,
  setBaseOffset,
  setLeaderEpoch,
  setLogAppendTime,
} from '@millrace/records'
import type { AcksOnePolicy } from '@millrace/replication'

/** A produced batch that is waiting to be written at the end of the event loop turn. */
interface StagedBatch {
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
export interface AssignedBatches {
  readonly batches: readonly Uint8Array[]
  readonly baseOffset: number
  readonly endOffset: number
  readonly bytes: number
  /** Whether any of the batches has acks=1, and so must not stay buffered in memory. */
  readonly writeThrough: boolean
}

export interface OffsetAssignment {
  /** How many staged batches to write, oldest first. Defaults to all. */
  readonly count?: number
  readonly baseOffset: number
  readonly leaderEpoch: number
  /** The time of the append; -1 keeps the timestamps of the producers. */
  readonly logAppendTimeMs: number
}

/**
 * The produce requests of one partition. They are staged until the end of the event loop turn, then wait in offset
 * order for the high watermark. Requests survive a leader epoch change only if this broker also leads the very next
 * epoch.
 */
export class ProduceQueue {
  /** The follower whose acknowledgment the replica is handling, or -1. */
  acknowledging = -1
  private readonly responses: AppendResponses
  private staged: StagedBatch[] = []
  private bytes = 0
  private waiters: Waiter[] = []
  /** Waiters before this index are completed. */
  private head = 0
  /** The offset up to which `markStored` has updated the waiters' metrics. */
  private storedEnd = 0

  constructor(responses: AppendResponses) {
    this.responses = responses
  }

  get stagedCount(): number {
    return this.staged.length
  }

  get stagedBytes(): number {
    return this.bytes
  }

  get stagedBatches(): Uint8Array[] {
    return this.staged.map(({ batch }) => batch)
  }

  get hasAcksOne(): boolean {
    return this.staged.some(({ acks }) => acks === 1)
  }

  get firstStagedBytes(): number {
    return this.staged[0]?.batch.length ?? 0
  }

  get parkedCount(): number {
    return this.waiters.length - this.head
  }

  /** The end of the last acks=1 batch that waits for the high watermark, or null if there is none. */
  get parkedAcksOneEnd(): number | null {
    return this.waiters.findLast((waiter, at) => at >= this.head && isAcksOne(waiter))?.endOffset ?? null
  }

  stage(batch: Uint8Array, acks: 0 | 1 | -1, callback: AppendCallback): void {
    this.staged.push({ batch, acks, callback, retries: null })
    this.bytes += batch.length
    if (callback.progress !== undefined) callback.progress.unstored++
  }

  /**
   * Handles a producer's retry of a batch that is still staged. The retry is attached to the original batch, and
   * receives the same response.
   */
  addRetry(batch: Uint8Array, acks: 0 | 1 | -1, callback: AppendCallback): void {
    const first = this.staged.findLast((staged) => isSame(staged.batch, batch))
    assert(first !== undefined, `producer ${producerId(batch, 0)} retries a batch that is not staged`)
    first.retries ??= []
    first.retries.push({ acks, callback })
  }

  /** Parks a retry whose original batch is written but not yet committed. */
  park(waiter: Waiter): void {
    const { waiters } = this
    let at = waiters.length
    while (at > this.head && (waiters[at - 1] as Waiter).endOffset > waiter.endOffset) at--
    waiters.splice(at, 0, waiter)
  }

  /** Sets the offset and leader epoch of the batches in place. The CRC covers neither. */
  assignOffsets(assignment: OffsetAssignment): AssignedBatches {
    const batches: Uint8Array[] = []
    let next = assignment.baseOffset
    let bytes = 0
    let writeThrough = false
    for (const { batch, acks, retries } of this.staged.slice(0, assignment.count)) {
      setBaseOffset(batch, 0, next)
      setLeaderEpoch(batch, 0, assignment.leaderEpoch)
      if (assignment.logAppendTimeMs >= 0) setLogAppendTime(batch, 0, assignment.logAppendTimeMs)
      next = nextOffset(batch, 0)
      bytes += batch.length
      writeThrough ||= acks === 1 || (retries !== null && retries.some((retry) => retry.acks === 1))
      batches.push(batch)
    }
    return { batches, baseOffset: assignment.baseOffset, endOffset: next, bytes, writeThrough }
  }

  /**
   * Called after the batches are written. Acknowledges acks=1 requests if the policy allows it, and leaves the others
   * waiting for the high watermark. Returns the end of the last acknowledged batch, or null if there is none.
   */
  written(assignment: OffsetAssignment, logStart: number, policy: AcksOnePolicy = 'acknowledge'): number | null {
    const { logAppendTimeMs } = assignment
    let acknowledgedEnd: number | null = null
    const completeOrPark = (acks: 0 | 1 | -1, waiter: Waiter): void => {
      if (acks === 0) return
      if (acks === -1) this.waiters.push(waiter)
      else if (policy !== 'acknowledge') this.waiters.push({ ...waiter, callback: withUnknownOutcome(waiter.callback) })
      else {
        this.responses.succeed(waiter, logStart)
        acknowledgedEnd = waiter.endOffset
      }
    }
    let baseOffset = assignment.baseOffset
    this.storedEnd = Math.min(this.storedEnd, baseOffset)
    for (const { batch, acks, callback, retries } of this.staged.splice(0, assignment.count ?? Infinity)) {
      this.bytes -= batch.length
      const endOffset = nextOffset(batch, 0)
      completeOrPark(acks, { callback, baseOffset, endOffset, logAppendTimeMs })
      for (const retry of retries ?? [])
        completeOrPark(retry.acks, { callback: retry.callback, baseOffset, endOffset, logAppendTimeMs })
      baseOffset = endOffset
    }
    return acknowledgedEnd
  }

  /** Updates the waiters' metrics to show that the batches below `endOffset` are on the leader's disk. */
  markStored(endOffset: number, clock: Clock): void {
    let nowUs = 0
    for (let at = this.waiters.length - 1; at >= this.head; at--) {
      const waiter = this.waiters[at] as Waiter
      if (waiter.endOffset <= this.storedEnd) break
      const { progress } = waiter.callback
      if (waiter.endOffset > endOffset || progress === undefined) continue
      progress.unstored--
      progress.storedUs = nowUs ||= clock.monotonicUs()
    }
    this.storedEnd = Math.max(this.storedEnd, endOffset)
  }

  /**
   * Completes the requests below the high watermark. They fail with NOT_ENOUGH_REPLICAS_AFTER_APPEND if the ISR is
   * below `min.insync.replicas`.
   */
  completeUpTo(highWatermark: number, enoughReplicas: boolean, logStart: number): void {
    const error = enoughReplicas ? ErrorCode.NONE : ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND
    for (let waiter = this.waiters[this.head]; waiter !== undefined; waiter = this.waiters[this.head]) {
      if (waiter.endOffset > highWatermark) break
      this.head++
      if (waiter.callback.progress !== undefined) waiter.callback.progress.lastFollower = this.acknowledging
      if (error === ErrorCode.NONE) this.responses.succeed(waiter, logStart)
      else this.responses.fail(waiter.callback, error)
    }
    this.compact()
  }

  /** Acknowledges the acks=1 requests that wait for the high watermark. */
  completeAcksOne(logStart: number): void {
    const waiters = this.waiters.slice(this.head)
    for (const waiter of waiters.filter(isAcksOne)) this.responses.succeed(waiter, logStart)
    this.waiters = waiters.filter((waiter) => !isAcksOne(waiter))
    this.head = 0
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
    this.bytes = 0
    for (const { callback, retries } of staged) {
      this.responses.fail(callback, error)
      for (const retry of retries ?? []) this.responses.fail(retry.callback, error)
    }
  }

  checkInvariants(highWatermark: number, logEnd: number): void {
    let previousEnd = 0
    for (const { endOffset } of this.waiters.slice(this.head)) {
      assert(endOffset >= previousEnd, 'produce requests do not wait in offset order')
      assert(endOffset > highWatermark, 'a produce request still waits for a committed batch')
      assert(endOffset <= logEnd, 'a produce request waits for a batch that is not in the log')
      previousEnd = endOffset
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

/**
 * Wraps an append callback to report NOT_LEADER_OR_FOLLOWER as REQUEST_TIMED_OUT. It is used for acks=1 batches that
 * wait for the high watermark. Such a batch may already be in the log, but clients take NOT_LEADER_OR_FOLLOWER to mean
 * that it was not written.
 */
export function withUnknownOutcome(callback: AppendCallback): AppendCallback {
  const wrapped: AppendCallback = (error, ...result) =>
    callback(error === ErrorCode.NOT_LEADER_OR_FOLLOWER ? ErrorCode.REQUEST_TIMED_OUT : error, ...result)
  wrapped.progress = callback.progress
  wrapped.isAcksOne = true
  return wrapped
}

function isAcksOne({ callback }: Waiter): boolean {
  return callback.isAcksOne === true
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

/**
 * Receives the result of an append. `baseOffset`, `logStart` and `logAppendTimeMs` are -1 if unknown, as they are after
 * most errors.
 */
export type AppendCallback = ((
  error: ErrorCode,
  baseOffset: number,
  logStart: number,
  logAppendTimeMs: number,
  /** Explains the error, if the code alone doesn't. */
  message?: string,
) => void) & { progress?: AppendProgress | undefined; isAcksOne?: boolean }

/**
 * Records what a produce request waited for. It is used only for metrics. All batches of a request share one object, so
 * it ends up with the slowest batch's times.
 */
export interface AppendProgress {
  /** When the transaction coordinator last verified a batch, or 0 for a non-transactional request. */
  verifiedUs: number
  /** The number of batches that wait for the leader's disk. */
  unstored: number
  /** When the leader's disk last finished a batch. */
  storedUs: number
  /** The follower whose acknowledgement committed the last batch, or -1 if the commit had another trigger. */
  lastFollower: number
}

interface Appended {
  readonly callback: AppendCallback
  readonly baseOffset: number
  readonly logAppendTimeMs: number
}

interface AppendResponse extends Appended {
  readonly error: ErrorCode
  readonly logStart: number
  /** Explains a rejection if the error code alone does not. */
  readonly message?: string
}

/**
 * The responses to appends. They are delivered at the end of the turn, after the batches were sent to the followers,
 * and in the order in which they were added.
 */
export class AppendResponses {
  private pending: AppendResponse[] = []
  private readonly schedule: () => void

  constructor(schedule: () => void) {
    this.schedule = schedule
  }

  succeed({ callback, baseOffset, logAppendTimeMs }: Appended, logStart: number): void {
    this.add({ callback, error: ErrorCode.NONE, baseOffset, logStart, logAppendTimeMs })
  }

  fail(callback: AppendCallback, error: ErrorCode): void {
    assert(error !== ErrorCode.NONE, 'a failed append is acknowledged')
    this.add({ callback, error, baseOffset: -1, logStart: -1, logAppendTimeMs: -1 })
  }

  /** Queues the response for a batch that the log has rejected. It includes the log start offset. */
  reject(rejection: Required<Pick<AppendResponse, 'callback' | 'error' | 'message' | 'logStart'>>): void {
    this.add({ ...rejection, baseOffset: -1, logAppendTimeMs: -1 })
  }

  add(pending: AppendResponse): void {
    if (this.pending.length === 0) this.schedule()
    this.pending.push(pending)
  }

  deliver(): void {
    const batch = this.pending
    if (batch.length === 0) return
    this.pending = []
    for (const { callback, error, baseOffset, logStart, logAppendTimeMs, message } of batch)
      callback(error, baseOffset, logStart, logAppendTimeMs, message)
  }
}

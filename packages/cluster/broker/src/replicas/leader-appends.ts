import { assert, ErrorCode, type Timer, type World } from '@millrace/base'
import type { BatchOrigin, ProducerCheckResult } from '@millrace/transactions'
import { isControl } from '@millrace/records'
import type { PartitionInput } from '@millrace/replication'
import type { FlushMode } from '@millrace/storage'
import type { AcknowledgedRecords } from '../directories/acknowledged-records.ts'
import type { FencingRisk } from '../health/self-suspicion.ts'
import type { BrokerCounters } from '../metrics.ts'
import type { PendingReplicas } from '../turn.ts'
import type { ProducedBatches } from '../types.ts'
import { admittedCount } from './admitted-batches.ts'
import type { GuardedLog } from './guarded-log.ts'
import {
  type AppendCallback,
  type AppendResponses,
  type OffsetAssignment,
  ProduceQueue,
  withUnknownOutcome,
} from './produce-queue.ts'
import type { WritableReplica } from './replica-state.ts'

/**
 * How long staged batches wait for a disk that makes no progress. By then their clients have timed out and may retry.
 */
const MAX_WAIT_US = 30_000_000

export interface LeaderAppendsDeps {
  readonly world: World
  readonly flushMode: FlushMode
  readonly counters: BrokerCounters
  readonly acknowledged: AcknowledgedRecords
  readonly responses: AppendResponses
  readonly pending: PendingReplicas
  readonly membership: { readonly fencingRisk: FencingRisk }
}

/**
 * Handles the batches produced to a leader. They are staged on arrival and written together at the end of the event
 * loop turn. They stay staged, and their requests wait, while the disk is overloaded, a truncation is pending, or a
 * handover holds acks=1 writes.
 */
export class LeaderAppends implements ProducedBatches {
  private readonly replica: WritableReplica
  private readonly deps: LeaderAppendsDeps
  private readonly log: GuardedLog
  private readonly queue: ProduceQueue
  /** The callers of `awaitDrain`, each with the number of staged batches that it waits for. */
  private waiting: { count: number; readonly done: () => void }[] = []
  /** The timeout for staged batches that are waiting for the disk. */
  private timer: Timer | null = null
  /** Whether the staged batches wait for the state machine to stop holding acks=1 writes. */
  private isHeld = false

  constructor(replica: WritableReplica, deps: LeaderAppendsDeps, log: GuardedLog) {
    this.replica = replica
    this.deps = deps
    this.log = log
    this.queue = new ProduceQueue(deps.responses)
  }

  /** How many produce requests wait for the high watermark. */
  get parkedCount(): number {
    return this.queue.parkedCount
  }

  get knownProducers(): ProducedBatches['knownProducers'] {
    return this.replica.producers
  }

  get hasStaged(): boolean {
    return this.queue.stagedCount > 0
  }

  appendRejection(acks: 0 | 1 | -1): ErrorCode {
    const { replica } = this
    const error = replica.leaderError()
    if (error !== ErrorCode.NONE) return error
    // Reject writes to a topic that is being mirrored or restored. The error is retriable, so clients keep trying until
    // the topic becomes writable.
    if (replica.settings.mirror !== null || replica.settings.isLoading) return ErrorCode.NOT_ENOUGH_REPLICAS
    if (replica.unwritable || replica.directory.unwritableReason !== null) return ErrorCode.KAFKA_STORAGE_ERROR
    return acks === -1 && !replica.machine.enoughReplicas ? ErrorCode.NOT_ENOUGH_REPLICAS : ErrorCode.NONE
  }

  append(batch: Uint8Array, requestedAcks: 0 | 1 | -1, callback: AppendCallback, origin: BatchOrigin = 'client'): void {
    const { replica, deps, queue } = this
    const acks = this.effectiveAcks(requestedAcks)
    // A topic that is about to be deleted still accepts markers, so that open transactions can end.
    const isClosed = replica.settings.closure === 'deleting' && !isControl(batch, 0)
    const error = isClosed ? ErrorCode.NOT_ENOUGH_REPLICAS : this.appendRejection(acks)
    if (error !== ErrorCode.NONE) {
      deps.counters.refusedAppends++
      replica.producers.refused(batch)
      const message = replica.settings.writeRefusal
      if (message === null) return deps.responses.fail(callback, error)
      return deps.responses.reject({ callback, error, message, logStart: replica.logStart })
    }
    const verdict = replica.producers.check(batch, origin, replica.settings)
    const respond = acks === requestedAcks ? callback : withUnknownOutcome(callback)
    if (verdict.outcome !== 'accepted') return this.respondWithoutWrite(verdict, batch, acks, respond)
    queue.stage(batch, acks, respond)
    if (queue.stagedCount === 1) deps.pending.addWriter(this)
  }

  /**
   * Treats acks=1 as acks=all if the leader is the only in-sync replica. With an ISR of one, Kafka makes a record
   * readable as soon as it is acknowledged, and applications rely on this. Here a record becomes readable only once it
   * is on disk, so we delay the acknowledgement until then.
   *
   * We keep acks=1 while an ISR expansion is pending. If no controller is available to confirm the expansion, the high
   * watermark could be stuck.
   *
   * A leader that may have been replaced also waits for its followers, because a new leader would discard the record.
   */
  private effectiveAcks(acks: 0 | 1 | -1): 0 | 1 | -1 {
    const { machine } = this.replica
    if (acks === 1 && this.mayBeReplaced) return -1
    return acks === 1 && machine.isr.length === 1 && !machine.isrPending && machine.enoughReplicas ? -1 : acks
  }

  /** Followers leave a leader as soon as they learn that it was fenced. */
  private get mayBeReplaced(): boolean {
    const { fencingRisk } = this.deps.membership
    return fencingRisk === 'likely' || (fencingRisk === 'possible' && this.replica.machine.followers.length === 0)
  }

  /** Responds to an idempotent producer's batch that is a duplicate or out of sequence. */
  private respondWithoutWrite(
    verdict: ProducerCheckResult,
    batch: Uint8Array,
    acks: 0 | 1 | -1,
    callback: AppendCallback,
  ): void {
    const { queue } = this
    const { responses, counters } = this.deps
    if (verdict.outcome === 'staged') return queue.addRetry(batch, acks, callback)
    if (verdict.outcome === 'refused') {
      counters.refusedAppends++
      const { error, message } = verdict
      return responses.reject({ callback, error, message, logStart: this.replica.logStart })
    }
    if (verdict.outcome === 'accepted' || acks === 0) return
    // Repeat the original response, including the append time if the topic uses LogAppendTime.
    const logAppendTimeMs = this.replica.settings.logAppendTime ? verdict.timestampMs : -1
    const { baseOffset, lastOffset } = verdict
    const { highWatermark, enoughReplicas } = this.replica.machine
    const { logStart } = this.replica
    // With acks=1, acknowledge the duplicate now, unless a process crash or a handover could still lose the original
    // batch. In that case, wait for the high watermark as with acks=all.
    if (acks === 1 && this.replica.machine.acksOnePolicy === 'acknowledge' && !this.log.mayLose(lastOffset + 1)) {
      // Write out the original batch first. If it was sent with acks=all, it may still be only in memory.
      if (!this.log.preserve(lastOffset + 1)) return responses.fail(callback, ErrorCode.KAFKA_STORAGE_ERROR)
      this.acknowledged(lastOffset + 1)
      return responses.succeed({ callback, baseOffset, logAppendTimeMs }, logStart)
    }
    queue.park({ callback, baseOffset, endOffset: lastOffset + 1, logAppendTimeMs })
    queue.completeUpTo(highWatermark, enoughReplicas, logStart)
  }

  /** Writes as many of the staged batches as the log admits. The others wait for the disk. */
  writeAdmitted(): void {
    const { queue } = this
    const { log } = this.replica
    this.isHeld = this.replica.machine.acksOnePolicy === 'hold' && queue.hasAcksOne
    if (this.isHeld) return
    for (let hasWritten = false; queue.stagedCount > 0 && !this.log.appendsBlocked; hasWritten = true) {
      // Write nothing while a truncation is pending, because a crash would lose records acknowledged with acks=1.
      const count = log.truncating ? 0 : admittedCount(log, queue.stagedBatches, queue.stagedBytes)
      if (count === 0) return this.delay(hasWritten)
      this.write(count)
    }
  }

  /** Writes the first `count` staged batches, schedules their replication, and acknowledges those with acks=1. */
  private write(count: number): void {
    const { queue, replica, deps } = this
    const error = replica.leaderError()
    if (error !== ErrorCode.NONE) return this.failStaged(error)
    const { log, machine, settings } = replica
    const nowMs = deps.world.clock.wallMs()
    const assignment: OffsetAssignment = {
      count,
      baseOffset: log.endOffset,
      leaderEpoch: machine.leaderEpoch,
      logAppendTimeMs: settings.logAppendTime ? nowMs : -1,
    }
    const written = queue.assignOffsets(assignment)
    // `writeThrough` is set for acks=1 batches, because once acknowledged they must survive a process crash.
    if (!this.log.tryAppend(written.batches, nowMs, written.writeThrough))
      return this.failStaged(ErrorCode.KAFKA_STORAGE_ERROR)
    const { endOffset } = log
    if (endOffset !== written.endOffset)
      assert(false, `log ends at ${endOffset} after a write up to ${written.endOffset}`)
    deps.counters.leaderAppends++
    deps.counters.producedBatches += written.batches.length
    deps.counters.producedBytes += written.bytes
    const acknowledgedEnd = queue.written(assignment, this.replica.logStart, machine.acksOnePolicy)
    if (acknowledgedEnd !== null) this.acknowledged(acknowledgedEnd)
    if (deps.flushMode === 'pagecache') queue.markStored(endOffset, deps.world.clock)
    if (queue.stagedCount > 0) replica.producers.keepStaged(queue.stagedBatches)
    this.drained(count)
    replica.appended(endOffset)
  }

  private acknowledged(endOffset: number): void {
    this.replica.machine.acknowledge(endOffset)
    this.deps.acknowledged.add(this.replica.log, endOffset)
  }

  /** Schedules the held batches if the hold has ended. Call it after every step of the state machine. */
  releaseHeld(): void {
    if (!this.isHeld || this.replica.machine.acksOnePolicy === 'hold') return
    this.isHeld = false
    this.resume()
  }

  /**
   * Acknowledges the acks=1 batches that wait for a high watermark that stands still below `min.insync.replicas`.
   * Otherwise their producers would time out and write them again. Returns false if it must be called again soon.
   */
  releaseStranded(): boolean {
    const { queue, log } = this
    const { machine } = this.replica
    if (queue.parkedCount === 0 || machine.enoughReplicas || machine.isrPending) return true
    const end = queue.parkedAcksOneEnd
    if (end === null) return true
    const leads = this.appendRejection(1) === ErrorCode.NONE && !this.mayBeReplaced
    if (!leads || machine.acksOnePolicy !== 'acknowledge' || log.mayLose(end) || !log.preserve(end)) return false
    this.acknowledged(end)
    queue.completeAcksOne(this.replica.logStart)
    return true
  }

  awaitDrain(done: () => void): boolean {
    const { stagedCount: count, stagedBytes, firstStagedBytes } = this.queue
    const { log } = this.replica
    if (count === 0 || (!log.truncating && log.admit(firstStagedBytes, stagedBytes) >= stagedBytes)) return false
    this.waiting.push({ count, done })
    return true
  }

  private delay(hasWritten: boolean): void {
    this.deps.pending.delay(this, hasWritten)
    this.timer ??= this.deps.world.timers.after(MAX_WAIT_US, () => this.failStaged(ErrorCode.REQUEST_TIMED_OUT))
  }

  /** Called when the first `count` staged batches have left the queue. */
  private drained(count = Infinity): void {
    this.timer?.cancel()
    this.timer = null
    const { waiting } = this
    if (waiting.length === 0) return
    this.waiting = waiting.filter((waiter) => (waiter.count -= count) > 0)
    for (const waiter of waiting) if (waiter.count <= 0) waiter.done()
  }

  /**
   * Writes the staged batches now, or fails them if the log cannot accept them. Call it before this leader begins a new
   * epoch. If batches stayed staged across epochs, this could happen:
   *
   * 1. A coordinator stages an offset commit in epoch 4, and the write waits for a slow disk.
   * 2. Epoch 5 begins, and the coordinator reloads its state from the log.
   * 3. The commit is written. It is now in the log, but missing from the coordinator's state.
   */
  writeOrFailStaged(): void {
    const { directory, log } = this.replica
    const mustWait = this.log.appendsBlocked || directory.overloaded || log.truncating
    if (this.hasStaged && !mustWait) this.write(this.queue.stagedCount)
    if (this.queue.stagedCount > 0) this.failStaged(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }

  /**
   * Updates the metrics that show why produce requests are waiting. Call it with each input before the state machine
   * processes that input.
   */
  observe(input: PartitionInput): void {
    this.queue.acknowledging = input.kind === 'ack' ? input.from : -1
    if (input.kind === 'durable') this.queue.markStored(input.endOffset, this.deps.world.clock)
  }

  /** Completes the produce requests below the high watermark. */
  completeCommitted(): void {
    const { highWatermark, enoughReplicas } = this.replica.machine
    const { logStart } = this.replica
    this.queue.completeUpTo(highWatermark, enoughReplicas, logStart)
  }

  /** Fails all produce requests that are staged or wait for the high watermark. */
  failAll(error: ErrorCode): void {
    this.deps.counters.refusedAppends += this.queue.stagedCount
    this.queue.failAll(error)
    this.replica.producers.dropStaged()
    this.drained()
  }

  private failStaged(error: ErrorCode): void {
    this.deps.counters.refusedAppends += this.queue.stagedCount
    this.queue.failStaged(error)
    this.replica.producers.dropStaged()
    this.drained()
  }

  checkInvariants(): void {
    const { queue } = this
    const { machine, log } = this.replica
    assert(machine.role === 'leader' || queue.stagedCount + queue.parkedCount === 0, 'a follower has produce requests')
    assert(queue.stagedCount > 0 || this.waiting.length === 0, 'a producer waits for an empty queue to drain')
    queue.checkInvariants(machine.highWatermark, log.endOffset)
  }

  /** Schedules the staged batches once the log accepts writes again. */
  resume(): void {
    if (this.queue.stagedCount > 0) this.deps.pending.addWriter(this)
  }
}

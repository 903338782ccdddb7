import { ErrorCode, type World, totalLength } from '@millrace/base'
import { baseOffset, nextOffset, setLeaderEpoch, clearDeleteHorizon, hasDeleteHorizon } from '@millrace/records'
import type { MirrorSource } from '@millrace/settings'
import type { ProducerView } from '@millrace/transactions'
import { type TopicClosure } from '@millrace/metadata'
import type { BrokerCounters } from '../metrics.ts'
import type { PendingReplicas } from '../turn.ts'
import type { CopiedLog, LoadedLog } from '../types.ts'
import { checkReplicatedBatches } from './batch-check.ts'
import type { GuardedLog } from './guarded-log.ts'
import type { WritableReplica } from './replica-state.ts'

interface MirrorAppendsDeps {
  readonly world: World
  readonly counters: BrokerCounters
  readonly pending: PendingReplicas
}

/**
 * Appends the batches that a leader mirrors from another cluster or loads from a restore point. They keep their
 * offsets, and are replicated as usual.
 *
 * The caller keeps batches that the disk refuses, and retries. Other writers would use up all room between two retries,
 * so this class waits in their queue, and saves its turn for the next retry.
 */
export class MirrorAppends implements CopiedLog, LoadedLog {
  private readonly replica: WritableReplica
  private readonly deps: MirrorAppendsDeps
  private readonly log: GuardedLog
  /** The size of the refused append that waits for its turn, or 0. */
  private waitingBytes = 0
  private hasTurn = false

  constructor(replica: WritableReplica, deps: MirrorAppendsDeps, log: GuardedLog) {
    this.replica = replica
    this.deps = deps
    this.log = log
  }

  get source(): MirrorSource | null {
    return this.replica.settings.mirror
  }

  get isLoading(): boolean {
    return this.replica.settings.isLoading
  }

  get committedEnd(): number | null {
    const { replica } = this
    if (replica.leaderError() !== ErrorCode.NONE) return null
    return replica.machine.canServeLatest ? replica.machine.highWatermark : -1
  }

  get closure(): TopicClosure | null {
    return this.replica.settings.closure
  }

  get endOffset(): number {
    return this.replica.log.endOffset
  }

  get isCompacted(): boolean {
    return this.replica.settings.config.cleanupPolicy.includes('compact')
  }

  get deleteRetentionMs(): number {
    return this.replica.settings.config.deleteRetentionMs
  }

  get writtenMs(): number {
    return this.log.writtenMs
  }

  get isBlank(): boolean {
    const { log, producers } = this.replica
    return log.logStart === log.endOffset && producers.size === 0
  }

  get isStateReplicated(): boolean {
    const { image, machine, log } = this.replica
    const following = machine.followers.filter(({ durableEnd }) => durableEnd >= log.logStart)
    if (this.log.appendsBlocked) return false
    return image.isr.every((id) => id === image.leader || following.some(({ brokerId }) => brokerId === id))
  }

  inheritProducers(state: Uint8Array): boolean {
    if (!this.isBlank || !this.isLoading || this.replica.leaderError() !== ErrorCode.NONE) return false
    this.log.inheritProducers(state)
    // Restart the replication sessions, because followers receive the producer state only when a session starts.
    this.replica.endSessions()
    return true
  }

  openTransactions(): readonly ProducerView[] {
    const open: ProducerView[] = []
    for (const producer of this.replica.producers.all()) {
      if (producer.txnStartOffset < 0) break
      open.push(producer)
    }
    return open
  }

  /** Appends mirrored batches, overwriting their leader epoch in place. */
  append(batches: readonly Uint8Array[]): ErrorCode {
    const { replica } = this
    const { machine } = replica
    if (this.closure !== null) return ErrorCode.REQUEST_TIMED_OUT
    const error = this.appendRejection(batches, { isAllowed: this.source !== null })
    if (error !== ErrorCode.NONE) return error
    let next = replica.log.endOffset
    for (const batch of batches) {
      if (baseOffset(batch, 0) !== next) return ErrorCode.OFFSET_OUT_OF_RANGE
      setLeaderEpoch(batch, 0, machine.leaderEpoch)
      next = nextOffset(batch, 0)
    }
    return this.write(batches)
  }

  load(batches: readonly Uint8Array[]): ErrorCode {
    const { log, machine } = this.replica
    const error = this.appendRejection(batches, { isAllowed: this.isLoading })
    if (error !== ErrorCode.NONE) return error
    const { endOffset, lastEpoch } = log
    const expected = { endOffset, lastEpoch, maxEpoch: machine.leaderEpoch, empty: log.logStart === endOffset }
    if (checkReplicatedBatches(batches, expected).problem !== null) return ErrorCode.CORRUPT_MESSAGE
    return this.write(batches.map(withoutDeleteHorizon))
  }

  writeAdmitted(): void {
    const { waitingBytes: bytes, replica, deps } = this
    if (bytes === 0 || this.hasTurn || replica.leaderError() !== ErrorCode.NONE) return
    this.hasTurn = replica.log.admit(bytes, bytes) >= bytes && deps.pending.reserve(bytes)
    if (!this.hasTurn) deps.pending.delay(this, false)
  }

  private write(batches: readonly Uint8Array[]): ErrorCode {
    const { replica, deps, log } = this
    this.waitingBytes = 0
    this.hasTurn = false
    if (!log.tryAppend(batches, deps.world.clock.wallMs())) return ErrorCode.KAFKA_STORAGE_ERROR
    deps.counters.leaderAppends++
    replica.appended(replica.log.endOffset)
    return ErrorCode.NONE
  }

  private appendRejection(batches: readonly Uint8Array[], { isAllowed }: { readonly isAllowed: boolean }): ErrorCode {
    const { replica } = this
    const error = replica.leaderError()
    if (error !== ErrorCode.NONE) return error
    if (!isAllowed) return ErrorCode.POLICY_VIOLATION
    if (replica.unwritable || replica.directory.unwritableReason !== null) return ErrorCode.KAFKA_STORAGE_ERROR
    const bytes = totalLength(batches)
    if (this.log.appendsBlocked || replica.log.truncating) return ErrorCode.REQUEST_TIMED_OUT
    if (this.hasTurn || replica.log.admit(bytes, bytes) >= bytes) return ErrorCode.NONE
    this.waitingBytes = bytes
    this.deps.pending.delay(this, false)
    return ErrorCode.REQUEST_TIMED_OUT
  }
}

/**
 * Returns the batch without its delete horizon, so that the retention of its tombstones starts over. A restore point
 * can contain values that compaction had already removed, and the tombstones must survive until compaction has removed
 * those values again.
 */
function withoutDeleteHorizon(batch: Uint8Array): Uint8Array {
  if (!hasDeleteHorizon(batch, 0)) return batch
  const copy = new Uint8Array(batch)
  clearDeleteHorizon(copy, 0)
  return copy
}

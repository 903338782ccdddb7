import type { ReplicaInspection } from '@millrace/broker'
import { assertInvariant } from './assert-invariant.ts'
import type { PartitionModel } from './partition-model.ts'
import type { ReplicaMirror } from './replica-mirror.ts'

/** The state of a running replica after its last step. */
export class ReplicaWatch {
  readonly replica: ReplicaInspection
  readonly model: PartitionModel
  readonly mirror: ReplicaMirror
  /** The name of the process. */
  readonly incarnation: string
  /** The broker epoch of the process. */
  brokerEpoch = -1
  steps = -1
  pass = 0
  leaderEpoch = -1
  highWatermark = 0
  logStart = 0
  generation = -1
  /** What `hasMinInSync` was after the last step. */
  hadMinInSync = false
  /** The epoch in which the replica leads, or -1 if it is not the leader. */
  leads = -1
  checked = 0

  constructor(deps: Pick<ReplicaWatch, 'replica' | 'model' | 'mirror' | 'incarnation'>) {
    this.replica = deps.replica
    this.model = deps.model
    this.mirror = deps.mirror
    this.incarnation = deps.incarnation
  }

  get name(): string {
    return `${this.incarnation} ${this.model.name}`
  }

  /** Whether the leader's confirmed ISR is large enough to commit records. */
  get hasMinInSync(): boolean {
    const { confirmedIsr, minInsyncReplicas } = this.replica.machine.inspection
    return confirmedIsr.length >= minInsyncReplicas
  }

  /** Reads what has changed in the log. */
  followLog(): void {
    const { replica, mirror, model } = this
    const { state, wiped } = mirror
    const how = mirror.next(replica.log)
    const before = mirror.follow(replica.log)
    const isElsewhere = mirror.directoryId !== replica.directory.directoryId
    mirror.state = 'live'
    mirror.directoryId = replica.directory.directoryId
    assertInvariant(
      mirror.problem === null || mirror.damaged,
      'LogIsWhole',
      () => `${this.name}: ${mirror.problem ?? ''}`,
    )
    if (before === null) return
    // A replica that was quarantined, or has lost its data, starts with a new log.
    const anew = how === 'recovered' || (how === 'opened' && (wiped || state === 'suspect' || state === 'lost'))
    // After a log directory fails, the broker creates an empty log in another directory.
    const made = how === 'opened' && isElsewhere ? 'elsewhere' : how
    model.reread(this, before, anew || made === 'on' || made === 'recovered' ? 'anew' : made)
  }

  /** Checks that a new leader neither serves nor reuses offsets that were deleted before its election. */
  checkDeleted(deletedEnd: number): void {
    const { logStart } = this.replica.log
    assertInvariant(
      logStart >= deletedEnd,
      'DeletedStaysDeleted',
      () => `${this.name} leads with log start ${logStart}, but the records below ${deletedEnd} were deleted`,
    )
  }

  /** Runs the checks that involve no other replica. */
  check(): void {
    this.replica.checkInvariants()
    this.replica.log.inspection.checkInvariants()
    const { name, mirror, replica } = this
    const { machine, log } = replica
    const openFrom = log.observer?.firstOpenOffset ?? Infinity
    assertInvariant(
      openFrom === mirror.transactions.firstOpenOffset || log.logStart > 0 || mirror.damaged,
      'TransactionsFollowLog',
      () =>
        `the oldest open transaction of ${name} begins at ${openFrom}, but in its log at ${mirror.transactions.firstOpenOffset}`,
    )
    const { highWatermark, leaderEpoch } = machine
    assertInvariant(
      leaderEpoch >= this.leaderEpoch,
      'EpochMonotonic',
      () => `the leader epoch of ${name} went back from ${this.leaderEpoch} to ${leaderEpoch}`,
    )
    assertInvariant(
      log.logStart <= highWatermark && highWatermark <= log.endOffset,
      'HighWatermarkInLog',
      () => `the high watermark of ${name} is ${highWatermark}, but its log is [${log.logStart},${log.endOffset})`,
    )
    assertInvariant(
      log.durableEnd <= log.endOffset,
      'DurableInLog',
      () => `${name} is durable up to ${log.durableEnd}, but its log ends at ${log.endOffset}`,
    )
    assertInvariant(
      log.generation !== this.generation || log.logStart >= this.logStart,
      'LogStartMonotonic',
      () => `the log start of ${name} went back from ${this.logStart} to ${log.logStart}`,
    )
  }
}

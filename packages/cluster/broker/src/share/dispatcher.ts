import { ErrorCode, restoreCount, type Timer, withoutRestoreGaps } from '@millrace/base'
import type { ShareSettings } from '@millrace/settings'
import { DeliveryMachine, type DeliveryOptions } from '@millrace/share'
import { Archiver } from './archiver.ts'
import { LockTimer } from './lock-timer.ts'
import { bytesOf, LogSlices } from './log-slices.ts'
import { logFields, followEpoch, type Leadership } from './deps.ts'
import type { LoadedState } from './state-loading.ts'
import { StateWriter, type WriterOwner } from './state-writer.ts'
import { type Acknowledgement, type Acquired, type AcquiredRange, type AcquireLimits, NOTHING } from './types.ts'

/**
 * A leader may deliver records for `LEASE_US` after the start of its last successful state write. A new leader reads
 * the state, which fences the old leader's writes, and then waits `HANDOVER_US` for the old lease to expire. The old
 * leader therefore cannot redeliver records that were finished under the new leader.
 */
const LEASE_US = 250_000
const HANDOVER_US = 300_000
/** How long an acknowledgement waits for an unavailable share coordinator. */
const ACKNOWLEDGE_TIMEOUT_US = 5_000_000
const DELETED =
  'records were deleted before the share group had handled them, so it continues without them; if retention deleted them, raise the retention of the topic'
const DISCARDED =
  'records have reached share.delivery.count.limit and are not delivered again: set errors.deadletterqueue.topic.name for the group to keep such records'

/** A reader's request for records. */
export interface Fetch {
  readonly reader: { readonly memberId: string; readonly isClosed: boolean }
  readonly limits: AcquireLimits
  readonly done: (acquired: Acquired) => void
}

export interface DispatcherOwner {
  /** Whether deleted records stay unfinished, and fetches fail, until the loss is accepted. */
  readonly stopsAtLoss: boolean
  /** Called when records may have become available, or the dispatcher may have become idle. */
  changed(): void
  fenced(error: ErrorCode): void
}

/** Runs a share partition's state machine, from loading its state until the leader or the state epoch changes. */
export class Dispatcher implements WriterOwner {
  readonly machine: DeliveryMachine
  readonly writer: StateWriter
  private readonly leadership: Leadership
  private readonly owner: DispatcherOwner
  private readonly archiver: Archiver
  private readonly locks: LockTimer
  private readonly slices: LogSlices
  /** The pending fetches, in order. The first may be waiting for a disk read. */
  private readonly fetches: Fetch[] = []
  private settings: ShareSettings
  private handover: Timer | null = null
  /** The end of the readable log: the high watermark, or the last stable offset for `read_committed`. */
  private readableEnd = 0
  private logStart = 0
  private replicaRevision: number | null = null
  private isServing = false
  private isReading = false
  private isEnded = false

  constructor(leadership: Leadership, state: LoadedState, owner: DispatcherOwner) {
    const { deps, key, replica } = leadership
    this.leadership = leadership
    this.owner = owner
    this.settings = deps.settingsFor(key.groupId)
    this.machine = new DeliveryMachine(state, this.deliveryOptions(), deps.counters)
    this.writer = new StateWriter(leadership, state.stateEpoch, this)
    this.archiver = new Archiver(leadership, this.writer, this)
    this.locks = new LockTimer(deps.world, this)
    this.slices = new LogSlices(replica, deps.budget)
    if (state.hasPredecessor)
      this.handover = deps.world.timers.after(HANDOVER_US, () => {
        this.handover = null
        this.changed()
      })
  }

  get hasRecords(): boolean {
    if (this.slices.isPending) return false
    return this.handover === null && !this.writer.isFailing && this.machine.nextOffset < this.readableEnd
  }

  /** Whether the dispatcher has no unsaved state or pending work, and so can be dropped. */
  get isIdle(): boolean {
    return this.writer.isIdle && this.machine.counts.archiving === 0
  }

  /** Applies the current settings and bounds of the log. Returns an error if the leadership has ended. */
  refresh(): ErrorCode {
    const { deps, key, replica } = this.leadership
    const { revision } = this.machine
    const replicaRevision = replica.revision
    const settings = deps.settingsFor(key.groupId)
    if (settings !== this.settings || replicaRevision === null || replicaRevision !== this.replicaRevision) {
      followEpoch(this.leadership)
      const { leaderEpoch } = this.leadership
      const { error, offset: start } = replica.earliestOffset(leaderEpoch)
      if (error !== ErrorCode.NONE) return error
      this.replicaRevision = replicaRevision
      if (settings !== this.settings) this.configure(settings)
      const limits = { maxBytes: 0, currentLeaderEpoch: leaderEpoch, isolation: settings.isolation, offsetsOnly: true }
      this.readableEnd = replica.fetchState(start, limits).readableEnd ?? 0
      this.logStart = start
    }
    if (!this.owner.stopsAtLoss || this.lacksOnlyGaps) this.machine.advanceLogStart(this.logStart)
    if (this.machine.revision !== revision) this.changed()
    return ErrorCode.NONE
  }

  acquire(fetch: Fetch): void {
    const sinceUs = this.leadership.deps.world.clock.monotonicUs() - this.writer.confirmedUs
    if (sinceUs < LEASE_US) return this.enqueue(fetch)
    this.writer.commit(0, (error) => (error === ErrorCode.NONE ? this.enqueue(fetch) : fetch.done(NOTHING)))
  }

  /** Applies the acknowledgements, or returns an error. `committed` is called only if they were applied. */
  acknowledge(member: string, list: readonly Acknowledgement[], committed: (error: ErrorCode) => void): ErrorCode {
    const { machine } = this
    const { revision } = machine
    const error = machine.acknowledge(member, list, this.locks.nowMs)
    if (error !== ErrorCode.NONE) return error
    this.changed()
    // Lock renewals are not persisted, so there may be nothing to commit.
    if (machine.revision === revision) committed(ErrorCode.NONE)
    else this.awaitCommit(committed)
    return ErrorCode.NONE
  }

  awaitCommit(committed: (error: ErrorCode) => void): void {
    this.writer.commit(ACKNOWLEDGE_TIMEOUT_US, committed)
  }

  giveBack(member: string, ranges: readonly AcquiredRange[]): void {
    this.machine.giveBack(member, ranges)
    this.changed()
  }

  releaseAll(member: string): void {
    this.refresh()
    this.machine.releaseAll(member)
    this.changed()
  }

  changed(): void {
    if (this.isEnded) return
    this.leadership.deps.world.stepped?.(this.machine)
    this.reportLostRecords()
    this.archiver.update()
    this.writer.update()
    this.locks.update()
    this.owner.changed()
  }

  fenced(error: ErrorCode): void {
    this.owner.fenced(error)
  }

  /**
   * Stops the dispatcher and invalidates all locks. Acknowledgements that are not already being written fail with
   * `error`.
   */
  end(error: ErrorCode): void {
    this.isEnded = true
    this.handover?.cancel()
    this.locks.cancel()
    this.archiver.end()
    this.slices.clear()
    this.writer.end(error)
    for (const { done } of this.fetches.splice(0)) done(NOTHING)
  }

  /** The number of offsets from the first available record to the log start. */
  private get deletedOffsets(): number {
    return Math.max(0, this.logStart - this.machine.availableFrom(0))
  }

  /** Whether the deleted offsets are those that restores have skipped, which never had records. */
  private get lacksOnlyGaps(): boolean {
    const { deps, key } = this.leadership
    const offsets = this.deletedOffsets
    return offsets > 0 && withoutRestoreGaps(offsets, restoreCount(deps.image.topics.get(key.topicId))) === 0
  }

  private reportLostRecords(): void {
    const { machine, leadership } = this
    const { log } = leadership.deps
    if (machine.discarded !== null) log.warn('discarded', { ...logFields(leadership), ...machine.discarded }, DISCARDED)
    if (machine.deleted !== null) log.warn('deleted', { ...logFields(leadership), ...machine.deleted }, DELETED)
    machine.discarded = null
    machine.deleted = null
  }

  private deliveryOptions(): DeliveryOptions {
    const { deps, key } = this.leadership
    return { ...this.settings, hasDeadLetters: deps.deadLetters.isEnabled(key.groupId) }
  }

  private configure(settings: ShareSettings): void {
    if (settings.isolation !== this.settings.isolation) this.slices.clear()
    this.settings = settings
    this.machine.configure(this.deliveryOptions())
  }

  private enqueue(fetch: Fetch): void {
    if (this.isEnded) return fetch.done(NOTHING)
    this.fetches.push(fetch)
    this.serve()
  }

  /**
   * Serves the fetches in order. It guards against reentry, because callbacks may add fetches and reads may complete
   * synchronously.
   */
  private serve(): void {
    if (this.isServing) return
    this.isServing = true
    while (!this.isReading && this.fetches.length > 0) {
      const needsRead =
        this.hasRecords && this.deletedOffsets === 0 && this.slices.find(this.machine.nextOffset) === undefined
      if (needsRead) this.read()
      else this.deliver()
    }
    this.isServing = false
  }

  private read(): void {
    const from = this.machine.nextOffset
    this.isReading = true
    const options = { isolation: this.settings.isolation, admit: this.fetches[0]?.limits.admit }
    this.slices.read(this.machine, options, (error) => {
      // Check the replica's current state before reporting a read error. We do not report the error if retention has
      // just deleted the records or the replica has gone out of service.
      const isValid = !this.isEnded && this.refresh() === ErrorCode.NONE
      if (isValid && error !== ErrorCode.NONE && this.machine.nextOffset === from && this.deletedOffsets === 0)
        for (const { done } of this.fetches.splice(0)) done({ ...NOTHING, error })
      else if (!isValid) for (const { done } of this.fetches.splice(0)) done(NOTHING)
      else this.deliver(from)
      this.isReading = false
      this.serve()
    })
  }

  /**
   * Responds to the oldest fetch with records starting at `from`. After a log read, `from` is the offset at which the
   * read began. If a member released an earlier record during the read, a later fetch delivers that record.
   */
  private deliver(from = this.machine.nextOffset): void {
    const { machine, slices } = this
    const fetch = this.fetches.shift()
    if (fetch === undefined) return
    const { reader, limits, done } = fetch
    // A loss is reported only here, where the lease proves that no other leader has finished these records.
    if (this.deletedOffsets > 0) {
      const errorMessage = `offsets ${machine.availableFrom(0)} to ${this.logStart - 1} were deleted before the group had finished them`
      return done({ ...NOTHING, error: ErrorCode.OFFSET_OUT_OF_RANGE, errorMessage })
    }
    const slice = reader.isClosed || !this.hasRecords ? undefined : slices.find(from)
    if (slice === undefined) {
      this.owner.changed()
      return done(NOTHING)
    }
    const request = { member: reader.memberId, limits, batches: slice.batches, from }
    const { ranges, batches, isIsolated } = machine.acquire(request, this.locks.nowMs)
    slices.dropIf((each) => machine.availableFrom(each.from) >= each.nextOffset)
    this.changed()
    done(
      ranges.length === 0 ? NOTHING : { error: ErrorCode.NONE, records: bytesOf(slice, batches), ranges, isIsolated },
    )
  }
}

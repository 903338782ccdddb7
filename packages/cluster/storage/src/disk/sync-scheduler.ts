import { type Done, type IoError, LIMITS, type Timer, type Timers } from '@millrace/base'
import { eachLimited } from './flow.ts'

/** How long a sync round pauses when it is ahead of its schedule. */
const PAUSE_US = 5000

/** Returns the fraction (0 to 1) of a round's targets that should be synced by now. */
export type SyncSchedule = (targets: number) => number

/** Something that is synced in rounds. */
export interface SyncTarget {
  /** Begins this target's sync, which covers everything that was written before this call. */
  beginSync(): SyncWork
  /** Called instead of `SyncWork.finished` if the scheduler has ended, also for a sync that never began. */
  abandon?(error: IoError): void
}

/** One target's part of a round. */
export interface SyncWork {
  run(done: Done<void>): void
  /** Called when the whole round has succeeded, to report what is durable. */
  finished(): void
}

export interface SyncSchedulerOptions {
  readonly timers: Timers
  /** Called once when a sync fails, which must take the directory offline. */
  readonly failed: (error: IoError) => void
  /** Called after all targets of a round have reported what is durable, in the same turn. */
  readonly roundEnded: () => void
  /** The max time before written data is synced; null for no limit. */
  readonly intervalUs: number | null
}

/** Syncs the logs of a directory in the background, one round after another. */
export class SyncScheduler {
  private readonly options: SyncSchedulerOptions
  /** The targets with unsynced writes, in the order in which they became dirty. */
  private readonly dirty = new Set<SyncTarget>()
  /** The targets that the next round must sync, even if it skips other dirty targets. */
  private readonly urgent = new Set<SyncTarget>()
  /** The targets of the running round. */
  private current: ReadonlySet<SyncTarget> = new Set()
  private timer: Timer | null = null
  private scheduled = false
  private syncAll = false
  private running = false
  private ended = false
  private failure: IoError | null = null
  private waiting: Done<void>[] = []

  constructor(options: SyncSchedulerOptions) {
    this.options = options
  }

  /** Call this when the target was written to. */
  markDirty(target: SyncTarget): void {
    if (this.ended) return
    this.dirty.add(target)
    const { intervalUs, timers } = this.options
    if (intervalUs !== null) this.timer ??= timers.after(intervalUs, () => this.sync(() => undefined))
  }

  /** Starts a background sync of the target at the end of this turn. Pass null to sync all dirty targets. */
  syncSoon(target: SyncTarget | null): void {
    if (this.ended) return target?.abandon?.(this.failure as IoError)
    if (target === null) this.syncAll = true
    else this.urgent.add(target)
    if (this.scheduled || this.running) return
    this.scheduled = true
    this.options.timers.endOfTurn(() => {
      this.scheduled = false
      if (!this.running) this.begin()
    })
  }

  forget(target: SyncTarget): void {
    this.dirty.delete(target)
    this.urgent.delete(target)
  }

  /**
   * Syncs everything written before this call. `done` receives an error if a sync fails.
   *
   * `schedule` paces the round until another sync is waiting.
   */
  sync(done: Done<void>, schedule?: SyncSchedule): void {
    if (this.ended) return done(this.failure)
    this.waiting.push(done)
    if (!this.running)
      this.begin(this.waiting.length === 1 && this.urgent.size === 0 && !this.syncAll ? schedule : undefined)
  }

  /** Repeats `sync` until nothing is dirty. */
  drain(done: Done<void>): void {
    if (!this.running && this.dirty.size === 0) return done(null)
    this.sync((error) => (error === null ? this.drain(done) : done(error)))
  }

  /** Stops the scheduler. No more rounds start, and all waiters receive the error in a later turn. */
  end(why: IoError): void {
    this.ended = true
    this.failure ??= why
    this.timer?.cancel()
    for (const target of this.urgent.union(this.current)) target.abandon?.(this.failure)
    this.dirty.clear()
    this.urgent.clear()
    const { waiting } = this
    this.waiting = []
    if (waiting.length > 0) this.options.timers.after(0, () => this.reject(waiting))
  }

  private reject(waiting: readonly Done<void>[]): void {
    for (const done of waiting) done(this.failure)
  }

  private get isRequested(): boolean {
    return this.waiting.length > 0 || this.urgent.size > 0 || this.syncAll
  }

  private begin(schedule: SyncSchedule = () => 1): void {
    if (this.ended) return
    const waiters = this.waiting
    this.waiting = []
    const targets = new Set(this.urgent)
    this.urgent.clear()
    if (waiters.length > 0 || this.syncAll) {
      this.syncAll = false
      this.timer?.cancel()
      this.timer = null
      for (const target of this.dirty) targets.add(target)
      this.dirty.clear()
    }
    this.running = true
    this.current = targets
    const begun: SyncWork[] = []
    const run = (target: SyncTarget, done: Done<void>): void => {
      if (schedule(targets.size) < begun.length / targets.size && !this.isRequested && !this.ended)
        return void this.options.timers.after(PAUSE_US, () => run(target, done))
      const work = target.beginSync()
      begun.push(work)
      work.run(done)
    }
    eachLimited([...targets], LIMITS.parallelSyncs, run, (error) => this.finish(begun, waiters, error))
  }

  private finish(begun: readonly SyncWork[], waiters: readonly Done<void>[], error: IoError | null): void {
    this.running = false
    if (error !== null && !this.ended) return this.fail(error, [...waiters, ...this.waiting])
    this.current = new Set()
    if (this.ended) return this.reject(waiters)
    for (const work of begun) work.finished()
    this.options.roundEnded()
    for (const done of waiters) done(null)
    if (!this.running && this.isRequested) this.begin()
  }

  private fail(error: IoError, waiting: readonly Done<void>[]): void {
    this.waiting = []
    this.end(error)
    this.options.failed(error)
    this.reject(waiting)
  }
}

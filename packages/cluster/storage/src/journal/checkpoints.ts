import { type Done, type IoError, LIMITS, type Timer, type Timers, type World } from '@millrace/base'
import type { SyncSchedule } from '../disk/sync-scheduler.ts'

/** Delay before a failed checkpoint is retried. */
const RETRY_US = 1_000_000
/** The time over which the checkpoint of a full file spreads the syncs of a few logs. */
const FILE_SPREAD_US = 2_000_000
/** The time that a paced checkpoint takes for each log, and for all of them. */
const LOG_SPREAD_US = 2_500
const MAX_SPREAD_US = 30_000_000

export interface JournalCheckpointsOptions {
  readonly world: Pick<World, 'clock' | 'timers'>
  readonly fileBytes: number
  /**
   * Runs a checkpoint, which makes the journal writes numbered below `covered` obsolete. `schedule` is passed to
   * `SyncScheduler.sync` to pace the syncs.
   */
  readonly run: (done: Done<void>, covered: number, schedule: SyncSchedule) => void
  /** Returns the number of the first journal write that is not on disk yet. */
  readonly firstPending: () => number
}

/**
 * Runs the journal's checkpoints, one at a time. A checkpoint syncs the segments, so that earlier journal writes
 * ("groups") are no longer needed.
 */
export class JournalCheckpoints {
  /**
   * The first journal group that crash recovery must replay. A new value takes effect once it is on disk in a group
   * header.
   */
  firstNeeded = 1
  private readonly timers: Timers
  private readonly clock: World['clock']
  private readonly fileBytes: number
  /** The bytes written to the journal since the last checkpoint began. */
  private writtenBytes = 0
  private readonly run: JournalCheckpointsOptions['run']
  private readonly firstPending: () => number
  private timer: Timer | null = null
  private running = false
  private hasFailed = false
  private requested = false
  private dirty = false
  /** Whether anything changed since the timer was set. */
  private busy = false
  private waitedUs = 0
  /** The bytes of large appends since the last checkpoint began. */
  private skippedBytes = 0
  /** The error for callers after `end`. */
  private ended: IoError | null = null
  private waiting: Done<void>[] = []

  constructor({ world, fileBytes, run, firstPending }: JournalCheckpointsOptions) {
    this.timers = world.timers
    this.clock = world.clock
    this.fileBytes = fileBytes
    this.run = run
    this.firstPending = firstPending
  }

  /** Call this when something is added to the journal. */
  changed(): void {
    this.dirty = true
    this.busy = true
    if (this.timer === null && !this.running) this.waitForIdle()
  }

  /**
   * Counts the bytes of appends that bypass the journal, and triggers a checkpoint at a limit. These appends never fill
   * a journal file, which is the usual trigger.
   */
  skipped(bytes: number): void {
    this.skippedBytes += bytes
    if (this.skippedBytes >= LIMITS.largeAppendCheckpointBytes) this.due()
  }

  wrote(bytes: number): void {
    this.writtenBytes += bytes
  }

  fileFilled(): void {
    if (this.running) this.due()
    else this.beginPaced(FILE_SPREAD_US)
  }

  /** Begins a checkpoint unless one is running, or the last one has failed. */
  hasten(): void {
    if (!this.running && !this.hasFailed) this.begin()
  }

  /** Begins a checkpoint, now or after the running one. */
  due(): void {
    if (this.running) this.requested = true
    else this.begin()
  }

  /** Calls `done` after a checkpoint that began after this call. */
  next(done: Done<void>): void {
    if (this.ended !== null) return done(this.ended)
    this.waiting.push(done)
    this.due()
  }

  /** Stops checkpointing, and fails all waiters with this error. */
  end(why: IoError): void {
    this.ended = why
    this.timer?.cancel()
    const { waiting } = this
    this.waiting = []
    for (const done of waiting) done(why)
  }

  private waitForIdle(): void {
    this.busy = false
    this.timer = this.timers.after(LIMITS.journalQuietUs, () => {
      this.waitedUs += LIMITS.journalQuietUs
      if (!this.busy) this.begin()
      else if (this.waitedUs < LIMITS.journalCheckpointUs) this.waitForIdle()
      else this.beginPaced(LOG_SPREAD_US)
    })
  }

  /** Begins a checkpoint that avoids a burst of syncs, but finishes before half a file has been written. */
  private beginPaced(minSpreadUs: number): void {
    const beganUs = this.clock.monotonicUs()
    this.begin((logs) => {
      if (this.requested) return 1
      const spreadUs = Math.min(Math.max(logs * LOG_SPREAD_US, minSpreadUs), MAX_SPREAD_US)
      return Math.max((2 * this.writtenBytes) / this.fileBytes, (this.clock.monotonicUs() - beganUs) / spreadUs)
    })
  }

  private begin(schedule: SyncSchedule = () => 1): void {
    if (this.ended !== null) return
    this.timer?.cancel()
    this.timer = null
    this.waitedUs = 0
    this.skippedBytes = this.writtenBytes = 0
    this.running = true
    this.requested = false
    this.dirty = false
    const covered = this.firstPending()
    const { waiting } = this
    this.waiting = []
    this.run(
      (error) => {
        this.running = false
        this.hasFailed = error !== null
        if (error === null) this.firstNeeded = covered
        for (const done of waiting) done(error ?? this.ended)
        if (this.ended !== null) return
        if (error !== null) this.timer = this.timers.after(RETRY_US, () => this.begin())
        else if (this.requested) this.begin()
        else if (this.dirty) this.waitForIdle()
      },
      covered,
      schedule,
    )
  }
}

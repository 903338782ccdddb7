import type { Done } from '@millrace/base'
import { tryIo } from '../disk/flow.ts'
import { scheduled } from '../disk/scheduled-file.ts'
import type { Segment } from '../segment/segment.ts'
import type { LogState } from './log-state.ts'

/** Large appends of this size in total are worth an early checkpoint. */
const BULK_BYTES = 2 * 1024 * 1024

/** The other syncs of the log; see `LogSync`. */
interface SyncRounds {
  readonly isSyncedExceptTail: boolean
  syncRolled(): void
}

/**
 * Syncs the large appends of one log in its last segment, so that the journal needs no copy of them. The journal then records that the files
 * have the whole log up to there, and startup treats anything less as corruption. So this is done only while one sync of one file makes that
 * true. Otherwise the appends go to the journal, which is always possible.
 */
export class AppendSync {
  private readonly log: LogState
  private readonly rounds: SyncRounds
  /** The last segment and its size when a sync of it last began. */
  private segment: Segment
  private size: number
  /** The bytes of large appends since then. */
  private largeBytes = 0
  /** The callbacks that wait for the running sync; null if there is none. */
  private waiting: Done<void>[] | null = null

  constructor(log: LogState, rounds: SyncRounds) {
    this.log = log
    this.rounds = rounds
    this.segment = log.active
    this.size = log.active.size
  }

  /**
   * Begins to sync all appends so far, of which the journal would have to write `bytes`. Returns false if that is not
   * possible. Otherwise `done` later gets whether they are on disk. A failed sync takes the log directory offline.
   */
  run(bytes: number, done: (isSynced: boolean) => void): boolean {
    const { log } = this
    const { active, deps } = log
    this.largeBytes += bytes
    // A new log that is filled in bulk, such as a new replica, is written twice until the next checkpoint.
    if (this.largeBytes >= BULK_BYTES && deps.journal?.needs(log.truncation.lastGroup) === true)
      deps.journal.checkpoints.hasten()
    if (!log.isUsable || !this.areFilesTrusted || !this.isMostlyLarge) return false
    if (!this.rounds.isSyncedExceptTail) {
      this.rounds.syncRolled()
      return false
    }
    const rejected = tryIo(() => {
      log.store.writeBuffered()
      deps.files.getBlocking(active)
    })
    if (rejected !== null) return false
    // From now on a truncation of these records leaves the files as they are until the journal has it.
    log.offsets.promiseLargeAppend()
    this.onSyncStart()
    const waiting: Done<void>[] = []
    this.waiting = waiting
    scheduled(deps.files.getBlocking(active)).syncs.sync('append', (error) => {
      this.waiting = null
      if (error !== null && !log.closed) deps.fail(error)
      for (const waiter of waiting) waiter(error)
      done(error === null)
    })
    return true
  }

  /** Call this when any sync of the last segment begins. */
  onSyncStart(): void {
    this.segment = this.log.active
    this.size = this.segment.size
    this.largeBytes = 0
  }

  /** Waits for the sync in progress. Of two concurrent syncs of a file, only one may report a write error. */
  whenIdle(done: Done<void>): void {
    if (this.waiting === null) done(null)
    else this.waiting.push(done)
  }

  /**
   * Whether startup will trust the files as they are: no dropped segment is left, and the journal has no creation, restart or truncation of
   * the log any more. After one of those, startup may remove segments and rely on the journal for their records.
   */
  private get areFilesTrusted(): boolean {
    const { truncation, store, deps } = this.log
    return !truncation.isUnfinished && store.dropped.size === 0 && deps.journal?.needs(truncation.lastGroup) === false
  }

  /** The appends wait for the sync, so it must not consist mostly of small ones, which the journal already has. */
  private get isMostlyLarge(): boolean {
    const { active } = this.log
    return 2 * this.largeBytes >= active.size - (active === this.segment ? this.size : 0)
  }
}

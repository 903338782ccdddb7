import type { Done } from '@millrace/base'
import { tryIo } from '../disk/flow.ts'
import { scheduled } from '../disk/scheduled-file.ts'
import type { Segment } from '../segment/segment.ts'
import type { LogState } from './log-state.ts'

/** Once large appends add up to this size, an early checkpoint pays off. */
const BULK_BYTES = 2 * 1024 * 1024

/** The state of the log's regular sync rounds. See `LogSync`. */
interface SyncRounds {
  readonly isSyncedExceptTail: boolean
  syncRolled(): void
}

/**
 * Syncs a log's large appends directly in its last segment, so that the journal need not copy them. The journal then
 * records that the files are complete up to that offset, and startup treats anything less as corruption. So this path
 * is used only if syncing that one file makes the whole log durable. Otherwise the appends go through the journal.
 */
export class AppendSync {
  private readonly log: LogState
  private readonly rounds: SyncRounds
  /** The last segment, and its size at the start of its latest sync. */
  private segment: Segment
  private size: number
  /** The bytes of large appends since the latest sync began. */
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
   * Starts syncing all appends so far, which saves the journal from writing `bytes` bytes. Returns false if that is not
   * possible. Otherwise `done` later reports whether they are on disk. A failed sync takes the log directory offline.
   */
  run(bytes: number, done: (isSynced: boolean) => void): boolean {
    const { log } = this
    const { active, deps } = log
    this.largeBytes += bytes
    // Request an early checkpoint for a new log that is filled in bulk, such as a new replica. Until then, its data is
    // written twice.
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
    // From now on, a truncation of these records must reach the journal before it changes the files.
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

  /**
   * Waits for the sync in progress. Syncs of one file must not overlap, because only one of them might report a write
   * error.
   */
  whenIdle(done: Done<void>): void {
    if (this.waiting === null) done(null)
    else this.waiting.push(done)
  }

  /**
   * Whether startup will trust the segment files as they are. That requires that no dropped segment is left, and that
   * the journal no longer holds a creation, restart or truncation of the log. Otherwise startup may remove segments and
   * rely on the journal for their records.
   */
  private get areFilesTrusted(): boolean {
    const { truncation, store, deps } = this.log
    return !truncation.isUnfinished && store.dropped.size === 0 && deps.journal?.needs(truncation.lastGroup) === false
  }

  /**
   * Whether most unsynced bytes come from large appends. If not, a direct sync would mostly wait for small appends that
   * are already in the journal.
   */
  private get isMostlyLarge(): boolean {
    const { active } = this.log
    return 2 * this.largeBytes >= active.size - (active === this.segment ? this.size : 0)
  }
}

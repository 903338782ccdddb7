import type { Done } from '@millrace/base'
import { tryIo } from '../disk/flow.ts'
import { scheduled } from '../disk/scheduled-file.ts'
import type { Segment } from '../segment/segment.ts'
import type { LogState } from './log-state.ts'

/**
 * A new log cannot bypass the journal until the next checkpoint. It requests that checkpoint early once its large
 * appends add up to this size.
 */
const BULK_BYTES = 2 * 1024 * 1024

/** The state of the log's regular sync rounds. See `LogSync`. */
interface SyncRounds {
  readonly isSyncedExceptTail: boolean
  syncRolled(): void
}

/**
 * Makes large appends durable by syncing the log's active segment, which avoids writing them a second time to the
 * journal. The journal records only the synced end offset, and startup treats a log that ends below that offset as
 * corrupt. This shortcut is therefore taken only if syncing the active segment makes the whole log durable. In all
 * other cases, the appends go through the journal.
 */
export class AppendSync {
  private readonly log: LogState
  private readonly rounds: SyncRounds
  /** The last segment, and its size at the start of its latest sync. */
  private segment: Segment
  private size: number
  /** The bytes of large appends since the latest sync began. */
  private largeBytes = 0
  /** The callbacks waiting for the current sync, or null if no sync is running. */
  private waiting: Done<void>[] | null = null

  constructor(log: LogState, rounds: SyncRounds) {
    this.log = log
    this.rounds = rounds
    this.segment = log.active
    this.size = log.active.size
  }

  /**
   * Tries to sync all appends so far directly in the segment, which saves `bytes` bytes of journal writes. Returns
   * whether a sync was started. If so, `done` later reports whether it succeeded. A failed sync takes the log directory
   * offline.
   */
  run(bytes: number, done: (isSynced: boolean) => void): boolean {
    const { log } = this
    const { active, deps } = log
    this.largeBytes += bytes
    // A new log cannot bypass the journal until the next checkpoint, so its data is written twice. Request that
    // checkpoint early if the log is being filled in bulk, as a new replica is.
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
   * Whether crash recovery is certain to keep the segment files as they are. This is false while the files of a dropped
   * segment remain, or while the journal holds an entry that created, emptied or truncated the log. In those cases,
   * recovery may delete segments and expect to find their records in the journal.
   */
  private get areFilesTrusted(): boolean {
    const { truncation, store, deps } = this.log
    return !truncation.isUnfinished && store.dropped.size === 0 && deps.journal?.needs(truncation.lastGroup) === false
  }

  /**
   * Whether most of the segment's unsynced bytes come from large appends. If not, syncing the segment does not pay off:
   * it would mostly write small appends, which the journal has already made durable.
   */
  private get isMostlyLarge(): boolean {
    const { active } = this.log
    return 2 * this.largeBytes >= active.size - (active === this.segment ? this.size : 0)
  }
}

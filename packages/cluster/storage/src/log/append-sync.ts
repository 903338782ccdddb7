import type { Done } from '@millrace/base'
import { attempted } from '../disk/flow.ts'
import { syncAppends } from '../disk/watched-disk.ts'
import type { Segment } from '../segment/segment.ts'
import type { SegmentedLog } from './partition-log.ts'

/**
 * Syncs the large appends of one log in its last segment, so that the journal needs no copy of them. The journal then records that the files
 * have the whole log up to there, and startup treats anything less as corruption. So this is done only while one sync of one file makes that
 * true. Otherwise the appends go to the journal, which is always possible.
 */
export class AppendSync {
  /** The highest end of a large append that the journal may have and does not lower. */
  highestEnd = 0
  private readonly log: SegmentedLog
  /** The last segment and its size when a sync of it last began. */
  private segment: Segment
  private size: number
  /** The bytes of large appends since then. */
  private largeBytes = 0
  /** The callbacks that wait for the running sync; null if there is none. */
  private waiting: Done<void>[] | null = null

  constructor(log: SegmentedLog) {
    this.log = log
    this.segment = log.active
    this.size = log.active.size
  }

  /**
   * Syncs all appends so far; the journal would have to write `bytes` of them. `done` gets whether they are on disk, and may be called within
   * the call. A failed sync takes the log directory offline.
   */
  run(bytes: number, done: (isSynced: boolean) => void): void {
    const { log } = this
    const { active, services } = log
    this.largeBytes += bytes
    if (!log.isUsable || !log.truncation.isSettled || !this.isWorthIt) return done(false)
    if (!log.sync.lacksOnlyAppends) {
      log.sync.rolled()
      return done(false)
    }
    const rejected = attempted(() => {
      log.writer.writeOut()
      services.files.now(active)
    })
    if (rejected !== null) return done(false)
    // From now on a truncation of these records leaves the files as they are until the journal has it.
    this.highestEnd = log.endOffset
    this.began()
    const waiting: Done<void>[] = []
    this.waiting = waiting
    syncAppends(services.files.now(active), (error) => {
      this.waiting = null
      if (error !== null && !log.closed) services.fail(error)
      for (const waiter of waiting) waiter(error)
      done(error === null)
    })
  }

  /** Call this when any sync of the last segment begins. */
  began(): void {
    this.segment = this.log.active
    this.size = this.segment.size
    this.largeBytes = 0
  }

  /** Waits for the sync in progress. Of two concurrent syncs of a file, only one may report a write error. */
  whenIdle(done: Done<void>): void {
    if (this.waiting === null) done(null)
    else this.waiting.push(done)
  }

  /** All logs wait for the sync, so it must not consist mostly of small appends, which the journal already has. */
  private get isWorthIt(): boolean {
    const { active } = this.log
    return 2 * this.largeBytes >= active.size - (active === this.segment ? this.size : 0)
  }
}

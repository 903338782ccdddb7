import type { Disk, Done, File } from '@millrace/base'
import { attempted, eachLimited, inOrder, type Step } from '../disk/flow.ts'
import type { SyncTarget, SyncWork } from '../disk/sync-scheduler.ts'
import type { IndexFile } from '../segment/index-file.ts'
import type { Segment } from '../segment/segment.ts'
import { AppendSync } from './append-sync.ts'
import type { SegmentedLog } from './partition-log.ts'

/**
 * Syncs the files and the directory of one log. A round covers everything that was written before it, or only the segments that get no more
 * appends. Its result is valid only if the log was not truncated meanwhile.
 */
export class LogSync implements SyncTarget {
  readonly appends: AppendSync
  private readonly log: SegmentedLog
  private readonly rolledPart: SyncTarget
  private dirty = new Set<Segment>()
  private dirDirty = false
  private checkpointTooHigh = false
  restartUnsynced = false
  private cutUnsynced = false
  /** Increases when files are replaced. The result of a round that began before that is ignored. */
  private restarts = 0
  /** Rounds that have not succeeded. After a failed one it stays unknown what is on disk. */
  private rounds = 0
  private waiting: Done<void>[] = []
  /** New log starts that the journal does not have yet. */
  private pendingStarts = 0

  constructor(log: SegmentedLog) {
    this.log = log
    this.appends = new AppendSync(log)
    this.rolledPart = { beginSync: () => this.beginRolled() }
  }

  /** Whether all files are on disk as they are now, with their names. */
  get isComplete(): boolean {
    return this.dirty.size === 0 && !this.dirDirty && this.rounds === 0 && !this.restartUnsynced
  }

  /** Whether all files and their names are on disk, except for the end of the last segment. */
  get lacksOnlyAppends(): boolean {
    const others = this.dirty.size - (this.log.active.dirty ? 1 : 0)
    return others === 0 && !this.dirDirty && this.rounds === 0
  }

  /**
   * Whether a power loss may restore truncated records, because there is no journal and the truncation is not synced. If a new segment began
   * meanwhile, it could follow old records that end at the same offset, and the log would look valid.
   */
  get mayResurrect(): boolean {
    return this.log.services.journal === null && (this.cutUnsynced || this.restartUnsynced)
  }

  wrote(segment: Segment): void {
    if (!segment.dirty) {
      segment.dirty = true
      this.dirty.add(segment)
    }
    this.log.services.scheduler.markDirty(this)
  }

  /** Call this after files were created or renamed. */
  dirChanged(): void {
    this.dirDirty = true
    this.log.services.scheduler.markDirty(this)
  }

  /** Syncs a segment in the background once it gets no more appends. */
  rolled(): void {
    this.log.services.scheduler.syncSoon(this.rolledPart)
  }

  /** Call this after a truncation. Without a journal, the next durable report waits for a sync. */
  truncated(): void {
    this.cutUnsynced = true
    this.wrote(this.log.active)
    this.syncWithoutJournal()
  }

  /** With a journal, nothing waits for the segments. */
  syncWithoutJournal(): void {
    if (this.log.services.journal === null) this.log.services.scheduler.syncSoon(this)
  }

  /** The high watermark or the log start in the checkpoint is too high. The checkpoint is written again before the next durable report. */
  checkpointLowered(): void {
    this.checkpointTooHigh = true
  }

  /** Writes the new log start to the journal, if there is one. */
  startMoved(before: number): void {
    const { log } = this
    const { logStart, services } = log
    if (services.journal === null) return
    log.formerStart ??= before
    this.pendingStarts++
    services.journal.changed(log, { op: 'trim', from: logStart }, (error) => {
      if (error === null) log.formerStart = --this.pendingStarts === 0 ? null : logStart
    })
  }

  /**
   * Call this after a restart of the log. Until the new files are on disk a crash may restore the old ones, so the recovery point is 0.
   */
  restarted(): void {
    this.restartUnsynced = true
    this.checkpointTooHigh = true
    this.restarts++
    this.dirChanged()
    this.syncWithoutJournal()
  }

  /** Call this after a delayed truncation was applied to the files. A round that is running does not cover it. */
  carriedOut(): void {
    this.restarts++
    this.dirChanged()
    this.syncWithoutJournal()
  }

  /** Without a journal, startup can still find truncated records, or a hole in the place of old segments. Then nothing new is reported as durable. */
  private get isUncertain(): boolean {
    const { services, truncation } = this.log
    return services.journal === null && (truncation.isUnfinished || truncation.hasHole)
  }

  forget(segment: Segment): void {
    this.dirty.delete(segment)
    segment.dirty = false
  }

  /** Syncs everything that was written before this call. `done` is never called synchronously. */
  flush(done: Done<void>): void {
    this.waiting.push(done)
    this.log.services.scheduler.syncSoon(this)
  }

  beginSync(): SyncWork {
    const { log } = this
    const lower = this.checkpointTooHigh
    // If the disk is full, a later round writes the rest, and a checkpoint that needs it fails.
    if (!log.closed) attempted(() => log.writer.writeOut())
    const endOffset = log.writer.writtenEnd
    const waiting = this.waiting
    this.waiting = []
    this.checkpointTooHigh = false
    this.appends.began()
    const work = this.take([...this.dirty], lower ? (done) => log.services.lowerCheckpoint(done) : null, (current) => {
      // While the journal does not have the restart, a crash restores the old files, however often the new ones are synced.
      if (current && !log.truncation.isDelayed) this.restartUnsynced = false
      if (current) this.cutUnsynced = false
      if (current) log.becameSynced(endOffset)
    })
    return {
      run: (done) =>
        work.run((error) => {
          done(error)
          if (error !== null) for (const waiter of waiting) waiter(error)
        }),
      finished: () => {
        work.finished()
        for (const waiter of waiting) waiter(null)
      },
    }
  }

  /** Syncs only the segments that get no more appends. */
  private beginRolled(): SyncWork {
    const { log } = this
    const { active } = log
    const rolled = [...this.dirty].filter((segment) => segment !== active)
    return this.take(rolled, null, (current) => current && !this.restartUnsynced && log.becameSynced(active.baseOffset))
  }

  /** Syncs these segments, and the directory if it changed. `ended` gets whether the result is still valid. */
  private take(
    segments: readonly Segment[],
    last: ((done: Done<void>) => void) | null,
    ended: (current: boolean) => void,
  ): SyncWork {
    const { log } = this
    const { generation } = log
    const { restarts } = this
    const { disk } = log.services.world
    const dir = this.dirDirty
    this.dirDirty = false
    for (const segment of segments) {
      this.forget(segment)
      segment.syncing = true
    }
    const steps: ((done: Done<void>) => void)[] = [
      (done) => this.appends.whenIdle(done),
      (done) => eachLimited(segments, 1, (segment, synced) => this.syncSegment(segment, synced), done),
    ]
    if (dir) steps.push(log.services.untilRoom((done) => (log.closed ? done(null) : disk.syncDir(log.dir, done))))
    if (last !== null) steps.push(log.services.untilRoom(last))
    this.rounds++
    return {
      run: (done) =>
        inOrder(steps, (error) => {
          if (error === null) this.rounds--
          for (const segment of segments) segment.syncing = false
          log.services.files.synced()
          // Ignore errors if the log was closed meanwhile: its directory may be renamed or removed.
          done(log.closed ? null : error)
        }),
      finished: () =>
        ended(generation === log.generation && restarts === this.restarts && !log.closed && !this.isUncertain),
    }
  }

  private syncSegment(segment: Segment, done: Done<void>): void {
    if (segment.removed || this.log.closed) return done(null)
    const { services } = this.log
    // Ignore errors of a segment that was removed meanwhile.
    const ended: Done<void> = (error) => done(segment.removed ? null : error)
    this.opened(segment, (unopened, file) => {
      if (unopened !== null || file === null) return ended(unopened)
      // A failed sync is final, whatever the reason is.
      file.sync((error) => {
        if (error !== null || segment.removed) return ended(error)
        this.completeIndex(segment, (incomplete) => {
          if (incomplete !== null || segment.removed) return ended(incomplete)
          syncIndexes(services.world.disk, segment, ended, (step) => services.untilRoom(step))
        })
      })
    })
  }

  private completeIndex(segment: Segment, done: Done<void>): void {
    const { log } = this
    const complete = (): void => {
      if (!segment.removed && !log.closed) log.writer.completeIndex(segment)
    }
    log.services.untilRoom((ended) => ended(attempted(complete)))(done)
  }

  /** Gets the file of a segment, or null if the segment is removed. */
  private opened(segment: Segment, done: Done<File | null>): void {
    const { log } = this
    let file: File | null = null
    const open = (): void => {
      if (!segment.removed && !log.closed) file = log.services.files.now(segment)
    }
    log.services.untilRoom((ended) => ended(attempted(open)))((error) => done(error, file))
  }
}

/**
 * Syncs the changed index files of a segment. This must happen before its records are treated as synced, because startup trusts their entries.
 * `retried` can retry opening a file.
 */
// oxlint-disable-next-line max-params -- two locations, a callback and an option.
export function syncIndexes(
  disk: Disk,
  segment: Segment,
  done: Done<void>,
  retried: (step: Step) => Step = (step) => step,
): void {
  const sync = (index: IndexFile, ended: Done<void>): void => {
    let file: File | null = null
    // Open it for reading, which does not create the file again if the segment was removed meanwhile.
    const open: Step = (answered) =>
      disk.open(index.path, 'read', (error, found) => {
        if (error === null) file = found
        answered(error?.code === 'ENOENT' ? null : error)
      })
    index.dirty = false
    retried(open)((error) => {
      if (error !== null || file === null) return ended(error)
      const found: File = file
      found.sync((unsynced) => found.close(() => ended(unsynced)))
    })
  }
  eachLimited(segment.index.dirtyFiles, 1, sync, done)
}

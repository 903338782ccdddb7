import { type Disk, type Done, type File, IoError } from '@millrace/base'
import { tryIo, eachLimited, inOrder, type Step } from '../disk/flow.ts'
import type { SyncTarget, SyncWork } from '../disk/sync-scheduler.ts'
import type { IndexFile } from '../segment/index-file.ts'
import type { Segment } from '../segment/segment.ts'
import { AppendSync } from './append-sync.ts'
import type { LogState } from './log-state.ts'

interface PendingRound {
  /** The segment being synced, if the round syncs nothing else. */
  readonly onlySegment: Segment | undefined
}

/**
 * Syncs the files and the directory of one log. Each sync (a "round") covers either all writes so far or only the
 * sealed segments. A round's result is ignored if the log is truncated while the round runs.
 */
export class LogSync implements SyncTarget {
  readonly appends: AppendSync
  private readonly log: LogState
  private readonly rolledTarget: SyncTarget
  private checkpointTooHigh = false
  /** Increases when files are replaced. The result of a round that began before that is ignored. */
  private fileGeneration = 0
  /**
   * The rounds that are running or have failed. A failed round stays listed, because the state on disk remains unknown.
   */
  private pendingRounds: readonly PendingRound[] = []
  /** The `flush` calls that have no result yet, the oldest first. */
  private readonly waiting = new Set<{ readonly done: Done<void> }>()

  constructor(log: LogState) {
    this.log = log
    this.appends = new AppendSync(log, this)
    this.rolledTarget = { beginSync: () => this.beginRolled() }
  }

  /** Whether the contents and names of all files are on disk. */
  get isFullySynced(): boolean {
    const { store, truncation } = this.log
    return store.dirty.size + this.pendingRounds.length === 0 && !store.isDirDirty && truncation.unsynced !== 'restart'
  }

  /** Whether all file contents and directory entries are synced, apart from recent appends to the active segment. */
  get isSyncedExceptTail(): boolean {
    const { dirty, active, isDirDirty } = this.log.store
    if (isDirDirty || dirty.size > (dirty.has(active) ? 1 : 0)) return false
    return this.pendingRounds.every(({ onlySegment }) => onlySegment === active)
  }

  /** Schedules a background sync of the segments that have been rolled. */
  syncRolled(): void {
    this.log.deps.scheduler.syncSoon(this.rolledTarget)
  }

  /**
   * Call this after a truncation. Without a journal, no more records are reported as durable until the truncation is
   * synced.
   */
  truncated(): void {
    this.log.truncation.markUnsynced('truncation')
    this.log.store.markDirty(this.log.active)
    this.syncWithoutJournal()
  }

  /** Requests a sync if there is no journal. With a journal, durability does not wait for segment syncs. */
  syncWithoutJournal(): void {
    if (this.log.deps.journal === null) this.log.deps.scheduler.syncSoon(this)
  }

  /**
   * Notes that the checkpointed high watermark or log start is too high, so that the checkpoint is rewritten before
   * anything is reported as durable.
   */
  markCheckpointTooHigh(): void {
    this.checkpointTooHigh = true
  }

  /**
   * Call this after the log has been emptied and restarted at a new offset. The recovery point stays at 0 until the new
   * files are synced, because a crash could bring the old files back.
   */
  restarted(): void {
    this.log.truncation.markUnsynced('restart')
    this.checkpointTooHigh = true
    this.fileGeneration++
    this.log.store.markDirDirty()
    this.syncWithoutJournal()
  }

  /**
   * Call this after a delayed truncation has been applied to the files. It invalidates any sync in progress, which may
   * have missed the change.
   */
  onTruncationApplied(): void {
    this.fileGeneration++
    this.log.store.markDirDirty()
    this.syncWithoutJournal()
  }

  /**
   * Whether a crash could still bring back truncated records, or leave a hole where old segments were dropped. While
   * this is true, no further records are reported as durable. Always false with a journal.
   */
  private get isUncertain(): boolean {
    const { deps, truncation, store } = this.log
    return deps.journal === null && (truncation.isUnfinished || store.hasHole)
  }

  /**
   * Syncs everything that was written before this call. `done` is never called synchronously, and receives an error if
   * the log closes or its directory fails.
   */
  flush(done: Done<void>): void {
    this.waiting.add({ done })
    if (this.log.closed) this.close()
    else this.log.deps.scheduler.syncSoon(this)
  }

  /** Call this when the log is closed. */
  close(): void {
    this.log.deps.scheduler.forget(this)
    if (this.waiting.size > 0) this.abandon(new IoError('ECLOSED', this.log.dir, 'the log is closed'))
  }

  abandon(error: IoError): void {
    for (const { done } of this.waiting) this.log.deps.world.timers.after(0, () => done(error))
    this.waiting.clear()
  }

  beginSync(): SyncWork {
    const { log } = this
    const lower = this.checkpointTooHigh
    // Ignore a write error, such as a full disk, because a later sync retries the write. The buffered appends are safe
    // meanwhile: the journal keeps them until a checkpoint succeeds, which requires this write.
    if (!log.closed) tryIo(() => log.store.writeBuffered())
    const endOffset = log.writtenEnd
    const served = [...this.waiting]
    this.checkpointTooHigh = false
    this.appends.onSyncStart()
    const work = this.beginRound(
      [...log.store.dirty],
      lower ? (done) => log.deps.lowerCheckpoint(done) : null,
      (current) => {
        if (!current) return
        log.truncation.onSynced()
        log.markSynced(endOffset)
      },
    )
    return {
      ...work,
      finished: () => {
        work.finished()
        for (const waiter of served) if (this.waiting.delete(waiter)) waiter.done(null)
      },
    }
  }

  /** Starts a round that syncs only the sealed segments. */
  private beginRolled(): SyncWork {
    const { log } = this
    const { active } = log
    const rolled = [...log.store.dirty].filter((segment) => segment !== active)
    return this.beginRound(
      rolled,
      null,
      (current) => current && log.truncation.unsynced !== 'restart' && log.markSynced(active.baseOffset),
    )
  }

  /**
   * Syncs these segments, and the directory if it has changed. `ended` receives false if the sync no longer counts, for
   * example because the log was truncated meanwhile.
   */
  private beginRound(
    segments: readonly Segment[],
    last: ((done: Done<void>) => void) | null,
    ended: (current: boolean) => void,
  ): SyncWork {
    const { log } = this
    const { generation } = log
    const { fileGeneration } = this
    const { disk } = log.deps.world
    const dir = log.store.isDirDirty
    log.store.beginSync(segments)
    const steps: ((done: Done<void>) => void)[] = [
      (done) => this.appends.whenIdle(done),
      (done) => eachLimited(segments, 1, (segment, synced) => this.syncSegment(segment, synced), done),
    ]
    if (dir) steps.push(log.deps.retryOnExhaustion((done) => (log.closed ? done(null) : disk.syncDir(log.dir, done))))
    if (last !== null) steps.push(log.deps.retryOnExhaustion(last))
    const round = { onlySegment: segments.length === 1 && !dir && last === null ? segments[0] : undefined }
    this.pendingRounds = [...this.pendingRounds, round]
    return {
      run: (done) =>
        inOrder(steps, (error) => {
          if (error === null) this.pendingRounds = this.pendingRounds.filter((other) => other !== round)
          else round.onlySegment = undefined
          for (const segment of segments) segment.endSync()
          log.deps.files.synced(segments)
          // Ignore errors if the log was closed meanwhile: its directory may be renamed or removed.
          done(log.closed ? null : error)
        }),
      finished: () =>
        ended(
          generation === log.generation && fileGeneration === this.fileGeneration && !log.closed && !this.isUncertain,
        ),
    }
  }

  private syncSegment(segment: Segment, done: Done<void>): void {
    if (segment.removed || this.log.closed) return done(null)
    const { deps } = this.log
    // Ignore errors of a segment that was removed meanwhile.
    const ended: Done<void> = (error) => done(segment.removed ? null : error)
    this.openSegment(segment, (openError, file) => {
      if (openError !== null || file === null) return ended(openError)
      // Never retry a failed sync, whatever the error.
      file.sync((error) => {
        if (error !== null || segment.removed) return ended(error)
        this.completeIndex(segment, (incomplete) => {
          if (incomplete !== null || segment.removed) return ended(incomplete)
          syncIndexes(deps.world.disk, segment, ended, (step) => deps.retryOnExhaustion(step))
        })
      })
    })
  }

  private completeIndex(segment: Segment, done: Done<void>): void {
    const { log } = this
    const complete = (): void => {
      if (!segment.removed && !log.closed) log.store.completeIndex(segment)
    }
    log.deps.retryOnExhaustion((ended) => ended(tryIo(complete)))(done)
  }

  /** Gets the file of a segment, or null if the segment is removed. */
  private openSegment(segment: Segment, done: Done<File | null>): void {
    const { log } = this
    let file: File | null = null
    const open = (): void => {
      if (!segment.removed && !log.closed) file = log.deps.files.getBlocking(segment)
    }
    log.deps.retryOnExhaustion((ended) => ended(tryIo(open)))((error) => done(error, file))
  }
}

/**
 * Syncs a segment's changed index files. Startup trusts the index entries of synced records, so this must finish before
 * the records count as synced. `withRetry` wraps the step that opens each file.
 */
export function syncIndexes(
  disk: Disk,
  segment: Segment,
  done: Done<void>,
  withRetry: (step: Step) => Step = (step) => step,
): void {
  const sync = (index: IndexFile, ended: Done<void>): void => {
    let file: File | null = null
    // Open the index read-only, so that the file is not recreated if the segment was removed meanwhile.
    const open: Step = (opened) =>
      disk.open(index.path, 'read', (error, found) => {
        if (error === null) file = found
        opened(error?.code === 'ENOENT' ? null : error)
      })
    index.beginSync()
    withRetry(open)((error) => {
      if (error !== null || file === null) return ended(error)
      const found: File = file
      found.sync((syncError) => found.close(() => ended(syncError)))
    })
  }
  eachLimited(segment.index.dirtyFiles, 1, sync, done)
}

import { type Done, type IoError, isResourceShortage, LIMITS, type Steps } from '@millrace/base'
import type { BatchObserver } from '../types.ts'
import { snapshotFileName, type SnapshotName } from '../disk/file-names.ts'
import { tryIo, type Step } from '../disk/flow.ts'
import { type Segment, segmentAt } from '../segment/segment.ts'
import { EarlierProducers } from './earlier-producers.ts'
import type { LogState } from './log-state.ts'
import { type SnapshotFile, SnapshotFiles } from './snapshot-files.ts'
import { SnapshotWrite } from './snapshot-write.ts'
import { StateRestore } from './state-restore.ts'
import type { LogSync } from './sync.ts'

/**
 * Reduces the snapshot rate of logs under bulk load, where creating and removing snapshot files would cost several
 * percent of throughput. A log is under bulk load if appends of at least `appendBytes` make snapshots fall due less
 * than `intervalUs` apart. It then takes only one in every `intervals` snapshots. This affects only a few logs at a
 * time, because a disk lacks the bandwidth to bulk-load more.
 */
const BULK = { appendBytes: 8 * 1024, intervalUs: 1_000_000, intervals: 4 }

/** A log whose changes must be reported to its observer. `snapshots` is null until recovery is complete. */
export type ObservedLog = LogState & { readonly snapshots: ProducerSnapshots | null }

interface SnapshotDeps {
  readonly sync: LogSync
  readonly observer: BatchObserver
  readonly hasEarlierProducers: boolean
}

/**
 * Keeps a log's observer (its producer state) up to date. The state is snapshotted at each segment roll, every few
 * megabytes, and at a clean shutdown. A snapshot holds the state as of the offset in its file name. If the state is
 * large, most snapshots are incremental, so their cost depends only on what was appended.
 *
 * Snapshot files are a cache and are never synced. If one is damaged or missing, the state is rebuilt from the previous
 * snapshot and the log. Three rules ensure that a snapshot of truncated records is never loaded:
 *
 * - A truncation removes the snapshots above the new log end. The removal is synced before the recovery point can
 *   advance past their offsets.
 * - No snapshot is written while a truncation is waiting to be journaled.
 * - Startup uses only snapshots at or below the recovery point.
 */
export class ProducerSnapshots {
  readonly observer: BatchObserver
  /** Whether the observer's state is stale after a truncation, because a resource shortage prevented rebuilding it. */
  outdated = false
  private readonly log: LogState
  private readonly files = new SnapshotFiles()
  private readonly sync: LogSync
  private write: SnapshotWrite | null = null
  /** Whether a snapshot was skipped, so that the next append must take one. */
  private isDue = false
  /** The two most recent recovery points. The newer one may not be on disk yet. */
  private recoveryPoints = { last: 0, written: 0 }
  private intervalBeganUs = -Infinity
  private isPruning = false
  /** The producer state below the local log start, or null if the log was never tiered. */
  private earlier: EarlierProducers | null

  constructor(log: LogState, { sync, observer, hasEarlierProducers }: SnapshotDeps) {
    this.log = log
    this.sync = sync
    this.observer = observer
    this.earlier = hasEarlierProducers ? new EarlierProducers(log, observer) : null
    observer.load(null, log.segments[0]?.baseOffset ?? log.endOffset)
  }

  /**
   * Starts a snapshot at `endOffset`, unless one exists. A small snapshot is written at once. A failed write does not
   * affect the log.
   */
  take(endOffset: number): void {
    const { log, files } = this
    this.isDue = this.outdated || log.truncation.isUnfinished || this.write?.isFinished === false
    if (this.isDue || endOffset === this.firstOffset || files.newest?.endOffset === endOffset) return
    const file = { endOffset, since: this.incrementSince(), bytes: Infinity }
    const content = this.observer.large?.snapshotInSteps(file.since) ?? snapshotInOneStep(this.observer)
    const ended = (error: IoError | null): void => this.written(file, error)
    this.write = new SnapshotWrite(log, { file, files, content, ended })
    this.write.start()
  }

  /** Call this when a new segment begins at `offset`. */
  rolled(offset: number): void {
    this.take(offset)
    if (this.log.config.local !== undefined && !this.outdated) this.saveEarlier(offset, () => undefined)
  }

  /** Initializes an empty log with the producer state of the records before its start. */
  inherit(state: Uint8Array, done: () => void): void {
    const { log, observer } = this
    if (!observer.load(state, log.endOffset)) {
      log.deps.world.log.warn({ path: log.dir }, 'the producer state from the leader is damaged and ignored')
      observer.load(null, log.endOffset)
    }
    this.saveEarlier(log.endOffset, done)
  }

  private saveEarlier(offset: number, done: () => void): void {
    this.earlier ??= new EarlierProducers(this.log, this.observer)
    this.earlier.save(offset, done)
  }

  /**
   * Takes the final snapshot of a log that accepts no more appends. Calls `done` in a later turn, once the write has
   * succeeded or failed.
   */
  takeLast(done: () => void): void {
    if (this.write?.isFinished === false) return this.write.whenFinished(() => this.takeLast(done))
    this.take(this.log.endOffset)
    this.afterWrite(done)
  }

  /** Returns the encoded state, or null if it is larger than `maxBytes`. */
  smallState(maxBytes: number): Uint8Array | null {
    if ((this.observer.large?.minSnapshotBytes ?? 0) > maxBytes) return null
    const state = this.observer.snapshot()
    return state.length <= maxBytes ? state : null
  }

  /** Call this after a batch was appended. */
  appended(batch: Uint8Array): void {
    this.observer.appended(batch, 0)
  }

  /** Takes a snapshot if one is due. Call it once per append, with the total size of its batches. */
  maybeSnapshot(bytes: number): void {
    const { active, endOffset } = this.log
    const interval = LIMITS.producerSnapshotIntervalBytes
    if (this.isDue) return this.take(endOffset)
    if (active.size < interval || active.size % interval >= bytes) return
    const nowUs = this.log.deps.world.clock.monotonicUs()
    // The simulator lowers `largeAppendBytes`, and thus reaches this path with its small batches.
    const minBytes = Math.min(BULK.appendBytes, LIMITS.largeAppendBytes)
    const isBulk = bytes >= minBytes && nowUs - this.intervalBeganUs < BULK.intervalUs
    this.intervalBeganUs = nowUs
    if (!isBulk || active.size % (interval * BULK.intervals) < bytes) this.take(endOffset)
  }

  /** Call this after a truncation. Throws `IoError`. */
  truncated(): void {
    const { endOffset, deps } = this.log
    this.removeAbove(endOffset)
    this.outdated ||= !this.observer.truncated(endOffset)
    const rejected = tryIo(() => this.rebuildIfOutdated())
    if (rejected === null) return
    if (!deps.isResourceExhausted(rejected)) throw rejected
    // The truncation has already happened, so retry the rebuild until the shortage is over.
    const retry: Step = (ended) => ended(this.log.closed ? null : tryIo(() => this.rebuildIfOutdated()))
    deps.retryOnExhaustion(retry)((error) => {
      if (error !== null && !isResourceShortage(error) && this.log.quarantined === null) deps.fail(error)
    })
  }

  /** Replays the log if the observer is stale after a truncation. Call this before an append. Throws `IoError`. */
  rebuildIfOutdated(): void {
    if (!this.outdated) return
    const { log, observer, files, earlier } = this
    const restore = new StateRestore({ log, observer, files, earlier, remove: (toRemove) => this.removeAll(toRemove) })
    log.guardCorruption(() => restore.runBlocking())
    this.afterRestore(restore)
    this.outdated = false
  }

  /** Call this after the log has been emptied to continue at a new offset. Throws `IoError`. */
  restarted(): void {
    this.removeAbove(-1)
    this.outdated = false
    this.observer.load(null, this.log.endOffset)
  }

  /** Call this after old segments were removed. */
  dropped(): void {
    this.prune()
  }

  /** Restores the state when a log is opened. The snapshots above `trusted` are removed. */
  open(found: readonly SnapshotName[], trusted: number, done: Done<void>): void {
    const { log, observer, files, earlier } = this
    files.reset(found)
    const restore = new StateRestore({ log, observer, files, earlier, remove: (toRemove) => this.remove(toRemove) })
    const load = (): void =>
      restore.run((error) => {
        if (error !== null) return done(error)
        this.afterRestore(restore)
        if (this.isDue) this.take(log.endOffset)
        this.prune()
        done(null)
      })
    const toRemove = files.all.filter(({ endOffset }) => endOffset > trusted)
    if (toRemove.length === 0) return load()
    const rejected = tryIo(() => this.remove(toRemove))
    if (rejected !== null) return done(rejected)
    // Sync the removal of the snapshots. If a power loss brought them back after the recovery point had advanced past
    // them, startup would trust them.
    log.deps.world.disk.syncDir(log.dir, (syncError) => (syncError === null ? load() : done(syncError)))
  }

  /**
   * Loads the producer state from `state`, which was captured at the log end offset. Returns false if `state` is
   * damaged.
   */
  restore(found: readonly SnapshotName[], state: Uint8Array): boolean {
    this.files.reset(found)
    return this.observer.load(state, this.log.endOffset)
  }

  private get firstOffset(): number {
    return (this.log.segments[0] as Segment).baseOffset
  }

  private afterRestore({ replayedBytes }: StateRestore): void {
    this.isDue ||= replayedBytes > LIMITS.producerSnapshotIntervalBytes
  }

  private afterWrite(done: () => void): void {
    if (this.write?.isFinished === false) this.write.whenFinished(done)
    else this.log.deps.world.timers.after(0, done)
  }

  /**
   * Returns the offset of the snapshot to use as the base for an incremental snapshot. Returns null if the next
   * snapshot should be a full one, because there is no usable base or the chain of increments has become too costly to
   * load.
   */
  private incrementSince(): number | null {
    const { large } = this.observer
    const { newest } = this.files
    if (large === undefined || newest === undefined || !large.knowsChangesSince(newest.endOffset)) return null
    if (large.minSnapshotBytes <= LIMITS.wholeProducerStateBytes) return null
    const [full, ...increments] = this.files.chainOf(newest)
    if (full?.since !== null || full.bytes === Infinity || increments.length >= LIMITS.producerIncrements) return null
    return increments.reduce((sum, { bytes }) => sum + bytes, 0) < large.minSnapshotBytes ? newest.endOffset : null
  }

  private written(file: SnapshotFile, error: IoError | null): void {
    const { log } = this
    if (error !== null)
      return log.deps.world.log.warn(
        { path: `${log.dir}/${snapshotFileName(file)}`, error },
        'cannot write a producer snapshot; the next start reads more of the log instead',
      )
    const before = this.files.floor(file.endOffset - 1)
    if (before?.since === null && file.since === null) {
      // Remove the previous snapshot if it lies inside a small segment, because replaying that segment from its start
      // is cheap.
      const { baseOffset, size } = segmentAt(log.segments, before.endOffset)
      if (baseOffset < before.endOffset && size < LIMITS.producerSnapshotIntervalBytes) this.removeObsolete([before])
    }
    this.prune()
  }

  /**
   * Removes obsolete snapshots. Pruning is skipped while a new snapshot is being written, because the new snapshot may
   * depend on existing ones.
   */
  private prune(): void {
    const { log, recoveryPoints } = this
    if (this.isPruning || this.write?.isFinished === false || log.closed || log.quarantined !== null) return
    if (log.offsets.highestRecoveryPoint !== recoveryPoints.last)
      this.recoveryPoints = { last: log.offsets.highestRecoveryPoint, written: recoveryPoints.last }
    const { last, written } = this.recoveryPoints
    const stable = Math.min(last, written, log.highWatermark)
    const obsolete = this.files.findObsolete(this.firstOffset, stable, LIMITS.producerSnapshotRemovals + 1)
    const now = obsolete.slice(0, LIMITS.producerSnapshotRemovals)
    if (!this.removeObsolete(now) || now.length === obsolete.length) return
    this.isPruning = true
    log.deps.background.enqueue(() => {
      this.isPruning = false
      this.prune()
    })
  }

  /**
   * Removes obsolete snapshots, and returns whether all are gone. Any that remain are still valid, and are retried
   * after the next snapshot.
   */
  private removeObsolete(toRemove: readonly SnapshotFile[]): boolean {
    const { dir, deps } = this.log
    const error = tryIo(() => this.remove(toRemove))
    if (error !== null && !deps.isResourceExhausted(error))
      deps.world.log.warn({ path: dir, error }, 'cannot remove an old producer snapshot; will retry later')
    return error === null
  }

  /** Removes the snapshots above the offset, and aborts the one that is being written. Throws `IoError`. */
  private removeAbove(offset: number): void {
    this.isDue ||= this.write?.isFinished === false
    this.write?.cancel()
    this.removeAll(this.files.all.filter(({ endOffset }) => endOffset > offset))
  }

  /**
   * Removes the snapshots, retrying in the background during a resource shortage. Throws `IoError` on any other error.
   */
  private removeAll(toRemove: readonly SnapshotFile[]): void {
    if (toRemove.length === 0) return
    const isRetrying = this.log.truncation.staleSnapshots.size > 0
    this.files.delete(toRemove)
    for (const file of toRemove) this.log.truncation.addStaleSnapshot(snapshotFileName(file))
    const error = tryIo(() => this.removePending())
    if (error === null) return
    if (!this.log.deps.isResourceExhausted(error)) {
      this.removalFailed(error)
      throw error
    }
    if (!isRetrying) this.retryRemoval()
  }

  private retryRemoval(): void {
    const { log } = this
    const retry: Step = (ended) => ended(log.closed ? null : tryIo(() => this.removePending()))
    log.deps.retryOnExhaustion(retry)((error) => {
      if (error === null) this.sync.onTruncationApplied()
      else this.removalFailed(error)
    })
  }

  /**
   * Handles a failure to remove an invalid snapshot. The next startup would load that snapshot, so the log directory is
   * taken offline. This is unnecessary for a quarantined log, whose snapshots are never loaded.
   */
  private removalFailed(error: IoError): void {
    if (this.log.quarantined === null) this.log.deps.fail(error)
  }

  private removePending(): void {
    let left = LIMITS.removedSegments
    for (const name of this.log.truncation.staleSnapshots) {
      if (left-- === 0) return this.log.deps.background.enqueue(() => this.retryRemoval())
      this.removeFile(name)
      this.log.truncation.onSnapshotRemoved(name)
    }
    this.log.store.markDirDirty()
  }

  /** Removes the snapshot files. If it throws `IoError`, the snapshots not yet removed stay listed. */
  private remove(toRemove: readonly SnapshotFile[]): void {
    let count = 0
    try {
      for (; count < toRemove.length; count++) this.removeFile(snapshotFileName(toRemove[count] as SnapshotFile))
    } finally {
      this.files.delete(toRemove.slice(0, count))
    }
  }

  private removeFile(name: string): void {
    this.log.deps.remover.removeFile(`${this.log.dir}/${name}`)
  }
}

// oxlint-disable-next-line require-yield -- a small state is one step.
function* snapshotInOneStep(observer: BatchObserver): Steps<Uint8Array[]> {
  return [observer.snapshot()]
}

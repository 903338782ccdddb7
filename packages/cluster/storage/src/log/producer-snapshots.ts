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
 * A log whose large appends fill an interval within this time takes one snapshot for this many intervals, because
 * creating and removing the files costs it several percent. A disk can have only a few such logs at a time.
 */
const BULK = { intervalUs: 1_000_000, intervals: 4 }

/** A log whose changes must be reported to its observer. It has none until its recovery is complete. */
export type ObservedLog = LogState & { readonly snapshots: ProducerSnapshots | null }

interface SnapshotDeps {
  readonly sync: LogSync
  readonly observer: BatchObserver
  readonly hasEarlierProducers: boolean
}

/**
 * Updates the observer of a log, and takes snapshots of it: at each roll, every few megabytes, and at a clean shutdown. Each has the observer's state at the
 * offset in its name. For a large state most are increments, with only the changes since the previous one, so that the cost is proportional to the appends.
 *
 * The files are a cache and are never synced: a damaged or missing one is replaced by the one before and the batches after it. But a snapshot of
 * truncated records must not be used for the records that replaced them. So a truncation removes the snapshots above it, and syncs the
 * directory before the recovery point passes them; no snapshot is written while a truncation waits for the journal; and startup uses only
 * snapshots at or below the recovery point.
 */
export class ProducerSnapshots {
  readonly observer: BatchObserver
  /** The observer's state predates a truncation, because the log could not be read for lack of a resource. */
  outdated = false
  private readonly log: LogState
  private readonly files = new SnapshotFiles()
  private readonly sync: LogSync
  private write: SnapshotWrite | null = null
  /** A snapshot was skipped, and the next append takes it. */
  private isDue = false
  /** The last recovery point that was seen, and the one before. A checkpoint may still be writing the last one. */
  private recoveryPoints = { last: 0, written: 0 }
  private intervalBeganUs = -Infinity
  private isPruning = false
  /** Null unless the log is or was tiered. */
  private earlier: EarlierProducers | null

  constructor(log: LogState, { sync, observer, hasEarlierProducers }: SnapshotDeps) {
    this.log = log
    this.sync = sync
    this.observer = observer
    this.earlier = hasEarlierProducers ? new EarlierProducers(log, observer) : null
    observer.load(null, log.segments[0]?.baseOffset ?? log.endOffset)
  }

  /** Begins a snapshot for `endOffset`, unless there is one. A small one is written at once. If it fails, the log continues without it. */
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

  /** Gives an empty log the state of the records before it. */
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

  /** Takes the snapshot of a log that gets no more appends. `done` is called in a later turn, when it is written or has failed. */
  takeLast(done: () => void): void {
    if (this.write?.isFinished === false) return this.write.whenFinished(() => this.takeLast(done))
    this.take(this.log.endOffset)
    this.afterWrite(done)
  }

  /** The state, if it has at most `maxBytes`; else null. */
  smallState(maxBytes: number): Uint8Array | null {
    if ((this.observer.large?.minSnapshotBytes ?? 0) > maxBytes) return null
    const state = this.observer.snapshot()
    return state.length <= maxBytes ? state : null
  }

  /** Call this after a batch was appended. */
  appended(batch: Uint8Array): void {
    this.observer.appended(batch, 0)
  }

  /** Call this after all batches of an append, which have `bytes` together. */
  maybeSnapshot(bytes: number): void {
    const { active, endOffset } = this.log
    const interval = LIMITS.producerSnapshotIntervalBytes
    if (this.isDue) return this.take(endOffset)
    if (active.size < interval || active.size % interval >= bytes) return
    const nowUs = this.log.deps.world.clock.monotonicUs()
    const isBulk = bytes >= LIMITS.largeAppendBytes && nowUs - this.intervalBeganUs < BULK.intervalUs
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
    // The log is truncated already, so the shortage only delays this.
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

  /** Call this after a restart, when the log is empty. Throws `IoError`. */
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
    // The next checkpoint may have a recovery point above them, and a power loss must not restore them then.
    log.deps.world.disk.syncDir(log.dir, (syncError) => (syncError === null ? load() : done(syncError)))
  }

  /** Restores the state from `state`, which was taken at the log's end. Returns false if it is damaged. */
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

  /** The snapshot to which the next one can be an increment. Null if it must be a full one, or if loading the increments would cost more than the state. */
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
      // One in the middle of a small segment saves little.
      const { baseOffset, size } = segmentAt(log.segments, before.endOffset)
      if (baseOffset < before.endOffset && size < LIMITS.producerSnapshotIntervalBytes) this.removeObsolete([before])
    }
    this.prune()
  }

  /** Removes the snapshots that are not needed any more. The one that is being written may need any of them. */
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

  /** Returns whether all are gone. Those that stay are valid, and the next snapshot retries. */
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

  /** Removes the snapshots at once or, if a resource is missing, as soon as possible. Throws `IoError` after another error. */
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

  /** Takes the log directory offline, because the next startup would use the invalid snapshot. A quarantined log is not used. */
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

  /** Throws `IoError`, and then the list has the remaining ones. */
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

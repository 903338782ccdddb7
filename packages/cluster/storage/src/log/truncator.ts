import { assert, type Done, type IoError, LIMITS } from '@millrace/base'
import { encodeGap } from '@millrace/records'
import { tryIo, type Step } from '../disk/flow.ts'
import type { Segment } from '../segment/segment.ts'
import type { LogChange } from '../journal/group.ts'
import type { SegmentDeleter } from './deleter.ts'
import type { ObservedLog } from './producer-snapshots.ts'
import type { LogReader } from './reader.ts'
import type { LogSync } from './sync.ts'

/**
 * Truncates a log. The in-memory state changes immediately. If the truncation reaches down to a checkpointed recovery
 * point, the files must not change until it is journaled. Otherwise:
 *
 * 1. The checkpointed recovery point is 100.
 * 2. The files are truncated to 80, and the process dies before the journal records the truncation.
 * 3. Startup finds a log that ends below its recovery point, and quarantines it.
 *
 * Such a truncation is called *delayed*. While it waits for the journal, appends go to provisional segments (`.new`),
 * which startup removes. So after a crash, either the files still match the recovery point, or the journal holds the
 * truncation and every durable append since. `TruncationState` describes the phases.
 *
 * A truncation is also delayed if it removes many segments, or if a resource shortage interrupts it.
 */
export class LogTruncator {
  private readonly log: ObservedLog
  private readonly sync: LogSync
  private readonly reader: LogReader
  private readonly deleter: SegmentDeleter
  /**
   * The sequence number of the latest journal entry for a delayed truncation. The files are truncated once that entry
   * is on disk.
   */
  private lastSequence = 0

  constructor(log: ObservedLog, deps: { sync: LogSync; reader: LogReader; deleter: SegmentDeleter }) {
    this.log = log
    this.sync = deps.sync
    this.reader = deps.reader
    this.deleter = deps.deleter
  }

  /**
   * Truncates the log to `offset`. Normally returns null.
   *
   * The offset may fall inside a gap batch (an empty batch that stands in for removed records). That batch is then
   * removed, and a shorter one is returned. The caller must append it, so that the log ends exactly at `offset`.
   */
  truncate(offset: number): Uint8Array | null {
    if (offset < this.log.logStart) this.truncateFullyAt(offset)
    else if (offset >= this.log.endOffset) this.removeEmptyEpoch()
    else return this.removeRecords(offset)
    return null
  }

  /**
   * Handles a truncation that removes no records. If the latest leader epoch has no records, it is removed from the
   * epoch list, because the next append may have an earlier epoch.
   */
  private removeEmptyEpoch(): void {
    const { log } = this
    log.offsets.nextGeneration()
    log.epochs.truncateFromEnd(log.endOffset)
    this.sync.truncated()
    // Journal entries that were queued before this truncation can no longer advance `durableEnd`, so queue a no-op
    // `trim` entry that will. A `truncate` entry would be unsafe, because replaying it would remove records that exist
    // only in the segments.
    this.writeJournal({ op: 'trim', from: log.logStart })
  }

  private removeRecords(offset: number): Uint8Array | null {
    const { log } = this
    const { offsets, store, segments } = log
    const keep = segments.findLastIndex((segment, at) => at === 0 || segment.baseOffset < offset)
    const last = segments[keep] as Segment
    if (log.writtenEnd < offset) store.writeBuffered()
    const mustDelay = segments.length - 1 - keep > LIMITS.removedSegments || this.mustWaitForJournal(last, offset)
    const boundary = log.guardCorruption(() => last.truncateAt(log.segmentDeps, offset, mustDelay))
    const { position, gapEpoch = -1 } = boundary
    // If the truncation also removes the batch that contains the log start, the log becomes empty.
    if (boundary.endOffset < log.logStart && gapEpoch < 0) {
      this.truncateFullyAt(log.logStart)
      return null
    }
    // From here on, the truncation cannot be undone. A resource shortage in the steps above leaves the log unchanged,
    // while a shortage in the steps below only delays the changes to the files.
    store.discardBuffered()
    if (!mustDelay) last.activate()
    offsets.nextGeneration()
    const end = Math.min(boundary.endOffset, offset)
    const removedEpoch = log.lastEpoch
    const isDelayed = mustDelay || !this.runOrGoOffline(() => this.truncateFiles(last, position))
    if (isDelayed) this.replaceFrom(position === 0 ? keep : keep + 1, end)
    if (isDelayed && position > 0) store.truncateInMemory(last, position)
    const lowersHighWatermark = end < log.highWatermark
    if (lowersHighWatermark) this.sync.markCheckpointTooHigh()
    offsets.truncateTo(end)
    log.epochs.truncateFromEnd(end)
    log.tail.truncate(end)
    this.reader.clearPositions()
    this.sync.truncated()
    // If a delayed truncation replaces all segments, write a `restart` entry, which says that the log was emptied.
    // Recovery then ignores any old segment files that a crash brings back.
    if (isDelayed && keep === 0 && position === 0) this.writeRestart(removedEpoch)
    else this.writeJournal({ op: lowersHighWatermark ? 'lower' : 'truncate', from: end, removedEpoch })
    log.snapshots?.truncated()
    if (gapEpoch < 0 || log.endOffset >= offset) return null
    return encodeGap({ baseOffset: log.endOffset, lastOffset: offset - 1, leaderEpoch: gapEpoch })
  }

  /** Removes all records, and continues at `offset`. */
  truncateFullyAt(offset: number): void {
    const { log } = this
    const removedEpoch = log.lastEpoch
    log.offsets.nextGeneration()
    this.replaceAll(offset)
    log.offsets.truncateFullyAt(offset)
    this.sync.restarted()
    this.sync.truncated()
    this.writeRestart(removedEpoch)
    log.snapshots?.restarted()
  }

  /**
   * Prepares an empty log for a batch that begins at `base`, below the log start, by moving its segment to that offset.
   * No record is removed, so the log start and the generation do not change.
   */
  beginAtBatch(base: number): void {
    const { log } = this
    const removedEpoch = log.lastEpoch
    this.replaceAll(base)
    log.offsets.beginAtBatch(base)
    this.sync.restarted()
    this.writeRestart(removedEpoch)
    log.snapshots?.restarted()
  }

  /**
   * Whether a truncation must be journaled before it changes the files. It must if `offset` is at or below a recovery
   * point that may have been checkpointed. Otherwise, startup would treat a log that ends below its recovery point as
   * corrupt, and a log that ends exactly there as unchanged.
   *
   * A large append is synced directly in its segment, and the journal records that sync. The append's end offset
   * therefore counts as a recovery point too.
   *
   * A truncation inside a provisional segment never waits, because no recovery point covers such a segment.
   */
  private mustWaitForJournal(last: Segment, offset: number): boolean {
    if (last.provisional) return false
    const { truncation, offsets, deps } = this.log
    return truncation.isDelayed || (deps.journal !== null && offset <= offsets.minRecoveredEnd)
  }

  /**
   * Truncates the files now. Returns false after a resource shortage, so that the caller can finish it as a delayed
   * truncation. Throws `IoError`.
   */
  private truncateFiles(last: Segment, position: number): boolean {
    const rejected = tryIo(() => this.log.store.truncateFiles(last, position))
    if (rejected !== null && !this.log.deps.isResourceExhausted(rejected)) throw rejected
    return rejected === null
  }

  private replaceAll(base: number): void {
    const { store, epochs, tail } = this.log
    store.discardBuffered()
    this.replaceFrom(0, base)
    epochs.clear()
    tail.clear()
    this.reader.clearPositions()
  }

  /**
   * Begins a delayed truncation by replacing the segments at index `from` and above with one empty provisional segment.
   * Throws `IoError`.
   */
  private replaceFrom(from: number, base: number): void {
    const { store, truncation, logStart } = this.log
    this.runOrGoOffline(() => {
      const detached = store.detachFrom(from)
      if (from === 0) truncation.delayRestart(base, detached, logStart)
      else truncation.delayTruncation(base, detached)
      store.continueAt(base)
    })
  }

  /**
   * Runs a change, and takes the log directory offline if it fails, because a half-applied change leaves the log
   * invalid.
   */
  private runOrGoOffline<T>(change: () => T): T {
    try {
      return change()
    } catch (error) {
      this.log.deps.fail(error as IoError)
      throw error
    }
  }

  /** Writes to the journal that all old segments are obsolete, and that the log continues at its current end. */
  private writeRestart(removedEpoch: number): void {
    const { logStart, endOffset } = this.log
    this.writeJournal({ op: 'restart', from: endOffset, removedEpoch })
    if (logStart > endOffset) this.writeJournal({ op: 'trim', from: logStart })
  }

  /** Writes the change to the journal, if there is one. A delayed truncation is then applied to the files. */
  private writeJournal(change: LogChange): void {
    const { log } = this
    const { journal } = log.deps
    const written = log.truncation.isDelayed ? this.afterJournal() : null
    if (journal === null) return written?.(null)
    // A `trim` entry need not be tracked as a truncation, because it removes nothing that a replay could restore.
    if (change.op === 'trim') return journal.addChange(log, change, written)
    log.truncation.onQueued()
    journal.addChange(log, change, (error) => {
      if (error === null) log.truncation.onJournaled(journal.groups)
      if (written !== null) written(error)
      else if (error === null && !log.truncation.mayBeUndone) log.deps.caughtUp()
    })
  }

  /**
   * Returns the callback for a delayed truncation's journal entry. The callback truncates the files, unless a newer
   * entry has been queued by then.
   */
  private afterJournal(): Done<void> {
    const sequence = ++this.lastSequence
    return (error) => {
      if (error === null) this.tryApplyToFiles(sequence)
    }
  }

  private tryApplyToFiles(sequence: number): void {
    const { deps } = this.log
    const step: Step = (ended) => ended(this.isDue(sequence) ? tryIo(() => this.applyToFiles(sequence)) : null)
    deps.retryOnExhaustion(step)((failed) => failed !== null && deps.fail(failed))
  }

  private isDue(sequence: number): boolean {
    return sequence === this.lastSequence && this.log.truncation.isDelayed && this.log.isUsable
  }

  /**
   * Applies a delayed truncation to the files. It is safe to retry after a failure. If many segments must be removed,
   * the work is spread over several event loop turns.
   */
  private applyToFiles(sequence: number): void {
    const { store, offsets, truncation, deps } = this.log
    const { phase } = truncation
    assert(phase.kind !== 'applied', 'no truncation is delayed')
    if (phase.kind === 'restarting') this.deleter.freeNames(phase.offset)
    this.discardDetached(phase.detached.slice(0, LIMITS.removedSegments))
    if (phase.detached.length > LIMITS.removedSegments)
      return deps.background.enqueue(() => this.tryApplyToFiles(sequence))
    // Truncate dropped segments too: their files keep their names for a while, and may even survive a clean shutdown.
    for (const segment of [...store.dropped, ...store.segments]) if (segment.hasDelayedTruncation) this.shorten(segment)
    for (const segment of store.segments) if (segment.provisional) this.publish(segment)
    // A checkpoint written while the truncation was delayed holds the old, higher log start. Without a journal,
    // recovery would use that offset, so the checkpoint must be rewritten.
    if (deps.journal === null && this.log.logStartForCheckpoint > offsets.start) this.sync.markCheckpointTooHigh()
    truncation.onApplied()
    offsets.onTruncationApplied(phase.offset)
    this.sync.onTruncationApplied()
    this.deleter.onTruncationApplied()
    for (const segment of store.segments) if (segment.index.isOutdated) store.flushIndex(segment)
    deps.caughtUp()
  }

  /**
   * Discards detached segments, and records the progress so that a retry skips them. Discarding a segment twice could
   * delete a new segment of the same name:
   *
   * 1. The old segment 100 is discarded, and a provisional segment is renamed to 100.
   * 2. The next rename fails on a full disk, and `applyToFiles` is retried.
   * 3. Discarding the old segment 100 again removes the new segment's file.
   */
  private discardDetached(segments: readonly Segment[]): void {
    let count = 0
    try {
      for (; count < segments.length; count++) this.log.store.discard(segments[count] as Segment)
    } finally {
      this.log.truncation.onDiscarded(count)
    }
  }

  private shorten(segment: Segment): void {
    const { store, deps, segmentDeps } = this.log
    segment.applyTruncation(segmentDeps)
    if (segment.removed) deps.files.close(segment)
    else store.markDirty(segment)
  }

  private publish(segment: Segment): void {
    const { deps } = this.log
    // Make sure that the file exists, because a resource shortage may have prevented its creation.
    deps.files.getBlocking(segment)
    deps.space.withReserve(() => deps.world.disk.renameBlocking(segment.logPath, segment.path))
    segment.markPublished()
    // Mark the segment dirty, because its new name is not synced yet.
    this.log.store.markDirty(segment)
  }
}

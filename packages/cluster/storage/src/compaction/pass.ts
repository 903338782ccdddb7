import { type Done, type File, IoError } from '@millrace/base'
import { BatchCheck } from '@millrace/records'
import { CLEANED_SUFFIX } from '../disk/file-names.ts'
import { eachLimited, inOrder, tryIo } from '../disk/flow.ts'
import type { Throttler } from '../disk/throttler.ts'
import { cancelledError, visitBatches, type BatchVisitor } from '../segment/record-reader.ts'
import { Segment, totalBytes } from '../segment/segment.ts'
import type { TombstoneClock } from '../types.ts'
import { BatchCleaner, OffsetMapBuilder } from './batch-cleaner.ts'
import { type CompactionPlan, groupSegmentsBySize, isRevoked, ownsAllSegments } from './plan.ts'
import { CompactedFile, keepAge } from './compacted-file.ts'
import { OffsetMap } from './offset-map.ts'
import { abortSwap, swapIn } from './swap.ts'
import { CompactedTransactions } from './transactions.ts'

export interface PassStats {
  /** The segments that were replaced, and their size. */
  readonly segments: number
  readonly bytesBefore: number
  readonly bytesAfter: number
}

/**
 * One compaction pass over a log. The pass first builds the offset map from the dirty part of the log. It then rewrites
 * the segments from the log start up to the last offset in the map, in groups. Each group is swapped in before the next
 * starts, so that a key's old records leave the disk before its tombstone does. The pass stops at once if the log is
 * truncated, closed or damaged, or if its settings change so that it must keep more.
 *
 * If retention deletes some segments of the current group, the rest of the group is rewritten from scratch. Skipping
 * the group would be unsafe: its obsolete records would survive, while the pass removed the corresponding tombstones
 * and transaction markers from later groups.
 */
export class CompactionPass {
  private readonly plan: CompactionPlan
  private readonly throttler: Throttler
  private readonly map: OffsetMap
  /** The transaction state, carried from one segment group to the next. */
  private transactions: CompactedTransactions
  private hasUnread = false
  /** This stays set even if the settings change back, because the pass may have skipped a step meanwhile. */
  private isRevoked = false
  private readonly generation: number
  private readonly nowMs: number
  private readonly clock: TombstoneClock | undefined
  readonly stats: { -readonly [Field in keyof PassStats]: PassStats[Field] } = {
    segments: 0,
    bytesBefore: 0,
    bytesAfter: 0,
  }

  constructor(
    plan: CompactionPlan,
    throttler: Throttler,
    {
      keyMapBytes,
      nowMs,
      clock,
    }: { readonly keyMapBytes: number; readonly nowMs: number; readonly clock?: TombstoneClock | undefined },
  ) {
    this.plan = plan
    this.throttler = throttler
    this.transactions = new CompactedTransactions(plan.log.observer)
    this.map = new OffsetMap(keyMapBytes, plan.end - plan.dirtyFrom, plan.log.deps.world.random.fork('keys'))
    this.map.advanceTo(plan.dirtyFrom - 1)
    this.generation = plan.log.generation
    this.nowMs = nowMs
    this.clock = clock
  }

  /** Runs the pass. Fails with ECLOSED if it is cancelled, and with `CorruptLogError` if the log is damaged. */
  run(done: Done<void>): void {
    const steps = [
      // If crash recovery skipped this log, its last batches may not have been checked for damage yet. Check them now,
      // before compaction replaces the files.
      (ended: Done<void>) => this.plan.log.reader.checkEnd(ended),
      (ended: Done<void>) => (this.alive() ? this.plan.log.marks.raiseCompaction(this.plan.end, ended) : ended(null)),
      (ended: Done<void>) => this.buildOffsetMap(ended),
      (ended: Done<void>) => eachLimited(groupSegmentsBySize(this.plan, this.map.latest + 1), 1, this.rewrite, ended),
    ]
    inOrder(steps, (error) => {
      if (error === null && this.alive()) this.markCleaned(this.map.latest + 1)
      done(error ?? (this.alive() ? null : cancelledError(this.plan.log.dir)))
    })
  }

  private markCleaned(end: number): void {
    const { log } = this.plan
    log.offsets.markCleaned(end)
    if (ownsAllSegments(log)) log.observer?.abortedRemoved?.(end)
  }

  private readonly alive = (): boolean => {
    const { log } = this.plan
    this.isRevoked ||= isRevoked(this.plan) || !log.findings.isEmpty
    return !this.isRevoked && log.isUsable && !this.throttler.ended && log.generation === this.generation
  }

  private buildOffsetMap(done: Done<void>): void {
    const { segments, dirtyFrom, end } = this.plan
    const visitor = new OffsetMapBuilder(this.map, dirtyFrom, end, this.transactions)
    // Scan the dirty segments. Also scan compacted segments that may have transaction markers, because the pass must
    // find each producer's last marker.
    const needed = segments.filter(
      ({ hasMarkers }, at) => hasMarkers || (segments[at + 1]?.baseOffset ?? end) > dirtyFrom,
    )
    const one = (segment: Segment, ended: Done<void>): void =>
      this.visit(segment, visitor, this.alive, (error) => ended(segment.removed && this.alive() ? null : error))
    eachLimited(needed, 1, one, done)
  }

  private visit(segment: Segment, visitor: BatchVisitor, alive: () => boolean, done: Done<void>): void {
    const { world, disks } = this.plan.log.deps
    if (segment.removed) return done(cancelledError(segment.logPath))
    visitBatches(
      {
        world,
        disk: disks.compaction,
        throttler: this.throttler,
        path: segment.logPath,
        size: segment.size,
        maxMessageBytes: this.plan.log.config.maxMessageBytes,
        check: new BatchCheck(segment.baseOffset, this.plan.log.epochs),
        endOffset: this.plan.log.writtenEndOf(segment),
        visitor,
        alive,
      },
      (error) =>
        // If the segment was removed, report the error as a cancellation, because the read may have hit a different
        // file that has reused the segment's name.
        done(error !== null && segment.removed ? cancelledError(segment.logPath) : error),
    )
  }

  private readonly rewrite = (group: readonly Segment[], done: Done<void>): void => {
    const { log } = this.plan
    const sources = group.filter(({ removed }) => !removed)
    if (!this.alive()) return done(cancelledError(log.dir))
    if (sources.length === 0) return done(null)
    const { space, remover } = log.deps
    // The old segments are removed after the new one is complete, so the disk needs space for both.
    const fits = (): boolean => space.hasSpaceFor(totalBytes(sources))
    if (fits()) return this.write(sources, done)
    remover.afterDueRemovals(() =>
      space.refresh(() => (fits() ? this.write(sources, done) : this.measure(sources, done))),
    )
  }

  /** Computes the compacted size with a dry run, because writing a result that does not fit would fill the disk. */
  private measure(sources: readonly Segment[], done: Done<void>): void {
    const { dir, deps } = this.plan.log
    const rewriting = this.createRewrite(sources, () => undefined)
    this.clean(rewriting, (error) => {
      const { size } = rewriting.fresh
      if (!this.sourcesExist(sources)) this.rewrite(sources, done)
      else if (error !== null) done(error)
      else if (isUnchanged(rewriting)) this.complete(rewriting, done)
      else if (deps.space.hasSpaceFor(size)) this.write(sources, done)
      else if (sources.length === 1) done(noSpaceError(dir, size))
      else eachLimited(sources, 1, (source, ended) => this.rewrite([source], ended), done)
    })
  }

  private write(sources: readonly Segment[], done: Done<void>): void {
    const { log } = this.plan
    if (!this.sourcesExist(sources)) return this.rewrite(sources, done)
    log.deps.disks.compaction.open((sources[0] as Segment).path + CLEANED_SUFFIX, 'create', (error, file) => {
      if (error !== null) return done(error)
      const rewriting = this.createRewrite(sources, (bytes) => this.append(file, bytes))
      const mark = (ended: Done<void>): void =>
        this.sourcesExist(sources) ? log.marks.raisePurge(rewriting.cleaning.purgedEnd, ended) : ended(null)
      const sync = (ended: Done<void>): void => {
        keepAge(file, rewriting.fresh)
        file.sync(ended)
      }
      inOrder([(ended) => this.clean(rewriting, ended), sync, mark], (failed) =>
        file.close((closeError) => this.finishRewrite(rewriting, failed ?? closeError, done)),
      )
    })
  }

  /**
   * Appends to the compacted file. Throws `IoError` if the write fails, or if producers have used up the free space
   * since the rewrite began.
   */
  private append(file: File, bytes: Uint8Array): void {
    const { dir, deps } = this.plan.log
    if (!deps.space.hasSpaceFor(bytes.length)) throw noSpaceError(dir, file.size + bytes.length)
    file.appendBlocking([bytes])
    deps.space.wrote(bytes.length)
    this.throttler.record(bytes.length)
  }

  private createRewrite(sources: readonly Segment[], append: (bytes: Uint8Array) => void): Rewrite {
    const { dir, config } = this.plan.log
    const { baseOffset } = sources[0] as Segment
    const fresh = Segment.empty(dir, baseOffset, Math.max(...sources.map(({ modifiedMs }) => modifiedMs)))
    const output = new CompactedFile(fresh, config.indexIntervalBytes, append)
    return { sources, fresh, output, cleaning: this.createCleaner(output) }
  }

  private clean({ sources, output, cleaning }: Rewrite, done: Done<void>): void {
    const visit = (source: Segment, ended: Done<void>): void =>
      this.visit(source, cleaning, () => this.sourcesExist(sources), ended)
    eachLimited(sources, 1, visit, (error) => done(error ?? tryIo(() => output.finish())))
  }

  /** Carries the cleaning state over to the next group of segments. */
  private complete({ sources, fresh, cleaning }: Rewrite, done: Done<void>): void {
    this.transactions = cleaning.transactions
    this.hasUnread = cleaning.hasUnread
    for (const source of sources) source.markCleaned(fresh)
    done(null)
  }

  /**
   * Replaces the source segments with the new one. If some sources were removed meanwhile, it rewrites the remaining
   * ones instead.
   */
  private finishRewrite(rewriting: Rewrite, problem: IoError | null, done: Done<void>): void {
    const { log } = this.plan
    const { sources, fresh } = rewriting
    const cleaned = (): void => this.complete(rewriting, done)
    const retry = (): void => this.rewrite(sources, done)
    if (problem === null && !isUnchanged(rewriting) && this.sourcesExist(sources))
      return this.swap(rewriting, (error, swapped) => {
        if (error !== null) done(error)
        else if (swapped) cleaned()
        else retry()
      })
    abortSwap({ log, fresh }, (cleanupError) => {
      if (!this.sourcesExist(sources)) retry()
      else if (problem !== null || cleanupError !== null) done(problem ?? cleanupError)
      else cleaned()
    })
  }

  private sourcesExist(sources: readonly Segment[]): boolean {
    return this.alive() && sources.every(({ removed }) => !removed)
  }

  private createCleaner(output: CompactedFile): BatchCleaner {
    const { log } = this.plan
    const { events } = log
    return new BatchCleaner({
      map: this.map,
      dirtyFrom: this.plan.dirtyFrom,
      transactions: this.transactions.next(),
      hasUnread: this.hasUnread,
      nowMs: this.nowMs,
      clock: this.clock,
      deleteRetentionMs: this.plan.config.deleteRetentionMs,
      purgeLimit: () => log.events.purgeLimit?.() ?? Infinity,
      keepsProducer: (producer, last) => {
        if (events.lastBatchOf === undefined) return true
        const latest = events.lastBatchOf(producer) ?? -1
        // Keep the header of the producer's latest batch. If that batch is above the high watermark, a truncation may
        // still remove it and make an earlier batch the latest. In that case, also keep the producer's last batch in
        // the compacted range.
        return latest === last || (latest >= log.highWatermark && this.transactions.isLastBatch(producer, last))
      },
      kept: (batch, changed) => output.retain(batch, changed),
      removed: (batch) => output.discard(batch),
    })
  }

  private swap({ sources, fresh, cleaning }: Rewrite, done: Done<boolean>): void {
    const { log } = this.plan
    const { stats } = this
    const before = totalBytes(sources)
    const { purgedEnd } = cleaning
    swapIn({ log, sources, fresh, purgedEnd, alive: () => this.sourcesExist(sources) }, (error, swapped) => {
      if (swapped) {
        stats.segments += sources.length
        stats.bytesBefore += before
        stats.bytesAfter += fresh.size
      }
      done(error, swapped)
    })
  }
}

/** The rewriting of a group of segments into a fresh one. */
interface Rewrite {
  readonly sources: readonly Segment[]
  readonly fresh: Segment
  readonly output: CompactedFile
  readonly cleaning: BatchCleaner
}

function isUnchanged({ sources, output }: Rewrite): boolean {
  return sources.length === 1 && !output.changed
}

function noSpaceError(dir: string, bytes: number): IoError {
  return new IoError('ENOSPC', dir, `the compacted segment needs at least ${bytes} bytes`)
}

import { type Done, type File, IoError } from '@millrace/base'
import { CLEANED_FILE } from '../disk/file-names.ts'
import { eachLimited, inOrder } from '../disk/flow.ts'
import type { PacedTurns } from '../disk/paced-turns.ts'
import { abandoned, visitBatches, type BatchVisitor } from '../segment/record-reader.ts'
import { Segment } from '../segment/segment.ts'
import type { TombstoneClock } from '../types.ts'
import { Cleaning, KeyIndexing } from './batch-cleaning.ts'
import { type CompactionPlan, groupsOf } from './choice.ts'
import { CompactedFile } from './compacted-file.ts'
import { OffsetMap } from './offset-map.ts'
import { giveUp, swapIn } from './swap.ts'
import { CompactedTransactions } from './transactions.ts'

/** The result of a pass. */
export interface Compacted {
  /** The segments that were replaced, and their size. */
  readonly segments: number
  readonly bytesBefore: number
  readonly bytesAfter: number
}

/**
 * Compacts one log. First adds the keys of the dirty part to the map. Then rewrites the segments from the log start to the end of the map,
 * one group at a time. Each group is replaced before the next one begins, so that older records of a key are deleted from the disk before
 * its tombstone is. Stops at once if the log is truncated, closed or quarantined.
 *
 * Retention can remove the oldest segments at any time. The current group then restarts with the remaining ones. Otherwise the
 * pass would continue past records that it has not cleaned, and remove the tombstones and the transaction markers that belong to them.
 */
export class CompactionPass {
  private readonly plan: CompactionPlan
  private readonly turns: PacedTurns
  private readonly map: OffsetMap
  /** The state that replaced groups carry over to the next ones. */
  private transactions: CompactedTransactions
  private hasUnread = false
  private readonly generation: number
  private readonly nowMs: number
  private readonly clock: TombstoneClock | undefined
  /** The result so far. */
  readonly did: { -readonly [Field in keyof Compacted]: Compacted[Field] } = {
    segments: 0,
    bytesBefore: 0,
    bytesAfter: 0,
  }

  constructor(
    plan: CompactionPlan,
    turns: PacedTurns,
    {
      keyMapBytes,
      nowMs,
      clock,
    }: { readonly keyMapBytes: number; readonly nowMs: number; readonly clock?: TombstoneClock | undefined },
  ) {
    this.plan = plan
    this.turns = turns
    this.transactions = new CompactedTransactions(plan.log.observer)
    this.map = new OffsetMap(keyMapBytes, plan.end - plan.dirtyFrom)
    this.generation = plan.log.generation
    this.nowMs = nowMs
    this.clock = clock
  }

  /** Fails with ECLOSED if it was cancelled, and with `LogDamage` if the log is damaged. */
  run(done: Done<void>): void {
    const steps = [
      (ended: Done<void>) => this.checkEnd(ended),
      (ended: Done<void>) => (this.alive() ? this.plan.log.marks.raiseCompaction(this.plan.end, ended) : ended(null)),
      (ended: Done<void>) => this.index(ended),
      (ended: Done<void>) => eachLimited(groupsOf(this.plan, this.map.latest + 1), 1, this.rewrite, ended),
    ]
    inOrder(steps, (error) => {
      if (error === null && this.alive() && this.map.latest >= 0) this.plan.log.cleanedEnd = this.map.latest + 1
      done(error ?? (this.alive() ? null : abandoned(this.plan.log.dir)))
    })
  }

  private readonly alive = (): boolean => {
    const { log } = this.plan
    return log.isUsable && !this.turns.ended && log.generation === this.generation
  }

  /** Waits for the check that the first read makes after a crash: it compares the files with what they were before the crash. */
  private checkEnd(done: Done<void>): void {
    const { endCheck } = this.plan.log
    if (endCheck === null) done(null)
    else endCheck.run(done)
  }

  private index(done: Done<void>): void {
    const { segments, dirtyFrom, end } = this.plan
    const visitor = new KeyIndexing(this.map, dirtyFrom, end, this.transactions)
    // In the clean part only markers matter: one of them may be the last of its producer.
    const needed = segments.filter(
      ({ hasMarkers }, at) => hasMarkers || (segments[at + 1]?.baseOffset ?? end) > dirtyFrom,
    )
    const one = (segment: Segment, ended: Done<void>): void =>
      this.visit(segment, visitor, this.alive, (error) => ended(segment.removed && this.alive() ? null : error))
    eachLimited(needed, 1, one, done)
  }

  // oxlint-disable-next-line max-params -- a segment, its visitor, a condition and the callback.
  private visit(segment: Segment, visitor: BatchVisitor, alive: () => boolean, done: Done<void>): void {
    const { world } = this.plan.log.services
    if (segment.removed) return done(abandoned(segment.logPath))
    visitBatches({ world, turns: this.turns, path: segment.logPath, size: segment.size, visitor, alive }, (error) =>
      // The segment was removed, and its name may belong to another file now.
      done(error !== null && segment.removed ? abandoned(segment.logPath) : error),
    )
  }

  private readonly rewrite = (group: readonly Segment[], done: Done<void>): void => {
    const { log } = this.plan
    const sources = group.filter(({ removed }) => !removed)
    if (!this.alive()) return done(abandoned(log.dir))
    const [first] = sources
    if (first === undefined) return done(null)
    const bytes = sizeOf(sources)
    // The old segments are removed after the new one is complete, so the disk needs space for both.
    if (!log.services.space.hasRoomFor(bytes))
      return done(new IoError('ENOSPC', log.dir, `the compacted segment may need ${bytes} bytes`))
    const fresh = Segment.empty(log.dir, first.baseOffset, Math.max(...sources.map(({ modifiedMs }) => modifiedMs)))
    log.services.world.disk.open(fresh.logPath + CLEANED_FILE, 'create', (error, file) => {
      if (error !== null) return done(error)
      const output = new CompactedFile(fresh, file, log.config.indexIntervalBytes, (count) => this.turns.spent(count))
      const rewriting = { sources, fresh, output, cleaning: this.cleaning(output) }
      this.write(rewriting, file, (failed) => this.written(rewriting, failed, done))
    })
  }

  private write({ sources, output, cleaning }: Rewriting, file: File, done: Done<void>): void {
    const alive = (): boolean => this.allThere(sources)
    const visits = (ended: Done<void>): void =>
      eachLimited(sources, 1, (source, visited) => this.visit(source, cleaning, alive, visited), ended)
    const finish = (ended: Done<void>): void => (tried(() => output.finish(), ended) ? file.sync(ended) : undefined)
    const mark = (ended: Done<void>): void =>
      alive() ? this.plan.log.marks.raisePurge(cleaning.purgedEnd, ended) : ended(null)
    inOrder([visits, finish, mark], (failed) => file.close((unclosed) => done(failed ?? unclosed)))
  }

  /** Replaces the sources by the new segment. If some were removed meanwhile, rewrites the others again. */
  private written(rewriting: Rewriting, problem: IoError | null, done: Done<void>): void {
    const { log } = this.plan
    const { sources, fresh, output, cleaning } = rewriting
    const cleaned = (): void => {
      this.transactions = cleaning.transactions
      this.hasUnread = cleaning.hasUnread
      for (const source of sources) source.hasMarkers = fresh.hasMarkers
      done(null)
    }
    const again = (): void => this.rewrite(sources, done)
    const isUseless = sources.length === 1 && !output.changed
    if (problem === null && !isUseless && this.allThere(sources))
      return this.swap(rewriting, (error, swapped) => {
        if (error !== null) done(error)
        else if (swapped) cleaned()
        else again()
      })
    giveUp({ log, fresh }, (left) => {
      if (!this.allThere(sources)) again()
      else if (problem !== null || left !== null) done(problem ?? left)
      else cleaned()
    })
  }

  private allThere(sources: readonly Segment[]): boolean {
    return this.alive() && sources.every(({ removed }) => !removed)
  }

  private cleaning(output: CompactedFile): Cleaning {
    const { log } = this.plan
    const { events } = log
    return new Cleaning({
      map: this.map,
      transactions: this.transactions.next(),
      hasUnread: this.hasUnread,
      nowMs: this.nowMs,
      clock: this.clock,
      deleteRetentionMs: log.config.deleteRetentionMs,
      purgeLimit: () => log.events.purgeLimit?.() ?? Infinity,
      keepsProducer: (producer, last) => {
        if (events.lastBatchOf === undefined) return true
        const latest = events.lastBatchOf(producer) ?? -1
        // A truncation may remove a batch above the high watermark. Then the one before it is the last again.
        return latest === last || (latest >= log.highWatermark && this.transactions.isLastBatch(producer, last))
      },
      kept: (batch, changed) => output.kept(batch, changed),
      removed: (batch) => output.removed(batch),
    })
  }

  private swap({ sources, fresh, cleaning }: Rewriting, done: Done<boolean>): void {
    const { log } = this.plan
    const { did } = this
    const before = sizeOf(sources)
    const { purgedEnd } = cleaning
    swapIn({ log, sources, fresh, purgedEnd, alive: () => this.allThere(sources) }, (error, swapped) => {
      if (swapped) {
        did.segments += sources.length
        did.bytesBefore += before
        did.bytesAfter += fresh.size
      }
      done(error, swapped)
    })
  }
}

/** The rewriting of a group of segments into a fresh one. */
interface Rewriting {
  readonly sources: readonly Segment[]
  readonly fresh: Segment
  readonly output: CompactedFile
  readonly cleaning: Cleaning
}

function sizeOf(segments: readonly Segment[]): number {
  return segments.reduce((bytes, { size }) => bytes + size, 0)
}

/** Runs a step. On an `IoError` calls `failed` and returns false. */
function tried(run: () => void, failed: Done<void>): boolean {
  try {
    run()
    return true
  } catch (error) {
    if (!(error instanceof IoError)) throw error
    failed(error)
    return false
  }
}

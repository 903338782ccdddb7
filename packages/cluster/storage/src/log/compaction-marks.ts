import { type Done, readSmallFile, replaceSmallFile, type World } from '@millrace/base'
import { encodeMarks, parseMarks } from '../directory/checkpoint-text.ts'
import { PURGE_MARK } from '../disk/file-names.ts'
import { inOrder, coalesce, type Step } from '../disk/flow.ts'
import { cancelledError } from '../segment/record-reader.ts'
import type { Mark, StoredMarks } from '../types.ts'
import type { LogState } from './log-state.ts'
import type { LogSync } from './sync.ts'

/**
 * Two offsets that record what compaction has removed from this log, or from the log that it was copied from.
 *
 * Below the *purge mark*, tombstones and transaction markers may have been removed. A follower whose log ends below
 * this mark could miss them, so it cannot simply catch up.
 *
 * Every removed value was superseded by a newer record below the *compaction mark*. If an unclean election truncates
 * the log below this mark, a key may therefore lose both its old and its new value.
 *
 * A mark is persisted before compaction removes anything below it. Each mark includes a leader epoch, and does not
 * apply to records of higher epochs. This keeps the mark valid if the log is truncated, or if the replica becomes
 * leader before it has copied the whole log.
 */
export class CompactionMarks {
  private readonly log: LogState
  private readonly sync: LogSync
  private marks: { readonly purge: Mark; readonly compaction: Mark }
  private written: StoredMarks | null
  private readonly write = coalesce((done) => this.writeNow(done))

  /** Older releases wrote no marks. A missing mark defaults to the end of the compacted part of the log. */
  constructor(log: LogState, sync: LogSync, found: StoredMarks | null) {
    const cleaned = { epoch: Math.max(log.lastEpoch, 0), endOffset: Math.min(log.cleanedEnd, log.endOffset) }
    const compaction = found?.compaction ?? cleaned
    this.log = log
    this.sync = sync
    this.marks = {
      purge: found?.purge ?? cleaned,
      compaction: compaction.endOffset < cleaned.endOffset ? cleaned : compaction,
    }
    this.written = found === null ? null : this.marks
  }

  get purgedEnd(): number {
    return this.coveredEnd(this.marks.purge)
  }

  get compaction(): Mark {
    return this.marks.compaction
  }

  /**
   * Raises the compaction mark to `end`. Call this before compacting the log up to that offset. `done` is called when
   * the marks are on disk, possibly synchronously.
   */
  raiseCompaction(end: number, done: Done<void>): void {
    const covered = this.coveredEnd(this.compaction)
    if (end <= covered) return this.write(done)
    // This replica may have become leader before it had copied the log up to the previous compaction mark. It may then
    // be missing keys, so raise the purge mark too. That forces replicas with data from before the election to copy the
    // whole log again.
    const purgedEnd = covered > 0 && covered < this.compaction.endOffset ? covered + 1 : 0
    this.marks = { ...this.marks, compaction: { epoch: this.log.lastEpoch, endOffset: end } }
    this.raisePurge(purgedEnd, done)
  }

  /**
   * Raises the purge mark before a pass purges the log below `end`. Calls `done` when the marks are on disk, possibly
   * synchronously.
   */
  raisePurge(end: number, done: Done<void>): void {
    if (end > this.purgedEnd) this.marks = { ...this.marks, purge: { epoch: this.log.lastEpoch, endOffset: end } }
    this.write(done)
  }

  /** Adopts a leader's purge mark, before this log receives records from that leader. */
  adoptPurge(purge: Mark, done: Done<void>): void {
    const { epoch, endOffset } = this.marks.purge
    if (purge.epoch !== epoch || purge.endOffset !== endOffset) this.marks = { ...this.marks, purge }
    this.log.deps.retryOnExhaustion(this.write)(done)
  }

  /**
   * Replaces the compaction mark with the leader's. If the log was just emptied, that change must reach the disk first.
   * Otherwise a crash could bring the old records back after their mark has been overwritten.
   */
  adoptCompaction(compaction: Mark, done: Done<void>): void {
    const { deps } = this.log
    const { journal, world } = deps
    const flush: Step = (ended) => {
      if (this.log.closed) ended(cancelledError(this.log.dir))
      else if (journal !== null) journal.flush(ended)
      else if (this.log.hasUnsyncedTruncation) this.sync.flush(ended)
      else ended(null)
    }
    const replace: Step = (ended) => {
      this.marks = { ...this.marks, compaction }
      this.write(ended)
    }
    world.timers.after(0, () => inOrder([deps.retryOnExhaustion(flush), deps.retryOnExhaustion(replace)], done))
  }

  /** Returns the mark's offset, capped at the offset where the mark's leader epoch ends in this log. */
  private coveredEnd({ epoch, endOffset }: Mark): number {
    return Math.min(endOffset, this.log.epochEnd(epoch)?.endOffset ?? 0)
  }

  private writeNow(done: Done<void>): void {
    const { log, marks } = this
    if (marks === this.written) return done(null)
    // Write nothing for a closed log, because its directory may belong to another log by now.
    if (log.closed) return done(cancelledError(log.dir))
    const content = encodeMarks(marks.purge, marks.compaction)
    const replace = replaceSmallFile(log.deps.world.disk, log.dir, PURGE_MARK, content)
    replace((error) => {
      if (error === null) this.written = marks
      done(error)
    })
  }
}

/**
 * Reads a log's compaction marks. The result is null if the file is damaged. The caller must then assume that all
 * committed records have been through compaction.
 */
export function readMarks(world: World, dir: string, done: Done<StoredMarks | null>): void {
  const path = `${dir}/${PURGE_MARK}`
  readSmallFile(world.disk, path, (error, bytes) => {
    if (error !== null) return done(error, null)
    const found = bytes === null ? null : parseMarks(bytes)
    if (found === null)
      world.log.warn({ path }, 'checkpoint is damaged and ignored; lagging replicas will be copied again in full')
    done(null, found)
  })
}

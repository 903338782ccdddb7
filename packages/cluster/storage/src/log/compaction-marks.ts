import { type Done, readSmallFile, replaceSmallFile, type World } from '@millrace/base'
import { encodeMarks, parseMarks } from '../directory/checkpoint-text.ts'
import { PURGE_MARK } from '../disk/file-names.ts'
import { inOrder, coalesce, type Step } from '../disk/flow.ts'
import { cancelledError } from '../segment/record-reader.ts'
import type { Mark, StoredMarks } from '../types.ts'
import type { LogState } from './log-state.ts'
import type { LogSync } from './sync.ts'

/**
 * Records what compaction has removed from a log, or from the log that it was copied from.
 *
 * - Below the *purge mark* it may lack tombstones and transaction markers. A replica that has only some of the records below that mark
 *   cannot use this log to bring them up to date.
 * - Below the *compaction mark* are the records that have replaced the removed ones. If an unclean election discards one of them, this log
 *   lacks a value that is the latest of its key again.
 *
 * A mark is on disk before the log lacks anything that it covers. It has a leader epoch, and covers no records of later ones. So it needs
 * no change when a log is truncated, or is elected before its copy is complete.
 */
export class CompactionMarks {
  private readonly log: LogState
  private readonly sync: LogSync
  private marks: { readonly purge: Mark; readonly compaction: Mark }
  private written: StoredMarks | null
  private readonly write = coalesce((done) => this.writeNow(done))

  /** A mark that an older release has not written covers all that it compacted. */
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

  /** A pass is about to remove records in favor of later ones below `end`. Calls `done` when the marks are on disk, possibly synchronously. */
  raiseCompaction(end: number, done: Done<void>): void {
    const covered = this.coveredEnd(this.compaction)
    if (end <= covered) return this.write(done)
    // This log was elected with keys missing. From now on the purge mark makes the replicas from before that election copy it.
    const purgedEnd = covered > 0 && covered < this.compaction.endOffset ? covered + 1 : 0
    this.marks = { ...this.marks, compaction: { epoch: this.log.lastEpoch, endOffset: end } }
    this.raisePurge(purgedEnd, done)
  }

  /** A pass is about to purge the log below `end`. Calls `done` when the marks are on disk, possibly synchronously. */
  raisePurge(end: number, done: Done<void>): void {
    if (end > this.purgedEnd) this.marks = { ...this.marks, purge: { epoch: this.log.lastEpoch, endOffset: end } }
    this.write(done)
  }

  /** The log is about to get records from a leader whose log has this purge mark. */
  adoptPurge(purge: Mark, done: Done<void>): void {
    const { epoch, endOffset } = this.marks.purge
    if (purge.epoch !== epoch || purge.endOffset !== endOffset) this.marks = { ...this.marks, purge }
    this.log.deps.retryOnExhaustion(this.write)(done)
  }

  /** Waits until a restart of the log is on disk, because a crash must not restore the old records without their mark. */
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

  /** How far this log has the records below a mark. */
  private coveredEnd({ epoch, endOffset }: Mark): number {
    return Math.min(endOffset, this.log.epochEnd(epoch)?.endOffset ?? 0)
  }

  private writeNow(done: Done<void>): void {
    const { log, marks } = this
    if (marks === this.written) return done(null)
    // The directory of a closed log may belong to another log.
    if (log.closed) return done(cancelledError(log.dir))
    const content = encodeMarks(marks.purge, marks.compaction)
    const replace = replaceSmallFile(log.deps.world.disk, log.dir, PURGE_MARK, content)
    replace((error) => {
      if (error === null) this.written = marks
      done(error)
    })
  }
}

/** Reads the marks in a log's directory; null if they are damaged. Then they must cover all committed records. */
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

import { type File, fromCallback, IoError } from '@millrace/base'
import { BatchCheck } from '@millrace/records'
import { CompactedFile, keepAge } from '../compaction/compacted-file.ts'
import { abortSwap, swapIn } from '../compaction/swap.ts'
import { CLEANED_SUFFIX } from '../disk/file-names.ts'
import type { Throttler } from '../disk/throttler.ts'
import type { SegmentedLog } from '../log/partition-log.ts'
import { CorruptLogError } from '../segment/segment-file.ts'
import { visitBatches } from '../segment/record-reader.ts'
import { Segment } from '../segment/segment.ts'
import type { Eraser } from './eraser.ts'
import { ErasingVisitor } from './erasing-visitor.ts'
import { writeSyncedFile } from './synced-file.ts'

/**
 * One pass over a log, which replaces each segment that has erased records. The caller must keep compaction and repairs
 * away from the log, and must not append erased records any more.
 */
export class LogErasure {
  readonly #log: SegmentedLog
  readonly #eraser: Eraser
  readonly #throttler: Throttler
  readonly #generation: number

  constructor(log: SegmentedLog, eraser: Eraser, throttler: Throttler) {
    this.#log = log
    this.#eraser = eraser
    this.#throttler = throttler
    this.#generation = log.generation
  }

  /** Calls `checked` with the size of each finished segment. Rejects with an `IoError` that says what it waits for. */
  async run(checked: (bytes: number) => void): Promise<void> {
    const log = this.#log
    try {
      this.#check()
      if (log.hasUnsyncedTruncation) await fromCallback<void>((done) => log.sync.flush(done))
      await fromCallback<void>((done) => log.reader.checkEnd(done))
      for (const segment of log.segments.slice()) {
        const isLast = await this.#eraseSegment(segment).catch((error: unknown) => {
          // Retention has deleted the segment. Its file is a leftover now.
          if (segment.removed && error instanceof IoError) return false
          throw error
        })
        this.#check()
        checked(segment.size)
        if (isLast) break
      }
      // A power loss must not bring back records that a truncation has removed.
      await fromCallback<void>((done) => log.sync.flush(done))
      this.#check()
    } catch (error) {
      if (error instanceof CorruptLogError && !log.closed) log.reportCorruption(error)
      throw error
    }
  }

  /** Resolves with whether the later segments were all written after the erasures. */
  async #eraseSegment(segment: Segment): Promise<boolean> {
    const scan = await this.#visit(segment)
    if (!scan.hasErased) return scan.isPastEnd
    await this.#seal(segment)
    await this.#rewrite(segment)
    return false
  }

  /** Seals and syncs the segment, and takes its records out of the journal, whose replay would bring them back. */
  async #seal(segment: Segment): Promise<void> {
    const log = this.#log
    const { journal, world } = log.deps
    this.#check(segment)
    if (log.hasUnsyncedTruncation) throw new IoError('EAGAIN', log.dir, 'the log is being truncated')
    if (segment === log.active) log.rollEmpty(world.clock.wallMs())
    await fromCallback<void>((done) => log.sync.flush(done))
    this.#check(segment)
    if (journal === null || !log.offsets.mayReplayBelow(log.writtenEndOf(segment))) return
    const { recoveryPoint } = log
    await fromCallback<void>((done) => journal.releaseRecords(log, done))
    this.#check(segment)
    log.offsets.markReleased(recoveryPoint)
  }

  async #rewrite(segment: Segment): Promise<void> {
    const log = this.#log
    const { disks, space, remover } = log.deps
    if (!space.hasSpaceFor(segment.size))
      await fromCallback<void>((done) => remover.afterDueRemovals(() => space.refresh(() => done(null))))
    this.#check(segment)
    const fresh = Segment.empty(log.dir, segment.baseOffset, segment.modifiedMs)
    try {
      await writeSyncedFile(disks.compaction, fresh.logPath + CLEANED_SUFFIX, (file) =>
        this.#copy(segment, fresh, file),
      )
      this.#check(segment)
    } catch (error) {
      // The directory of a closed log may belong to another log by now.
      if (!log.closed) await fromCallback<void>((done) => abortSwap({ log, fresh }, () => done(null)))
      throw error
    }
    const alive = (): boolean => this.#obstacle(segment) === null
    const swap = { log, sources: [segment], fresh, purgedEnd: 0, alive }
    if (!(await fromCallback<boolean>((done) => swapIn(swap, done))))
      throw new IoError('EAGAIN', log.dir, 'the log has changed')
  }

  async #copy(segment: Segment, fresh: Segment, file: File): Promise<void> {
    const { deps, config, dir } = this.#log
    const output = new CompactedFile(fresh, config.indexIntervalBytes, (bytes) => {
      if (!deps.space.hasSpaceFor(bytes.length))
        throw new IoError('ENOSPC', dir, 'the disk has no room for a copy of the segment')
      file.appendBlocking([bytes])
      deps.space.wrote(bytes.length)
    })
    await this.#visit(segment, (batch) => output.retain(batch, true))
    output.finish()
    keepAge(file, fresh)
  }

  async #visit(segment: Segment, write?: (batch: Uint8Array) => void): Promise<ErasingVisitor> {
    const log = this.#log
    this.#check(segment)
    if (segment === log.active) log.store.writeBuffered()
    const { logPath: path, size } = segment
    const { partition, logStart } = log
    const visitor = new ErasingVisitor({ eraser: this.#eraser, partition, path, logStart }, write)
    const request = {
      world: log.deps.world,
      disk: log.deps.disks.compaction,
      throttler: this.#throttler,
      path,
      size,
      maxMessageBytes: log.config.maxMessageBytes,
      check: new BatchCheck(segment.baseOffset, log.epochs),
      endOffset: log.writtenEndOf(segment),
      visitor,
      alive: () => this.#obstacle(segment) === null,
    }
    // The file of an empty segment may not exist yet.
    if (size > 0) await fromCallback<void>((done) => visitBatches(request, done)).finally(() => this.#check(segment))
    return visitor
  }

  #check(segment?: Segment): void {
    const obstacle = this.#obstacle(segment)
    if (obstacle !== null) throw new IoError('EAGAIN', this.#log.dir, obstacle)
  }

  #obstacle(segment?: Segment): string | null {
    const log = this.#log
    if (log.quarantined !== null) return 'the log is quarantined, and must be replaced or repaired'
    if (!log.isUsable || this.#throttler.ended) return 'the log is closed'
    if (!log.findings.isEmpty) return 'a damaged segment must be repaired first; see "millrace topic verify"'
    if (log.generation !== this.#generation || log.truncation.isUnfinished) return 'the log is being truncated'
    return segment?.removed === true ? 'the segment was deleted' : null
  }
}

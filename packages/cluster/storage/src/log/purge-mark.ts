import { type Done, readSmallFile, replaceSmallFile, type World } from '@millrace/base'
import { encodeEpochs, parseEpochs } from '../directory/checkpoint-text.ts'
import { PURGE_MARK } from '../disk/file-names.ts'
import { shared } from '../disk/flow.ts'
import type { SegmentedLog } from './partition-log.ts'
import { abandoned } from '../segment/record-reader.ts'
import type { EpochEnd } from '../types.ts'

/**
 * How far a log is *purged*: below this offset it may lack tombstones and transaction markers, because compaction removed them here or in the
 * log that this one was copied from. A replica that has only some of the records below it cannot use this log to bring them up to date.
 *
 * The mark is on disk before the log lacks anything that it covers. It has a leader epoch, and covers no records of later ones. So it needs
 * no change when a log is truncated, or is elected before its copy is complete.
 */
export class PurgeMark {
  private readonly log: SegmentedLog
  private mark: EpochEnd
  private written: EpochEnd | null
  private readonly write = shared((done) => this.writeNow(done))

  /** Older releases write no mark. They may have purged all that they compacted. */
  constructor(log: SegmentedLog, found: EpochEnd | null) {
    this.log = log
    this.mark = found ?? { epoch: Math.max(log.lastEpoch, 0), endOffset: Math.min(log.cleanedEnd, log.endOffset) }
    this.written = found
  }

  get end(): number {
    const { epoch, endOffset } = this.mark
    return Math.min(endOffset, this.log.epochEnd(epoch)?.endOffset ?? 0)
  }

  /** Compaction is about to purge the log below `end`. Calls `done` when the mark is on disk, possibly synchronously. */
  raise(end: number, done: Done<void>): void {
    if (end > this.end) this.mark = { epoch: this.log.lastEpoch, endOffset: end }
    this.write(done)
  }

  /** The log is about to get records from a leader whose log has this mark. */
  adopt(mark: EpochEnd, done: Done<void>): void {
    if (mark.epoch !== this.mark.epoch || mark.endOffset !== this.mark.endOffset) this.mark = mark
    this.log.services.untilRoom(this.write)(done)
  }

  private writeNow(done: Done<void>): void {
    const { log, mark } = this
    if (mark === this.written) return done(null)
    // The directory of a closed log may belong to another log.
    if (log.closed) return done(abandoned(log.dir))
    const content = encodeEpochs([{ epoch: mark.epoch, startOffset: mark.endOffset }])
    const replace = replaceSmallFile(log.services.world.disk, log.dir, PURGE_MARK, content)
    replace((error) => {
      if (error === null) this.written = mark
      done(error)
    })
  }
}

/** Reads the mark in a log's directory; null if it is damaged. Then all committed records must be treated as purged. */
export function readPurgeMark(world: World, dir: string, done: Done<EpochEnd | null>): void {
  const path = `${dir}/${PURGE_MARK}`
  readSmallFile(world.disk, path, (error, bytes) => {
    if (error !== null) return done(error, null)
    const found = bytes === null ? undefined : parseEpochs(bytes)?.[0]
    if (found !== undefined) return done(null, { epoch: found.epoch, endOffset: found.startOffset })
    world.log.warn({ path }, 'checkpoint is damaged and ignored; lagging replicas will be copied again in full')
    done(null, null)
  })
}

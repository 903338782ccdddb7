import { type Disk, type Done, IoError, publishFile, totalLength } from '@millrace/base'
import { baseOffset, leaderEpoch, nextOffset, repairCompacted, splitBatches } from '@millrace/records'
import type { LogSlice } from '../types.ts'
import { eachLimited, type Step, tryIo } from '../disk/flow.ts'
import type { JournalExtent, LogChanges } from '../journal/changes.ts'
import type { SegmentedLog } from '../log/partition-log.ts'
import { rescuedFileName } from '../disk/file-names.ts'

/** Bytes that a replay appended, and bytes in the journal that it could not append. */
export interface ReplayStats {
  readonly appended: number
  readonly dropped: number
}

/**
 * Replays a log's journal entries. Batches that the segments already contain are compared with the journal, and kept if
 * they match. If only the process crashed, the segments still have every batch that was written to them.
 *
 * A crash can occur after a truncation has changed the segments but before the journal has recorded it. The log then
 * ends before the next journaled batch, or ends with a newer leader epoch than that batch has. The replay stops there,
 * and the caller checks that no synced record is missing.
 *
 * A log that contradicts the journal below `recoveryPoint` is quarantined. Only disk errors make the call fail.
 */
export function replayChanges(
  log: SegmentedLog,
  changes: LogChanges,
  recoveryPoint: number,
  done: Done<ReplayStats>,
): void {
  new LogReplay(log, changes, recoveryPoint, done).start()
}

class LogReplay {
  private readonly log: SegmentedLog
  private readonly changes: LogChanges
  /** The offset below which the segments were synced at the last checkpoint and have not been truncated since. */
  private readonly recoveryPoint: number
  private readonly done: Done<ReplayStats>
  private readonly replayed = { appended: 0, dropped: 0 }

  constructor(log: SegmentedLog, changes: LogChanges, recoveryPoint: number, done: Done<ReplayStats>) {
    this.log = log
    this.changes = changes
    this.recoveryPoint = recoveryPoint
    this.done = done
  }

  start(): void {
    if (this.changes.problem !== null) return this.quarantine(this.changes.problem)
    this.replay(0)
  }

  private replay(from: number): void {
    const { extents } = this.changes
    let index = from
    while (index < extents.length && (extents[index] as JournalExtent).end <= this.recoveryPoint) index++
    const extent = extents[index]
    if (extent === undefined) return this.finish()
    const { deps } = this.log
    let bytes: Uint8Array = new Uint8Array(0)
    const read: Step = (ended) =>
      readExtent(deps.world.disk, extent, (error, found) => {
        bytes = found
        ended(error)
      })
    deps.retryOnExhaustion(read)((error) => {
      if (error !== null) return this.done(error, this.replayed)
      // Skip batches below the log start, because they were deleted. Also skip batches below `recoveryPoint`, because
      // compaction may have changed them.
      const batches = splitBatches(bytes).filter(
        (batch) =>
          nextOffset(batch, 0) <= extent.end && nextOffset(batch, 0) > Math.max(this.log.logStart, this.recoveryPoint),
      )
      // Reads from the log apply `repairCompacted`. Apply it to the journal's batches too, so that identical batches
      // compare as equal.
      for (const batch of batches) repairCompacted(batch, 0)
      this.compare(extent, batches, () => this.replay(index + 1))
    })
  }

  /** Skips the batches that the log already has, and appends the others. */
  private compare(extent: JournalExtent, batches: readonly Uint8Array[], then: () => void): void {
    const { log } = this
    const [first] = batches
    if (first === undefined) return then()
    const offset = baseOffset(first, 0)
    if (offset >= log.endOffset) return this.append(extent, batches, then)
    // The first segment starts in the middle of this journaled batch. Batches never span segments, so the segments must
    // be left over from before a truncation. Discard them all.
    if (offset < log.logStart) return this.truncate(offset, () => this.append(extent, batches, then))
    const bytes = totalLength(batches)
    let slice: LogSlice | null = null
    const read: Step = (ended) => {
      slice = log.read(offset, bytes, extent.end, (error, found) => {
        slice = found
        ended(error)
      })
      if (slice !== null) ended(null)
    }
    log.deps.retryOnExhaustion(read)((error) => {
      if (error !== null || log.quarantined !== null) return this.end(error)
      const same = countSame(batches, slice?.parts[0] ?? new Uint8Array(0))
      if (same > 0) return this.compare(extent, batches.slice(same), then)
      if (offset < this.recoveryPoint) return this.quarantine(`they have different records at offset ${offset}`)
      this.truncate(offset, () => this.append(extent, batches, then))
    })
  }

  private append(extent: JournalExtent, batches: readonly Uint8Array[], then: () => void): void {
    const { log } = this
    if (extent.from > log.endOffset || leaderEpoch(batches[0] as Uint8Array, 0) < log.lastEpoch)
      return this.stop(extent)
    // Use the writer directly: these records were accepted before, so the limit for free space does not apply.
    const append: Step = (ended) => ended(tryIo(() => log.write(batches, log.deps.world.clock.wallMs())))
    log.deps.retryOnExhaustion(append)((error) => {
      if (error !== null) return this.end(error)
      for (const batch of batches) this.replayed.appended += batch.length
      then()
    })
  }

  /** Stops the replay, because the log was truncated and the process died before journaling the truncation. */
  private stop(extent: JournalExtent): void {
    const { extents } = this.changes
    for (const lost of extents.slice(extents.indexOf(extent))) this.replayed.dropped += lost.bytes
    this.done(null, this.replayed)
  }

  private finish(): void {
    const { log, changes } = this
    const { end, truncated, removedEpoch } = changes
    // After a truncation, the segments may hold records beyond the last journaled offset. If their leader epoch is at
    // most `removedEpoch`, the truncation should have removed them, so remove them now. Records with a higher epoch
    // stay: they were appended directly to the segment (`writeThrough`), and had not been journaled yet.
    if (truncated && end !== null && end < log.endOffset && log.epochs.epochAt(end) <= removedEpoch)
      this.truncate(Math.max(end, log.logStart), () => this.end(null))
    else this.end(null)
  }

  private quarantine(reason: string): void {
    this.log.quarantine(`the log and the journal contradict each other: ${reason}`)
    this.done(null, this.replayed)
  }

  private truncate(offset: number, then: () => void): void {
    const { log } = this
    log.deps.retryOnExhaustion((ended) => ended(tryIo(() => log.truncate(offset))))((error) => {
      if (error === null) then()
      else this.end(error)
    })
  }

  /** Finishes the replay. If corruption stopped it, the log is already quarantined, so no error is reported. */
  private end(error: IoError | null): void {
    this.done(this.log.quarantined === null ? error : null, this.replayed)
  }
}

/** Counts how many of the batches match the start of `bytes`. */
function countSame(batches: readonly Uint8Array[], bytes: Uint8Array): number {
  let [count, at] = [0, 0]
  for (const batch of batches) {
    if (Buffer.compare(batch, bytes.subarray(at, at + batch.length)) !== 0) break
    at += batch.length
    count++
  }
  return count
}

function readExtent(disk: Disk, extent: JournalExtent, done: Done<Uint8Array>): void {
  const into = new Uint8Array(extent.bytes)
  disk.open(extent.path, 'read', (error, file) => {
    if (error !== null) return done(error, into)
    file.read(extent.at, into, (failed, count) =>
      file.close(() => {
        const short = count < into.length ? new IoError('EIO', extent.path, 'the file is shorter than expected') : null
        done(failed ?? short, into)
      }),
    )
  })
}

/**
 * Saves a quarantined log's journaled batches to a file in its partition directory, for a later repair. The batches
 * cannot be replayed into a quarantined log, but may be the only copy of acknowledged records. The file name includes a
 * leader epoch, from which the repair can tell which records in the segments were truncated.
 */
export function rescueChanges(disk: Disk, dir: string, changes: LogChanges, done: Done<void>): void {
  const baseOffset = changes.extents[0]?.from ?? changes.end
  if (baseOffset === null) return done(null)
  const path = `${dir}/${rescuedFileName({ baseOffset, tailEpoch: changes.removedEpoch + 1 })}`
  disk.open(`${path}.tmp`, 'create', (error, file) => {
    if (error !== null) return done(error)
    const copy = (extent: JournalExtent, ended: Done<void>): void =>
      readExtent(disk, extent, (readError, bytes) => {
        if (readError !== null) return ended(readError)
        const batches = splitBatches(bytes).filter((batch) => nextOffset(batch, 0) <= extent.end)
        ended(tryIo(() => file.appendBlocking(batches)))
      })
    eachLimited(changes.extents, 1, copy, (failed) => {
      if (failed === null) publishFile(disk, file, path, done)
      else file.close(() => done(failed))
    })
  })
}

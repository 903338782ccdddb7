import { type Disk, type Done, IoError } from '@millrace/base'
import { baseOffset, leaderEpoch, repairCompacted, nextOffset, splitBatches } from '@millrace/records'
import type { LogSlice } from '../types.ts'
import { attempted, type Step } from '../disk/flow.ts'
import type { JournalPiece, LogChanges } from '../journal/changes.ts'
import type { SegmentedLog } from '../log/partition-log.ts'

/** Bytes that a replay appended, and bytes in the journal that it could not append. */
export interface Replayed {
  readonly appended: number
  readonly dropped: number
}

/**
 * Replays the journal's changes of a log. Batches that the segments already have are compared and kept: if only the process died, the
 * segments have all of them. Some truncations are applied to the segments before they are in the journal. If the process died in between, the
 * log ends before the journal's batches or has a later epoch there, and the replay stops. The caller then checks that the log has everything
 * that was synced. A log that contradicts the journal below `settled` is quarantined. Fails only on disk errors.
 */
// oxlint-disable-next-line max-params -- a log, its changes and a callback.
export function replayChanges(log: SegmentedLog, changes: LogChanges, settled: number, done: Done<Replayed>): void {
  new LogReplay(log, changes, settled, done).start()
}

class LogReplay {
  private readonly log: SegmentedLog
  private readonly changes: LogChanges
  /** Below this offset the segments were synced at the checkpoint, and were not truncated since. */
  private readonly settled: number
  private readonly done: Done<Replayed>
  private readonly replayed = { appended: 0, dropped: 0 }

  // oxlint-disable-next-line max-params -- a constructor that one place calls.
  constructor(log: SegmentedLog, changes: LogChanges, settled: number, done: Done<Replayed>) {
    this.log = log
    this.changes = changes
    this.settled = settled
    this.done = done
  }

  start(): void {
    if (this.changes.problem !== null) return this.quarantine(this.changes.problem)
    this.replay(0)
  }

  private replay(from: number): void {
    const { pieces } = this.changes
    let index = from
    while (index < pieces.length && (pieces[index] as JournalPiece).end <= this.settled) index++
    const piece = pieces[index]
    if (piece === undefined) return this.finish()
    const { services } = this.log
    let bytes: Uint8Array = new Uint8Array(0)
    const read: Step = (ended) =>
      readPiece(services.world.disk, piece, (error, found) => {
        bytes = found
        ended(error)
      })
    services.untilRoom(read)((error) => {
      if (error !== null) return this.done(error, this.replayed)
      // Skip batches below the first segment, which were deleted, and below `settled`, which may have been compacted.
      const batches = splitBatches(bytes).filter(
        (batch) =>
          nextOffset(batch, 0) <= piece.end && nextOffset(batch, 0) > Math.max(this.log.logStart, this.settled),
      )
      // Reads see the log the same way, and it must not appear to have other records.
      for (const batch of batches) repairCompacted(batch, 0)
      this.compare(piece, batches, () => this.replay(index + 1))
    })
  }

  /** Skips the batches that the log already has, and appends the others. */
  private compare(piece: JournalPiece, batches: readonly Uint8Array[], then: () => void): void {
    const { log } = this
    const [first] = batches
    if (first === undefined) return then()
    const offset = baseOffset(first, 0)
    if (offset >= log.endOffset) return this.append(piece, batches, then)
    // The first segment begins inside this batch, so all segments are those before a truncation.
    if (offset < log.logStart) return this.truncate(offset, () => this.append(piece, batches, then))
    const bytes = batches.reduce((sum, batch) => sum + batch.length, 0)
    let slice: LogSlice | null = null
    const read: Step = (ended) => {
      slice = log.read(offset, bytes, piece.end, (error, found) => {
        slice = found
        ended(error)
      })
      if (slice !== null) ended(null)
    }
    log.services.untilRoom(read)((error) => {
      if (error !== null || log.quarantined !== null) return this.end(error)
      const same = countSame(batches, slice?.parts[0] ?? new Uint8Array(0))
      if (same > 0) return this.compare(piece, batches.slice(same), then)
      if (offset < this.settled) return this.quarantine(`they have different records at offset ${offset}`)
      this.truncate(offset, () => this.append(piece, batches, then))
    })
  }

  private append(piece: JournalPiece, batches: readonly Uint8Array[], then: () => void): void {
    const { log } = this
    if (piece.from > log.endOffset || leaderEpoch(batches[0] as Uint8Array, 0) < log.lastEpoch) return this.stop(piece)
    // Use the writer directly: these records were accepted before, so the limit for free space does not apply.
    const append: Step = (ended) =>
      ended(attempted(() => log.writer.append(batches, log.services.world.clock.wallMs())))
    log.services.untilRoom(append)((error) => {
      if (error !== null) return this.end(error)
      for (const batch of batches) this.replayed.appended += batch.length
      then()
    })
  }

  /** Stops the replay: the log was truncated, and the process died before the journal had that. */
  private stop(piece: JournalPiece): void {
    const { pieces } = this.changes
    for (const lost of pieces.slice(pieces.indexOf(piece))) this.replayed.dropped += lost.bytes
    this.done(null, this.replayed)
  }

  private finish(): void {
    const { log, changes } = this
    const { end, truncated, removedEpoch } = changes
    // Records after the journal's end were either truncated, or written to the segments at once and not yet to the journal. The latter are of a new leader epoch.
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
    log.services.untilRoom((ended) => ended(attempted(() => log.truncate(offset))))((error) => {
      if (error === null) then()
      else this.end(error)
    })
  }

  /** Corruption also stops the replay, but is not a disk error. */
  private end(error: IoError | null): void {
    this.done(this.log.quarantined === null ? error : null, this.replayed)
  }
}

/** The number of batches that `bytes` begins with. */
function countSame(batches: readonly Uint8Array[], bytes: Uint8Array): number {
  let [count, at] = [0, 0]
  for (const batch of batches) {
    if (Buffer.compare(batch, bytes.subarray(at, at + batch.length)) !== 0) break
    at += batch.length
    count++
  }
  return count
}

export function readPiece(disk: Disk, piece: JournalPiece, done: Done<Uint8Array>): void {
  const into = new Uint8Array(piece.bytes)
  disk.open(piece.path, 'read', (error, file) => {
    if (error !== null) return done(error, into)
    file.read(piece.at, into, (failed, count) =>
      file.close(() => {
        const short = count < into.length ? new IoError('EIO', piece.path, 'the file is shorter than expected') : null
        done(failed ?? short, into)
      }),
    )
  })
}

import { type Disk, type Done, type File, IoError, LIMITS } from '@millrace/base'
import { baseOffset, BATCH_HEADER_BYTES, headerProblem, lastOffset } from '@millrace/records'
import { eachLimited } from '../disk/flow.ts'
import type { LogState } from '../log/log-state.ts'
import { type BatchStart, ChunkCheck, type OnBatch } from '../segment/batch-check.ts'
import type { Segment } from '../segment/segment.ts'
import { openSegment, readSegment, UnreadableError } from '../segment/segment-file.ts'

export interface ScanRequest {
  readonly disk: Disk
  readonly segment: Segment
  readonly from: BatchStart
  readonly onBatch: OnBatch
  readonly needsRecords?: ChunkCheck['needsRecords']
  /** Receives each chunk after its check, even a damaged one. An error ends the scan. */
  readonly onChunk: (chunk: Uint8Array, done: Done<void>) => void
}

/** Where the intact batches end. */
export interface ScanEnd extends BatchStart {
  /** What is wrong there, or null at the end of an intact segment. */
  readonly problem: string | null
  /** The end of the bytes that could not be read, or `position` if all could. */
  readonly unreadableTo: number
}

export function changedError({ logPath }: Segment): IoError {
  return new IoError('ECLOSED', logPath, 'the segment changed while it was read')
}

/** Checks a segment's file up to the size that it has now. Fails with ECLOSED if those bytes change meanwhile. */
export function scanSegment(log: LogState, request: ScanRequest, done: Done<ScanEnd>): void {
  const { disk, segment, from } = request
  const { truncations, logPath } = segment
  const size = segment.size - segment.bufferedBytes
  const endOffset = log.writtenEndOf(segment)
  const check = new ChunkCheck(from, log.epochs, request.onBatch)
  check.needsRecords = request.needsRecords
  const buffer = new Uint8Array(Math.min(LIMITS.scrubChunkBytes, size))
  const hasChanged = (): boolean =>
    !log.isUsable || segment.removed || segment.truncations !== truncations || segment.logPath !== logPath
  let problem: string | null = null
  let readTo = size
  const finish: Done<void> = (error) => {
    const { reached } = check
    const changed = hasChanged() ? changedError(segment) : null
    if (error instanceof UnreadableError)
      return done(changed, { ...reached, problem: error.message, unreadableTo: readTo })
    problem ??= check.batches.end(endOffset)
    const described = problem && `${logPath}: ${problem}, at byte ${reached.position}`
    done(changed ?? error, { ...reached, problem: described, unreadableTo: reached.position })
  }
  const read = (file: File, position: number, ended: Done<void>): void => {
    if (position >= size || problem !== null || hasChanged()) return ended(null)
    // What a short file still has is read separately, so that its batches count as intact.
    readTo = Math.min(position + buffer.length, size, position < file.size ? file.size : size)
    const chunk = buffer.subarray(0, readTo - position)
    readSegment(file, position, chunk, (error) => {
      if (error !== null) return ended(error)
      problem = check.push(chunk, size)
      request.onChunk(chunk, (failed) => (failed === null ? read(file, readTo, ended) : ended(failed)))
    })
  }
  if (from.position >= size) return void log.deps.world.timers.after(0, () => finish(null))
  openSegment(disk, logPath, (error, file) =>
    error === null ? read(file, from.position, (failed) => file.close(() => finish(failed))) : finish(error),
  )
}

/**
 * Finds a batch after the damage on which the offset index and the file agree, or else the end of the segment. A search
 * for a batch header would be unsafe, because a record's value can contain one.
 */
export function findBatchAfter(
  log: LogState,
  segment: Segment,
  damage: Pick<ScanEnd, 'offset' | 'unreadableTo'>,
  done: (next: BatchStart) => void,
): void {
  const end = { position: segment.size - segment.bufferedBytes, offset: log.writtenEndOf(segment) }
  log.deps.indexes.load(segment, log.config.indexIntervalBytes, () => {
    const { offsets } = segment.index
    const first = offsets.countUpTo(damage.unreadableTo, 4) ?? offsets.count
    const entries: { readonly position: number; readonly last: number }[] = []
    for (let at = first; at < offsets.count; at += at - first + 1)
      entries.push({ position: offsets.int32(at, 4), last: segment.baseOffset + offsets.int32(at, 0) })
    let found: BatchStart | null = null
    const test = ({ position, last }: (typeof entries)[number], ended: Done<void>): void => {
      if (found !== null) return ended(null)
      readHeader(log, segment, position, (header) => {
        const offset = header !== null && lastOffset(header, 0) === last ? baseOffset(header, 0) : -1
        if (offset > damage.offset && offset < end.offset) found = { position, offset }
        ended(null)
      })
    }
    eachLimited(entries, 1, test, () => done(found ?? end))
  })
}

/** Reads the batch header at a position. The result is null if there is none, or it cannot be read. */
export function readHeader(
  log: LogState,
  segment: Segment,
  position: number,
  done: (header: Uint8Array | null) => void,
): void {
  const header = new Uint8Array(BATCH_HEADER_BYTES)
  log.deps.disks.moves.open(segment.logPath, 'read', (error, file) => {
    if (error !== null) return done(null)
    readSegment(file, position, header, (failed) =>
      file.close(() => done((failed ?? headerProblem(header, 0, segment.size - position)) === null ? header : null)),
    )
  })
}

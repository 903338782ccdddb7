import type { Done } from '@millrace/base'
import {
  baseOffset,
  baseTimestamp,
  batchBytes,
  codec,
  hasDeleteHorizon,
  InvalidBatch,
  isLogAppendTime,
  leaderEpoch,
  maxTimestamp,
  repairCompacted,
  recordCount,
  RecordReader,
  recordsSection,
} from '@millrace/records'
import type { TimestampHit } from '../types.ts'
import type { Segment } from '../segment/segment.ts'
import { readSegment } from '../segment/segment-file.ts'
import type { SegmentedLog } from './partition-log.ts'

/** The limit for decompressed batches. For a larger batch its first offset is returned. */
const INFLATE_LIMIT_BYTES = 64 * 1024 * 1024
/** Decides whether a record is the one that is searched for. */
export type Wanted = (timestamp: number, offset: number) => boolean

/** The position of a batch that a search found by its header. */
export interface BatchPlace {
  readonly segment: Segment
  readonly position: number
  readonly size: number
  /** Whether the header proves that the batch has the record. */
  readonly isSure: boolean
}

/** Finds the first wanted record of a batch. */
// oxlint-disable-next-line max-params -- a position, a predicate and a callback.
export function searchBatch(
  log: SegmentedLog,
  place: BatchPlace,
  wanted: Wanted,
  done: Done<TimestampHit | null>,
): void {
  log.services.files.later(place.segment, (error, file) => {
    if (error !== null) return done(error, null)
    const bytes = new Uint8Array(place.size)
    readSegment(file, place.position, bytes, (failed) => {
      if (failed !== null) return done(failed, null)
      if (batchBytes(bytes, 0) !== place.size) return done(null, null)
      repairCompacted(bytes, 0)
      inflate(log, bytes, { wanted, isSure: place.isSure }, done)
    })
  })
}

// oxlint-disable-next-line max-params -- a batch, a predicate and a callback.
function inflate(
  log: SegmentedLog,
  batch: Uint8Array,
  { wanted, isSure }: { wanted: Wanted; isSure: boolean },
  done: Done<TimestampHit | null>,
): void {
  const packing = codec(batch, 0)
  // If a batch cannot be read, return its first offset, so that the consumer does not skip it.
  const whole = {
    offset: Math.max(baseOffset(batch, 0), log.logStart),
    timestamp: maxTimestamp(batch, 0),
    leaderEpoch: leaderEpoch(batch, 0),
  }
  const respond = (section: Uint8Array): void =>
    done(null, recordOf(batch, section, { wanted, unreadable: whole, none: isSure ? whole : null }))
  if (isLogAppendTime(batch, 0) || packing === null) return done(null, whole)
  if (packing === 'none') return respond(recordsSection(batch, 0))
  const section = recordsSection(batch, 0)
  log.services.world.compute.inflate(packing, section, INFLATE_LIMIT_BYTES, (error, inflated) =>
    error === null ? respond(inflated) : done(null, whole),
  )
}

/**
 * Whether the records have timestamps but the header has no maximum. Older releases stored compressed batches as the producer sent them.
 * Then only the first record's timestamp is known, and later ones may be larger.
 */
export function hasUnknownMaximum(bytes: Uint8Array, at: number): boolean {
  const isCompressed = codec(bytes, at) !== 'none' && recordCount(bytes, at) > 0
  return isCompressed && maxTimestamp(bytes, at) < 0 && baseTimestamp(bytes, at) >= 0 && !hasDeleteHorizon(bytes, at)
}

/** The max timestamp of a batch according to its header. */
export function newestOf(bytes: Uint8Array, at: number): number {
  return hasUnknownMaximum(bytes, at) ? baseTimestamp(bytes, at) : maxTimestamp(bytes, at)
}

interface Outcomes {
  readonly wanted: Wanted
  readonly unreadable: TimestampHit
  readonly none: TimestampHit | null
}

function recordOf(batch: Uint8Array, section: Uint8Array, { wanted, unreadable, none }: Outcomes): TimestampHit | null {
  try {
    const reader = new RecordReader(batch, 0, section)
    while (reader.next())
      if (wanted(reader.timestamp, reader.offset))
        return { offset: reader.offset, timestamp: reader.timestamp, leaderEpoch: leaderEpoch(batch, 0) }
    return none
  } catch (error) {
    if (error instanceof InvalidBatch) return unreadable
    throw error
  }
}

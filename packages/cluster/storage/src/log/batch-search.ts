import type { Done } from '@millrace/base'
import { batchBytes, findRecord, repairCompacted, type Wanted } from '@millrace/records'
import type { TimestampHit } from '../types.ts'
import type { Segment } from '../segment/segment.ts'
import { readSegment } from '../segment/segment-file.ts'
import type { SegmentedLog } from './partition-log.ts'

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
      const search = { batch: bytes, wanted, isSure: place.isSure, logStart: log.logStart }
      findRecord(log.services.world.compute, search, done)
    })
  })
}

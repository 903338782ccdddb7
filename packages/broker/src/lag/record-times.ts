import {
  baseOffset,
  baseTimestamp,
  BATCH_HEADER_BYTES,
  isLogAppendTime,
  lastOffsetDelta,
  maxTimestamp,
} from '@millrace/records'
import type { LogSlice } from '@millrace/storage'

/**
 * Estimates the time of a record from the first batch of a read, without decompressing it: records are assumed to be spread evenly between the first and the
 * last one. Negative if it is unknown.
 */
export function timeWithin({ parts: [batch] }: LogSlice, offset: number): number {
  if (batch === undefined || batch.length < BATCH_HEADER_BYTES) return -1
  const first = baseTimestamp(batch, 0)
  const last = maxTimestamp(batch, 0)
  const delta = lastOffsetDelta(batch, 0)
  if (isLogAppendTime(batch, 0) || first < 0 || delta <= 0 || last <= first) return last
  return first + ((last - first) * Math.min(offset - baseOffset(batch, 0), delta)) / delta
}

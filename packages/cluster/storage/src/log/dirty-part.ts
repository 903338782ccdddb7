import type { Segment } from '../segment/segment.ts'
import type { SegmentedLog } from './partition-log.ts'

/** The first dirty offset: nothing from here on is compacted. */
export function dirtyStart({ cleanedEnd, logStart, endOffset }: SegmentedLog): number {
  return cleanedEnd < logStart || cleanedEnd > endOffset ? logStart : cleanedEnd
}

export function endOf({ segments, endOffset }: SegmentedLog, at: number): number {
  return segments[at + 1]?.baseOffset ?? endOffset
}

/** Whether `min.compaction.lag.ms` protects a segment. A record dated in the future counts from the last write. */
export function isYoung(log: SegmentedLog, segment: Segment, nowMs: number): boolean {
  const { minCompactionLagMs } = log.config
  if (minCompactionLagMs <= 0) return false
  const largest = segment.largestTimestampNow(log.services.world.disk)
  return nowMs - (largest >= 0 && largest <= nowMs ? largest : segment.modifiedMs) < minCompactionLagMs
}

/** The size of the dirty segments if they are enough for a compaction, also if that must wait for syncs, followers or transactions; else 0. */
export function dueBytes(log: SegmentedLog, nowMs: number): number {
  const { cleanupPolicy, minCleanableDirtyRatio } = log.config
  if (!cleanupPolicy.includes('compact')) return 0
  const dirtyFrom = dirtyStart(log)
  let [clean, dirty] = [0, 0]
  for (const [at, segment] of log.segments.slice(0, -1).entries()) {
    if (endOf(log, at) <= dirtyFrom) clean += segment.size
    else if (isYoung(log, segment, nowMs)) break
    else dirty += segment.size
  }
  return dirty > minCleanableDirtyRatio * (clean + dirty) ? dirty : 0
}

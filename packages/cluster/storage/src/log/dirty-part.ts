import type { Segment } from '../segment/segment.ts'
import type { LogState } from './log-state.ts'

/** The first dirty offset: nothing from here on is compacted. */
export function firstDirtyOffset({ cleanedEnd, logStart, endOffset }: LogState): number {
  return cleanedEnd < logStart || cleanedEnd > endOffset ? logStart : cleanedEnd
}

export function segmentEnd({ segments, endOffset }: LogState, at: number): number {
  return segments[at + 1]?.baseOffset ?? endOffset
}

/** Whether `min.compaction.lag.ms` protects a segment. A record dated in the future counts from the last write. */
export function isWithinMinLag(log: LogState, segment: Segment, nowMs: number): boolean {
  const { minCompactionLagMs } = log.config
  if (minCompactionLagMs <= 0) return false
  const largest = segment.readMaxTimestamp(log.deps.world.disk)
  return nowMs - (largest >= 0 && largest <= nowMs ? largest : segment.modifiedMs) < minCompactionLagMs
}

/** The size of the dirty segments if they are enough for a compaction, also if that must wait for syncs, followers or transactions; else 0. */
export function cleanableBytes(log: LogState, nowMs: number): number {
  const { cleanupPolicy, minCleanableDirtyRatio } = log.config
  if (!cleanupPolicy.includes('compact')) return 0
  const dirtyFrom = firstDirtyOffset(log)
  let [clean, dirty] = [0, 0]
  for (const [at, segment] of log.segments.slice(0, -1).entries()) {
    if (segmentEnd(log, at) <= dirtyFrom) clean += segment.size
    else if (isWithinMinLag(log, segment, nowMs)) break
    else dirty += segment.size
  }
  return dirty > minCleanableDirtyRatio * (clean + dirty) ? dirty : 0
}

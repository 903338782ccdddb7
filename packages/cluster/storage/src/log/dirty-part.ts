import type { Segment } from '../segment/segment.ts'
import type { LogState } from './log-state.ts'

/** Returns the first offset that has not been compacted yet. */
export function firstDirtyOffset({ cleanedEnd, logStart, endOffset }: LogState): number {
  return cleanedEnd < logStart || cleanedEnd > endOffset ? logStart : cleanedEnd
}

export function segmentEnd({ segments, endOffset }: LogState, at: number): number {
  return segments[at + 1]?.baseOffset ?? endOffset
}

/**
 * Whether `min.compaction.lag.ms` protects a segment. For a timestamp in the future, the time of the last write is
 * used.
 */
export function isWithinMinLag(log: LogState, segment: Segment, nowMs: number): boolean {
  const { minCompactionLagMs } = log.config
  if (minCompactionLagMs <= 0) return false
  const largest = segment.readMaxTimestamp(log.deps.world.disk)
  return nowMs - (largest >= 0 && largest <= nowMs ? largest : segment.modifiedMs) < minCompactionLagMs
}

/**
 * Returns the size of the dirty segments, or 0 if they are too small to trigger a compaction. They count even if
 * compaction must still wait for syncs, followers or transactions.
 */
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

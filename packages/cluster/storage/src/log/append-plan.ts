import { lastOffset, maxTimestamp } from '@millrace/records'
import type { LogConfig } from '../types.ts'
import type { Segment } from '../segment/segment.ts'

/** The facts about an append that decide whether the log rolls. */
export interface Incoming {
  readonly bytes: number
  readonly lastOffset: number
  /** Milliseconds; -1 for none. */
  readonly maxTimestamp: number
}

/**
 * Whether the log must roll before `incoming`: the active segment would become too large, is too old, has a full index, or cannot hold
 * the offset. Its age is measured by record timestamps, or by wall time if there are none.
 */
export function shouldRoll(segment: Segment, config: LogConfig, incoming: Incoming, nowMs: number): boolean {
  if (!segment.canHold(incoming.lastOffset, incoming.bytes))
    return segment.size > 0 || incoming.lastOffset - segment.baseOffset >= 2 ** 31
  if (segment.size === 0) return false
  if (segment.size + incoming.bytes > config.segmentBytes) return true
  const began = segment.firstTimestamp
  const age = began >= 0 && incoming.maxTimestamp >= 0 ? incoming.maxTimestamp - began : nowMs - segment.createdMs
  return age > maxAgeMs(segment, config) || segment.index.isFull(config.segmentIndexBytes)
}

/** As in Apache Kafka, the jitter is below `segment.ms`. Otherwise every append would roll the log. */
function maxAgeMs({ jitter }: Segment, { segmentMs, segmentJitterMs }: LogConfig): number {
  return segmentMs - Math.floor(jitter * Math.min(segmentJitterMs, segmentMs))
}

/** The batches that go into one segment. */
export interface AppendRun {
  readonly batches: readonly Uint8Array[]
  readonly bytes: number
  /** The base offset of the run's segment: the log's end before the run, so that segments are contiguous. */
  readonly baseOffset: number
}

export interface AppendTo {
  readonly active: Segment
  readonly config: LogConfig
  readonly endOffset: number
  readonly nowMs: number
}

/** Divides batches between the active segment (the first run, which may be empty) and new ones. A batch is never split. */
export function planRuns({ active, config, endOffset, nowMs }: AppendTo, batches: readonly Uint8Array[]): AppendRun[] {
  const runs: { batches: Uint8Array[]; bytes: number; baseOffset: number }[] = []
  let run = { batches: [] as Uint8Array[], bytes: 0, baseOffset: active.baseOffset }
  let next = endOffset
  runs.push(run)
  for (const batch of batches) {
    const last = lastOffset(batch, 0)
    const incoming = { bytes: run.bytes + batch.length, lastOffset: last, maxTimestamp: maxTimestamp(batch, 0) }
    const tooLarge = run.bytes > 0 && (run === runs[0] ? active.size : 0) + incoming.bytes > config.segmentBytes
    const tooFar = last - run.baseOffset >= 2 ** 31
    if (tooLarge || tooFar || (run === runs[0] && shouldRoll(active, config, incoming, nowMs))) {
      run = { batches: [], bytes: 0, baseOffset: next }
      runs.push(run)
    }
    run.batches.push(batch)
    run.bytes += batch.length
    next = last + 1
  }
  return runs
}

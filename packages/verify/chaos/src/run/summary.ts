import { firstIndex } from '@millrace/base'
import type { ChaosReport, FaultRecord } from '../types.ts'

/** All faults of one kind in a run. */
export interface FaultSummary {
  readonly kind: FaultRecord['kind']
  readonly times: number
  /** How many of these faults had an effect that was observed. */
  readonly observed: number
  readonly seconds: number
  /** The number of operations that succeeded during these faults. */
  readonly operations: number
  /** The longest interval without a successful acks=all write. */
  readonly longestStopMs: number
  /** The longest time to recover from one of these faults. */
  readonly recoveryMs: number
}

/** Summarises the faults of a run by kind, in the order in which they occurred first. */
export function summarizeFaults({ faults, history }: Pick<ChaosReport, 'faults' | 'history'>): readonly FaultSummary[] {
  const written = history
    .filter(({ kind, outcome, acks }) => kind === 'send' && outcome === 'ok' && acks === -1)
    .map(({ endedUs }) => endedUs)
  const ends = Float64Array.from(written).toSorted()
  return [...Map.groupBy(faults, ({ kind }) => kind)].map(([kind, all]) => ({
    kind,
    times: all.length,
    observed: all.filter(({ observed }) => typeof observed === 'string').length,
    seconds: all.reduce((sum, { startedUs, endedUs }) => sum + endedUs - startedUs, 0) / 1_000_000,
    operations: all.reduce((sum, { succeeded }) => sum + succeeded, 0),
    longestStopMs: Math.max(...all.map((fault) => longestStop(ends, fault))) / 1_000,
    recoveryMs: Math.max(...all.map(({ recoveryMs = 0 }) => recoveryMs)),
  }))
}

/** Returns the longest gap between acknowledgements during a fault, in microseconds. */
function longestStop(
  ends: Float64Array,
  { startedUs, endedUs }: { readonly startedUs: number; readonly endedUs: number },
): number {
  let last = startedUs
  let longest = 0
  const first = firstIndex(ends.length, (at) => (ends[at] as number) >= startedUs)
  for (let at = first; at < ends.length && last < endedUs; at++) {
    const next = Math.min(ends[at] as number, endedUs)
    longest = Math.max(longest, next - last)
    last = next
  }
  return Math.max(longest, endedUs - last)
}

import { isAcknowledged } from '@millrace/history-checker'
import type { ChaosReport, FaultRecord } from '../types.ts'
import { acknowledgementTimes, gapsIn, lengthMs } from './availability.ts'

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
  const times = acknowledgementTimes(history.filter(isAcknowledged))
  const longestStopMs = (fault: FaultRecord): number =>
    gapsIn(times, fault).reduce((longest, gap) => Math.max(longest, lengthMs(gap)), 0)
  return [...Map.groupBy(faults, ({ kind }) => kind)].map(([kind, all]) => ({
    kind,
    times: all.length,
    observed: all.filter(({ observed }) => typeof observed === 'string').length,
    seconds: all.reduce((sum, { startedUs, endedUs }) => sum + endedUs - startedUs, 0) / 1_000_000,
    operations: all.reduce((sum, { succeeded }) => sum + succeeded, 0),
    longestStopMs: Math.max(...all.map(longestStopMs)),
    recoveryMs: Math.max(...all.map(({ recoveryMs = 0 }) => recoveryMs)),
  }))
}

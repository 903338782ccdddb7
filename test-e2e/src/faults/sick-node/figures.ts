import { CALM_US, isSlow, LATENCY_GOAL_MS, lengthMs, type Period, timeToRecoverMs, type Write } from '@millrace/chaos'
import type { Load } from '../../harness/trial/load.ts'

export interface Figures {
  /** The share of records that took at most 250 ms, from 15 s after the fault began. */
  readonly timelyPercent: number
  /** The longest slow period, or null if it lasted as long as the fault. */
  readonly healMs: number | null
  readonly pauseMs: number
  readonly failed: number
  /** The acknowledged records that the topic does not contain. */
  readonly lost: number
}

/** Running producers. Their figures, by name, are available once their loads have stopped. */
export interface Measured {
  readonly loads: readonly Load[]
  figures(fault: Period): Promise<Record<string, Figures>>
}

/** The time that a cluster gets to heal before the share of timely records counts. */
const GRACE_US = 15_000_000

/** The writes went to the partitions in turn. */
export function computeFigures(all: readonly Write[], fault: Period, partitionCount: number): Omit<Figures, 'lost'> {
  // Later records can be timely only because the fault has ended.
  const lastUs = fault.endedUs - LATENCY_GOAL_MS * 1_000
  const judged = all.filter(({ invokedUs }) => invokedUs >= fault.startedUs + GRACE_US && invokedUs < lastUs)
  const healMs = timeToRecoverMs(all, fault)
  const partitions = [...Map.groupBy(all, (_, number) => number % partitionCount).values()]
  return {
    timelyPercent:
      Math.floor((1_000 * judged.filter((sent) => !isSlow(sent, LATENCY_GOAL_MS)).length) / judged.length) / 10,
    healMs: healMs > lengthMs(fault) - CALM_US / 1_000 ? null : healMs,
    pauseMs: Math.max(...partitions.map((partition) => longestPauseMs(partition, fault))),
    failed: all.filter(({ outcome }) => outcome !== 'ok').length,
  }
}

/** Returns the longest time during a fault in which a partition had a waiting record, and acknowledged none. */
function longestPauseMs(records: readonly Write[], fault: Period): number {
  let [longestMs, acknowledgedUs, waitingUs] = [0, fault.startedUs, Infinity]
  for (const { invokedUs, endedUs, outcome } of records) {
    waitingUs = Math.min(waitingUs, invokedUs)
    const pause = { startedUs: Math.max(waitingUs, acknowledgedUs), endedUs: Math.min(endedUs, fault.endedUs) }
    longestMs = Math.max(longestMs, lengthMs(pause))
    if (outcome === 'ok') [acknowledgedUs, waitingUs] = [Math.max(acknowledgedUs, endedUs), Infinity]
  }
  return longestMs
}

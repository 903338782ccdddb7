import { CALM_US, isSlow, LATENCY_GOAL_MS, lengthMs, type Period, timeToRecoverMs } from '@millrace/chaos'
import type { Sent } from './load.ts'
import type { Figures } from './report.ts'

/** The time that a cluster gets to heal before the share of timely records counts. */
const GRACE_US = 15_000_000

export function computeFigures(
  records: ReadonlyMap<string, Sent>,
  fault: Period,
  stored: ReadonlySet<string>,
): Figures {
  const all = [...records.values()]
  // Later records can be timely only because the fault has ended.
  const lastUs = fault.endedUs - LATENCY_GOAL_MS * 1_000
  const judged = all.filter(({ invokedUs }) => invokedUs >= fault.startedUs + GRACE_US && invokedUs < lastUs)
  const healMs = timeToRecoverMs(all, fault)
  const partitions = [...Map.groupBy(all, ({ partition }) => partition).values()]
  return {
    timelyPercent:
      Math.floor((1_000 * judged.filter((sent) => !isSlow(sent, LATENCY_GOAL_MS)).length) / judged.length) / 10,
    healMs: healMs > lengthMs(fault) - CALM_US / 1_000 ? null : healMs,
    pauseMs: Math.max(...partitions.map((partition) => longestPauseMs(partition, fault))),
    failed: all.filter(({ outcome }) => outcome !== 'ok').length,
    lost: [...records].filter(([key, { outcome }]) => outcome === 'ok' && !stored.has(key)).length,
  }
}

/** Returns the longest time during a fault in which a partition had a waiting record, and acknowledged none. */
function longestPauseMs(records: readonly Sent[], fault: Period): number {
  let [longestMs, acknowledgedUs, waitingUs] = [0, fault.startedUs, Infinity]
  for (const { invokedUs, endedUs, outcome } of records) {
    waitingUs = Math.min(waitingUs, invokedUs)
    const pause = { startedUs: Math.max(waitingUs, acknowledgedUs), endedUs: Math.min(endedUs, fault.endedUs) }
    longestMs = Math.max(longestMs, lengthMs(pause))
    if (outcome === 'ok') [acknowledgedUs, waitingUs] = [Math.max(acknowledgedUs, endedUs), Infinity]
  }
  return longestMs
}

import { durationText, stopwatchText } from '@millrace/base'
import { checkHistory, checkLedger, Violation } from '@millrace/history-checker'
import type { Availability, ChaosReport, FaultRecord, Workload } from '../types.ts'
import { lengthMs, overlaps, unexplainedPeriods } from './availability.ts'

/** The minimum number of operations that must succeed during a fault while a majority is available. */
export const MIN_OPERATIONS = 100
/**
 * Clients are required to make progress during a fault only if it lasts at least this long, because they need a few
 * seconds to find new leaders.
 */
export const FAIR_US = 15_000_000

export type Verdict = ChaosReport['violations']

/** Creates a violation that is not tied to specific operations. */
export function violation(invariant: string, detail: string): Violation {
  return new Violation(invariant, detail)
}

/**
 * Checks the clients' history. An incomplete final read is ignored, because the records that it missed are not
 * necessarily lost.
 */
export function checkClients({ history, ledger }: Workload, isComplete: boolean): Verdict {
  const seen = isComplete ? history : history.filter(({ final }) => final !== true)
  return [...checkHistory(seen), ...(isComplete ? checkLedger(ledger) : [])]
}

/** Checks that the clients made progress during each fault that leaves a majority. */
export function checkProgress(faults: readonly FaultRecord[]): Verdict {
  return faults
    .filter(({ majority, startedUs, endedUs }) => majority && endedUs - startedUs >= FAIR_US)
    .filter(({ succeeded }) => succeeded < MIN_OPERATIONS)
    .map(({ kind, detail, startedUs, endedUs, succeeded }) => {
      const [from, to] = [startedUs, endedUs].map((us) => (us / 1_000_000).toFixed(1))
      const when = `from ${from} to ${to} s`
      return violation(
        'no-progress',
        `only ${succeeded} operations succeeded during ${kind} (${detail}), ${when}, although a majority was available`,
      )
    })
}

/**
 * Checks that writes were never slow for longer than `maxMs`. No cluster can recover while it has no majority, or while
 * all of its links are bad, so faults at such times are exempt.
 */
export function checkRecovery(faults: readonly FaultRecord[], availability: Availability, maxMs: number): Verdict {
  const hopeless = faults.filter(({ kind, majority }) => !majority || kind === 'slow-links' || kind === 'lossy-links')
  const injected = faults
    .filter((fault) => !hopeless.some((other) => overlaps(fault, other)))
    .map(({ kind, detail, startedUs, recoveryMs = 0 }) => ({
      startedUs,
      recoveryMs,
      cause: ` during ${kind} (${detail})`,
    }))
  const others = unexplainedPeriods(availability, faults).map((period) => ({
    ...period,
    recoveryMs: lengthMs(period),
    cause: '',
  }))
  const slow = `writes failed or took more than ${durationText(availability.latencyGoalMs)}`
  return [...injected, ...others]
    .filter(({ recoveryMs }) => recoveryMs > maxMs)
    .map(({ startedUs, recoveryMs, cause }) =>
      violation(
        'slow-recovery',
        `${slow} for ${durationText(recoveryMs)}${cause}, from ${stopwatchText(startedUs / 1_000)}; the limit is ${durationText(maxMs)}`,
      ),
    )
}

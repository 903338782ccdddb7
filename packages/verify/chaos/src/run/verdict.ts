import { durationText, stopwatchText } from '@millrace/base'
import { Violation } from '@millrace/history-checker'
import type { Availability, ChaosReport, Conclusion, FaultRecord, Trial } from '../types.ts'
import { lengthMs, overlaps, unexplainedPeriods } from './availability.ts'

/** The minimum number of operations that must succeed during a fault while a majority is available. */
export const MIN_OPERATIONS = 100
/**
 * Clients are required to make progress during a fault only if it lasts at least this long, because they need a few
 * seconds to find new leaders.
 */
export const FAIR_US = 15_000_000

const NO_FAULT = 'No fault was observed, so nothing was tested.'

/** The violations that show only that the cluster was not available. */
const OUTAGES: ReadonlySet<string> = new Set(['crashed', 'not-whole', 'unreadable', 'no-progress', 'slow-recovery'])

/**
 * A violation fails a run, except for an outage that the harness may have caused by a failed command. A run passes only
 * if a fault was observed, and no doubt is left.
 */
export function conclude(
  run: Pick<Trial, 'violations' | 'faults' | 'reasons' | 'failedCommand'>,
): Conclusion & Pick<Trial, 'violations'> {
  const { failedCommand } = run
  const { violations = [], excused = [] } = Object.groupBy(run.violations, ({ invariant }) =>
    failedCommand !== null && OUTAGES.has(invariant) ? 'excused' : 'violations',
  )
  const reasons = new Set(run.reasons)
  if (excused.length > 0) reasons.add(`A command of the harness failed: ${failedCommand}`)
  for (const { message } of excused.slice(0, 1)) reasons.add(`That may have caused ${message}`)
  if (!run.faults.some(({ observed }) => typeof observed === 'string')) reasons.add(NO_FAULT)
  const verdict = violations.length > 0 ? 'failed' : reasons.size > 0 ? 'inconclusive' : 'passed'
  return { verdict, reasons: [...reasons], violations }
}

/** The violations whose first operation is the last sign of a record, so that their cause comes after it. */
const LOSSES: ReadonlySet<string> = new Set(['lost-write', 'unreadable', 'unseen', 'vanished', 'committed-lost'])

/** Adds the observed fault that preceded a violation. `faults` is sorted by start time. */
export function withFault(violation: Violation, faults: readonly FaultRecord[]): ChaosReport['violations'][number] {
  const { invariant, message, operations } = violation
  const observed = faults.filter((fault) => fault.observed !== null)
  const times = operations.map(({ invokedUs, endedUs }) => (Number.isFinite(endedUs) ? endedUs : invokedUs))
  const seenUs = operations.length === 0 ? Infinity : Math.max(...times)
  const next =
    LOSSES.has(invariant) && operations.length > 0
      ? observed.find(({ endedUs }) => endedUs >= (times[0] ?? 0))
      : undefined
  const fault = next ?? observed.findLast(({ startedUs }) => startedUs <= seenUs)
  // Without an operation, the time of a violation is unknown, unless the run ended with it.
  if (fault === undefined || (operations.length === 0 && invariant !== 'not-whole'))
    return { invariant, message, operations }
  return {
    invariant,
    message,
    operations,
    fault: `${fault.kind} (${fault.detail}) at ${stopwatchText(fault.startedUs / 1_000)}`,
  }
}

/** Checks that the clients made progress during each fault that leaves a majority. */
export function checkProgress(faults: readonly FaultRecord[]): Violation[] {
  return faults
    .filter(({ majority, startedUs, endedUs }) => majority && endedUs - startedUs >= FAIR_US)
    .filter(({ succeeded }) => succeeded < MIN_OPERATIONS)
    .map(({ kind, detail, startedUs, endedUs, succeeded }) => {
      const [from, to] = [startedUs, endedUs].map((us) => (us / 1_000_000).toFixed(1))
      const when = `from ${from} to ${to} s`
      return new Violation(
        'no-progress',
        `only ${succeeded} operations succeeded during ${kind} (${detail}), ${when}, although a majority was available`,
      )
    })
}

/**
 * Checks that writes were never slow for longer than `maxMs`. No cluster can recover while it has no majority, or while
 * all of its links are bad, so faults at such times are exempt.
 */
export function checkRecovery(faults: readonly FaultRecord[], availability: Availability, maxMs: number): Violation[] {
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
    .map(
      ({ startedUs, recoveryMs, cause }) =>
        new Violation(
          'slow-recovery',
          `${slow} for ${durationText(recoveryMs)}${cause}, from ${stopwatchText(startedUs / 1_000)}; the limit is ${durationText(maxMs)}`,
        ),
    )
}

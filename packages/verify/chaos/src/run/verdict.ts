// The verdict of a run is a pure function of the facts that the run has recorded. Every rule is in this file.
import { durationText, pluralize, stopwatchText } from '@millrace/base'
import { Violation } from '@millrace/history-checker'
import type { Availability, ChaosReport, FaultRecord, Judgement, Trial } from '../types.ts'
import { gapsIn, lengthMs, overlaps, timesIn } from './availability.ts'

/** What a run has recorded, and what its workload has found. */
export interface Facts extends Judgement {
  /** Sorted by start time. */
  readonly faults: readonly FaultRecord[]
  /** The nodes that may have exited although no fault had stopped them. */
  readonly exits: ReadonlyMap<number, 'crashed' | 'unknown'>
  /** The number of operations that have succeeded. */
  readonly progress: number
  /** What kept the run from going as planned. */
  readonly interruptions: readonly string[]
  /** The last command that failed to inject or heal a fault, or null. */
  readonly failedCommand: string | null
  /** What was still wrong with the cluster between two faults, and after the last one. Null if it had recovered. */
  readonly unrecovered: { readonly between: string | null; readonly atEnd: string | null }
  /** The latency of the writes, if a limit applies to it. */
  readonly latency?: { readonly availability: Availability; readonly maxRecoveryMs: number }
}

/** After all faults are healed, the cluster must recover within this time. */
export const RECOVERY_MS = 60_000
const RECOVERED = `${RECOVERY_MS / 1_000} s after all faults were healed`
/** The records of a paced workload that must be acknowledged in a run, and in a long fault that leaves a majority. */
export const MIN_RECORDS = 100
/** Only a fault of this length is long, because clients need a few seconds to find new leaders. */
const LONG_US = 15_000_000
/** The violations that show only that the cluster was not available. */
const OUTAGES: ReadonlySet<string> = new Set(['crashed', 'not-whole', 'unreadable', 'no-progress', 'slow-recovery'])

/**
 * A violation fails a run, except for an outage that the harness may have caused by a failed command. Without a
 * violation, a run passes only if no doubt is left.
 */
export function conclude(facts: Facts): Pick<Trial, 'verdict' | 'reasons' | 'violations'> {
  const { violations = [], excused = [] } = Object.groupBy(findViolations(facts), ({ invariant }) =>
    facts.failedCommand !== null && OUTAGES.has(invariant) ? 'excused' : 'violations',
  )
  const reasons = [...new Set(findDoubts(facts, excused[0]))]
  return {
    verdict: violations.length > 0 ? 'failed' : reasons.length > 0 ? 'inconclusive' : 'passed',
    reasons,
    violations,
  }
}

/** Yields what the cluster is known to have done wrong. */
function* findViolations(facts: Facts): Generator<Violation> {
  const { violations, records, exits, latency } = facts
  const { between, atEnd } = facts.unrecovered
  const readProblem = records?.readProblem ?? null
  // If the cluster reports no problem, the cause of an incomplete read may be this machine or its network.
  yield* violations.filter(({ invariant }) => invariant !== 'unreadable' || readProblem === null || atEnd !== null)
  if (readProblem !== null && atEnd !== null) yield new Violation('unreadable', `${RECOVERED} ${readProblem}`)
  if (between !== null)
    yield new Violation(
      'not-whole',
      `The run ended early, because ${RECOVERED} the cluster had not recovered: ${between}`,
    )
  if (atEnd !== null) yield new Violation('not-whole', `${RECOVERED} the cluster has not recovered: ${atEnd}`)
  for (const [id, exit] of exits) if (exit === 'crashed') yield new Violation('crashed', `node ${id} exited by itself`)
  // What the user did to a broker is unknown, and may have affected the clients too.
  const injected = facts.faults.filter(({ kind }) => kind !== 'outage')
  if (records?.isPaced === true) yield* checkProgress(injected, records.acknowledgedUs)
  if (latency !== undefined) yield* checkRecovery(facts.faults, latency.availability, latency.maxRecoveryMs)
}

/** Yields what a pass requires, but is not known. */
function* findDoubts(facts: Facts, excused: Violation | undefined): Generator<string> {
  const { faults, exits, records } = facts
  yield* [...facts.interruptions, ...(facts.reasons ?? [])]
  if (excused !== undefined)
    yield `A command of the harness failed: ${facts.failedCommand}. That may have caused ${excused.message}`
  for (const [id, exit] of exits) if (exit === 'unknown') yield `It is not known whether node ${id} exited by itself.`
  for (const { detail } of faults.filter(({ cause }) => cause === 'unknown'))
    yield `The outage of ${detail} may have been a crash. If you cause it, name the broker with --expect-down.`
  const observed = faults.filter((fault) => typeof fault.observed === 'string')
  if (observed.length === 0) yield 'No fault was observed, so nothing was tested.'
  if (facts.progress === 0) yield 'No operation of the workload succeeded.'
  if (records === undefined) return
  const endedUs = observed.length === 0 ? Infinity : Math.max(...observed.map((fault) => fault.endedUs))
  const atRisk = timesIn(records.acknowledgedUs, { startedUs: 0, endedUs }).length
  if (atRisk < (records.isPaced ? MIN_RECORDS : 1))
    yield `Too few records were acknowledged before the last fault ended: ${atRisk}.`
  const stuck = records.work.find(({ hasResumed }) => !hasResumed)
  if (stuck !== undefined) yield `${stuck.missing} after the faults were healed.`
  if (records.readProblem !== null) yield `The final read is incomplete: ${records.readProblem}.`
}

/** Checks that writes went on during each long fault that leaves a majority. Reads prove nothing about that. */
function* checkProgress(faults: readonly FaultRecord[], acknowledgedUs: Float64Array): Generator<Violation> {
  for (const fault of faults) {
    const { length } = timesIn(acknowledgedUs, fault)
    if (!fault.majority || fault.endedUs - fault.startedUs < LONG_US || length >= MIN_RECORDS) continue
    const when = `in the ${durationText(lengthMs(fault))} of ${faultText(fault)}`
    yield new Violation(
      'no-progress',
      `a majority was available, but acknowledged only ${pluralize(length, 'record')} ${when}`,
    )
  }
}

/**
 * Checks that writes were never slow for longer than `maxMs`. The time begins anew with each fault. No cluster can
 * recover while it has no majority, or while all of its links are bad, so such times do not count.
 */
export function checkRecovery(faults: readonly FaultRecord[], availability: Availability, maxMs: number): Violation[] {
  const exempt = faults.filter(({ kind, majority }) => !majority || kind === 'slow-links' || kind === 'lossy-links')
  const cuts = Float64Array.from([...faults.map(({ startedUs }) => startedUs), ...exempt.map(({ endedUs }) => endedUs)])
  cuts.sort()
  const periods = availability.slowPeriods
    .flatMap((period) => gapsIn(cuts, period))
    .filter((period) => !exempt.some((fault) => overlaps(fault, period)))
    .map((period) => {
      const fault = faults.findLast((fault) => overlaps(fault, period))
      const when = fault ? `during ${faultText(fault)}` : `from ${stopwatchText(period.startedUs / 1_000)}`
      return { ms: lengthMs(period), when }
    })
  const slow = `writes failed or took more than ${durationText(availability.latencyGoalMs)}`
  const limit = `the limit is ${durationText(maxMs)}`
  return periods
    .filter(({ ms }) => ms > maxMs)
    .map(({ ms, when }) => new Violation('slow-recovery', `${slow} for ${durationText(ms)} ${when}; ${limit}`))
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
  const isKnown = fault !== undefined && (operations.length > 0 || invariant === 'not-whole')
  return { invariant, message, operations, ...(isKnown && { fault: faultText(fault) }) }
}

function faultText({ kind, detail, startedUs }: FaultRecord): string {
  return `${kind} (${detail}) at ${stopwatchText(startedUs / 1_000)}`
}

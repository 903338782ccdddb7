// Measures availability from the latency of writes alone, so that it works for any cluster.
import { firstIndex } from '@millrace/base'
import type { Operation } from '@millrace/history-checker'
import type { Availability, FaultRecord, Period } from '../types.ts'

/** A write that takes longer than this is slow, unless the user sets another goal. */
export const LATENCY_GOAL_MS = 250
/** A slow period ends after this time without a slow write. It is longer than the good phase of any repeating fault. */
export const CALM_US = 5_000_000
const S = 1_000_000

export type Write = Pick<Operation, 'invokedUs' | 'endedUs' | 'outcome'>

/** Returns the acks=all writes of a history. A write that never ended counts until `endUs`. */
export function writesOf(history: readonly Operation[], endUs: number): readonly Write[] {
  return history
    .filter(({ kind, acks }) => kind === 'send' && acks === -1)
    .map(({ invokedUs, endedUs, outcome }) => ({ invokedUs, endedUs: Math.min(endedUs, endUs), outcome }))
}

export function isSlow({ invokedUs, endedUs, outcome }: Write, goalMs: number): boolean {
  return outcome !== 'ok' || endedUs - invokedUs > goalMs * 1_000
}

/** Finds the slow periods among the writes that were in flight during a period. `writes` is sorted by start time. */
function slowPeriods(writes: readonly Write[], during: Period, goalMs: number): readonly Period[] {
  const periods: { startedUs: number; endedUs: number }[] = []
  for (const write of writes) {
    const { invokedUs, endedUs } = write
    if (invokedUs >= during.endedUs) break
    if (endedUs < during.startedUs || !isSlow(write, goalMs)) continue
    const last = periods.at(-1)
    if (last !== undefined && invokedUs - last.endedUs < CALM_US) last.endedUs = Math.max(last.endedUs, endedUs)
    else periods.push({ startedUs: Math.max(invokedUs, during.startedUs), endedUs })
  }
  return periods
}

export function lengthMs({ startedUs, endedUs }: Period): number {
  return Math.round((endedUs - startedUs) / 1_000)
}

/**
 * Returns a fault's time to recover: the longest slow period that began during it, so that a relapse counts too. The
 * period can outlast the fault, until another of `faults` takes the blame.
 */
export function timeToRecoverMs(
  writes: readonly Write[],
  fault: Period,
  { goalMs = LATENCY_GOAL_MS, faults = [] }: { readonly goalMs?: number; readonly faults?: readonly Period[] } = {},
): number {
  const later = faults.filter(({ endedUs }) => endedUs > fault.endedUs)
  const endedUs = Math.max(fault.endedUs, Math.min(...later.map(({ startedUs }) => startedUs)))
  const periods = slowPeriods(writes, { startedUs: fault.startedUs, endedUs }, goalMs)
  return Math.max(0, ...periods.filter((period) => overlaps(period, fault)).map(lengthMs))
}

/** Summarises the latency of a run. Only the slow periods that begin during `watched` count. */
export function measureAvailability(writes: readonly Write[], watched: Period, goalMs: number): Availability {
  const seconds: number[][] = []
  // A write counts in every second of its flight, because its producer sends nothing else meanwhile.
  for (const { invokedUs, endedUs } of writes)
    for (let second = Math.floor(invokedUs / S); second * S <= endedUs; second++)
      (seconds[second] ??= []).push(Math.ceil((endedUs - invokedUs) / 1_000))
  const sorted = Array.from(seconds, (latencies: number[] | undefined) => latencies?.sort((a, b) => a - b) ?? [])
  return {
    latencyGoalMs: goalMs,
    medianMs: sorted.map((latencies) => latencies[latencies.length >> 1] ?? null),
    maxMs: sorted.map((latencies) => latencies.at(-1) ?? null),
    slowPeriods: slowPeriods(writes, { ...watched, endedUs: Infinity }, goalMs).filter(
      ({ startedUs }) => startedUs < watched.endedUs,
    ),
  }
}

/** Returns when each record of these sends was acknowledged, in ascending order. */
export function acknowledgementTimes(sends: readonly Operation[]): Float64Array {
  const acknowledged = sends.filter(({ outcome }) => outcome === 'ok')
  return Float64Array.from(acknowledged.flatMap(({ values, endedUs }) => values.map(() => endedUs))).sort()
}

/** Returns those of the ascending times that are in a period. */
export function timesIn(times: Float64Array, { startedUs, endedUs }: Period): Float64Array {
  const indexOf = (us: number): number => firstIndex(times.length, (at) => (times[at] as number) >= us)
  return times.subarray(indexOf(startedUs), indexOf(endedUs))
}

/** Splits a period at the ascending times, and returns the parts that last at least `minUs`. */
export function gapsIn(times: Float64Array, period: Period, minUs = 0): readonly Period[] {
  const gaps: Period[] = []
  let { startedUs } = period
  for (const endedUs of [...timesIn(times, period), period.endedUs]) {
    if (endedUs - startedUs >= minUs) gaps.push({ startedUs, endedUs })
    startedUs = endedUs
  }
  return gaps
}

export function overlaps(one: Period, other: Period): boolean {
  return one.startedUs < other.endedUs && other.startedUs < one.endedUs
}

/** Returns the slow periods that no injected fault explains. On the user's cluster, these are the user's faults. */
export function unexplainedPeriods(availability: Availability, faults: readonly FaultRecord[]): readonly Period[] {
  return availability.slowPeriods.filter((period) => !faults.some((fault) => overlaps(fault, period)))
}

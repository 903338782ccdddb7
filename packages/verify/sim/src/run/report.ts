import { countText } from '@millrace/base'
import type { Operation } from '@millrace/history-checker'
import type { TraceLine } from './trace.ts'

/** A violated invariant, and when it was violated. */
export interface ViolationReport {
  readonly invariant: string
  readonly detail: string
  readonly atUs: number
  readonly event: number
}

/** The result of a run. */
export interface RunReport {
  readonly seed: number
  /** A hash of everything that happened. It is the same for the same seed and code. */
  readonly digest: string
  readonly violation: ViolationReport | null
  readonly events: number
  readonly virtualUs: number
  /** How long the run took, in real time. */
  readonly realMs: number
  /** How many faults of each kind had an effect. */
  readonly faults: Readonly<Record<string, number>>
  /** How often each rare code path was taken, including those never taken. */
  readonly paths: Readonly<Record<string, number>>
  readonly counts: RunCounts
  /** The end of the run's trace. Empty unless it was requested or an invariant was violated. */
  readonly trace: readonly TraceLine[]
}

/** What clients and nodes did. */
export interface RunCounts {
  readonly acked: number
  readonly failed: number
  readonly unknown: number
  readonly valuesRead: number
  readonly incarnations: number
}

/** Totals over many runs. */
export interface Summary {
  runs: number
  idle: number
  events: number
  realMs: number
  virtualUs: number
  acked: number
  valuesRead: number
  incarnations: number
  readonly faults: Map<string, number>
  /** In how many runs each rare code path was taken. */
  readonly paths: Map<string, number>
  readonly failures: RunReport[]
}

export function newSummary(): Summary {
  return {
    runs: 0,
    idle: 0,
    events: 0,
    realMs: 0,
    virtualUs: 0,
    acked: 0,
    valuesRead: 0,
    incarnations: 0,
    faults: new Map(),
    paths: new Map(),
    failures: [],
  }
}

export function addReport(summary: Summary, report: RunReport): void {
  summary.runs++
  summary.events += report.events
  summary.realMs += report.realMs
  summary.virtualUs += report.virtualUs
  summary.acked += report.counts.acked
  summary.valuesRead += report.counts.valuesRead
  summary.incarnations += report.counts.incarnations
  if (report.counts.acked === 0) summary.idle++
  for (const [kind, count] of Object.entries(report.faults))
    summary.faults.set(kind, (summary.faults.get(kind) ?? 0) + count)
  for (const [path, times] of Object.entries(report.paths))
    summary.paths.set(path, (summary.paths.get(path) ?? 0) + Math.min(times, 1))
  if (report.violation !== null) summary.failures.push(report)
}

/** The rare code paths that no run has taken. */
export function missedPaths({ paths }: Summary): readonly string[] {
  return [...paths].flatMap(([path, runs]) => (runs === 0 ? [path] : []))
}

/** Formats the summary for the terminal. */
export function printSummary(summary: Summary): string {
  const perSecond = summary.realMs === 0 ? 0 : (summary.events / summary.realMs) * 1000
  const faults = [...summary.faults].sort(([a], [b]) => (a < b ? -1 : 1))
  const paths = [...summary.paths].sort(([, a], [, b]) => b - a)
  return [
    `${countText(summary.runs)} seeds, ${countText(summary.failures.length)} violations, ${countText(summary.idle)} without any acknowledged send`,
    `${countText(summary.events)} events, ${countText(Math.round(perSecond))} events/s per core, ${Math.round(summary.virtualUs / 60e6)} virtual minutes`,
    `${countText(summary.acked)} sends acknowledged, ${countText(summary.valuesRead)} values read, ${countText(summary.incarnations)} process starts`,
    `faults: ${faults.map(([kind, times]) => `${kind} ${countText(times)}`).join(', ') || 'none'}`,
    `rare code paths, by number of seeds: ${paths.map(([path, runs]) => `${path} ${countText(runs)}`).join(', ') || 'none'}`,
  ].join('\n')
}

export function countOperations(history: readonly Operation[]): Omit<RunCounts, 'incarnations'> {
  const counts = { acked: 0, failed: 0, unknown: 0, valuesRead: 0 }
  for (const { kind, outcome, values } of history) {
    if (kind === 'poll') counts.valuesRead += values.length
    if (kind !== 'send') continue
    if (outcome === 'ok') counts.acked++
    else if (outcome === 'fail') counts.failed++
    else counts.unknown++
  }
  return counts
}

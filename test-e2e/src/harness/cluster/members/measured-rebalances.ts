// Combines the logged rebalances of a group with the pauses of its members.
import type { Cluster } from '@millrace/chaos'
import { median } from '../../report/statistics.ts'
import { longestWithin, type Span } from './pauses.ts'
import { causesText, type LoggedRebalance, readRebalances } from './rebalance-lines.ts'
import type { GroupScenario } from './group-scenario.ts'

export interface MeasuredRebalance extends LoggedRebalance {
  /** The longest pause of each member that read both before and after the rebalance. */
  readonly pausesMs: readonly number[]
  /**
   * The longest time that a record waited to be read, among the records read during the rebalance or in the following
   * second. If a member was killed, the wait includes that member's session timeout.
   */
  readonly waitedMs: number
}

const AFTER_MS = 1_000

/**
 * Returns the rebalances that ended within the span. Call `refresh` first, to load everything that the members have
 * read.
 */
export function measuredRebalances(
  cluster: Cluster,
  scenario: GroupScenario,
  { startedMs, endedMs }: Span,
): MeasuredRebalance[] {
  return readRebalances(cluster, scenario.group)
    .filter((rebalance) => rebalance.endedMs >= startedMs && rebalance.endedMs <= endedMs)
    .map((rebalance) => ({
      ...rebalance,
      pausesMs: scenario.pausesOver(rebalance).map((pauses) => longestWithin(pauses, rebalance)),
      waitedMs: scenario.longestWait({ startedMs: rebalance.startedMs, endedMs: rebalance.endedMs + AFTER_MS }),
    }))
}

/** Formats the rebalances as a table. */
export function rebalanceLines(rebalances: readonly MeasuredRebalance[]): string[] {
  const rows = rebalances.map((rebalance) => [
    rebalance.generation,
    rebalance.members,
    rebalance.moved ?? '?',
    rebalance.endedMs - rebalance.startedMs,
    median(rebalance.pausesMs) || 0,
    worstPause(rebalance),
    rebalance.waitedMs,
  ])
  const names = ['generation', 'members', 'moved', 'lasted ms', 'pause ms', 'worst', 'a record waited ms']
  const causes = rebalances.map((rebalance) => `  ${causesText(rebalance.causes)}`)
  return [names, ...rows].map(
    (row, at) =>
      row.map((cell, column) => String(cell).padStart((names[column] as string).length + 2)).join('') +
      (at === 0 ? '  cause' : (causes[at - 1] as string)),
  )
}

/** The pause of the slowest member, in milliseconds. */
export function worstPause({ pausesMs }: MeasuredRebalance): number {
  return Math.max(0, ...pausesMs)
}

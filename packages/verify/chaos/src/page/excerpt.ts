import { logName, type Operation, describeDetails } from '@millrace/history-checker'
import type { ChaosReport } from '../types.ts'

const S = 1_000_000
/** How much of the history is shown before and after each operation involved in a violation. */
const AROUND_US = 1 * S
/**
 * Limits on the number of operations that the page shows: around all violations combined, around a single violation,
 * and in the sample of the whole history.
 */
const MAX_AROUND = 6_000
const MAX_AROUND_ONE = 300
const MAX_SAMPLED = 600

/** An operation as a row of the page. */
export interface Row {
  readonly client: string
  readonly kind: string
  readonly outcome: string
  readonly partition: string
  readonly from: number
  /** The operation's end time, or null if it never completed. */
  readonly to: number | null
  readonly details: string
}

/** The part of the history that the page contains. */
export interface Excerpt {
  readonly rows: readonly Row[]
  /**
   * For each violation, `own` has the rows of the contradicting operations, and `around` has the rows of nearby
   * operations.
   */
  readonly violations: readonly { readonly own: readonly number[]; readonly around: readonly number[] }[]
  /** The indexes of rows sampled from the whole run. */
  readonly sample: readonly number[]
}

/** Selects the operations around each violation, and a sample of the whole history. */
export function buildExcerpt({ history, violations }: Pick<ChaosReport, 'history' | 'violations'>): Excerpt {
  const rows: Row[] = []
  const known = new Map<Operation, number>()
  const rowOf = (operation: Operation): number => {
    const at = known.get(operation) ?? rows.push(toRow(operation)) - 1
    known.set(operation, at)
    return at
  }
  const max = Math.min(MAX_AROUND_ONE, Math.ceil(MAX_AROUND / Math.max(1, violations.length)))
  const near = findNearby(history, violations)
  return {
    violations: violations.map(({ operations = [] }, at) => ({
      own: operations.map(rowOf),
      around: nearest(near[at] ?? [], operations, max).map(rowOf),
    })),
    sample: sampleOperations(history).map(rowOf),
    rows,
  }
}

/** Finds the operations that happened close in time to each violation. */
function findNearby(history: readonly Operation[], violations: ChaosReport['violations']): readonly Operation[][] {
  const near = violations.map((): Operation[] => [])
  const bySecond = new Map<number, Set<number>>()
  for (const [at, { operations = [] }] of violations.entries())
    for (const us of operations.flatMap(operationTimes))
      for (const second of [us - AROUND_US, us, us + AROUND_US].map((time) => Math.floor(time / S)))
        bySecond.set(second, (bySecond.get(second) ?? new Set()).add(at))
  if (bySecond.size === 0) return near
  for (const operation of history) {
    const [begun, ended] = [operation.invokedUs, operation.endedUs].map((us) => bySecond.get(Math.floor(us / S)))
    if (begun === undefined && ended === undefined) continue
    for (const at of new Set([...(begun ?? []), ...(ended ?? [])])) near[at]?.push(operation)
  }
  return near
}

/**
 * Selects up to `max` operations to show for a violation, sorted by start time. The conflicting operations (`own`) are
 * chosen first. The rest are chosen by closeness in time, with a preference for the same partition.
 */
function nearest(near: readonly Operation[], own: readonly Operation[], max: number): readonly Operation[] {
  const times = own.flatMap(operationTimes)
  const partitions = new Set(own.map(logName))
  const distance = (candidate: Operation): number =>
    Math.min(...operationTimes(candidate).flatMap((time) => times.map((other) => Math.abs(time - other))))
  const ranked = near
    .filter((candidate) => !own.includes(candidate))
    .map((one) => ({ one, rank: distance(one) + (partitions.has(logName(one)) ? 0 : 10 * S) }))
    .sort((a, b) => a.rank - b.rank)
  const chosen = [...own, ...ranked.slice(0, Math.max(0, max - own.length)).map(({ one }) => one)]
  return chosen.sort((a, b) => a.invokedUs - b.invokedUs)
}

/**
 * Samples operations at regular intervals. Each outcome gets an equal share of the sample, because the rare failed and
 * indeterminate operations would otherwise be missed.
 */
function sampleOperations(history: readonly Operation[]): readonly Operation[] {
  const groups = [...Map.groupBy(history, ({ outcome }) => outcome).values()]
  const each = Math.floor(MAX_SAMPLED / Math.max(1, groups.length))
  return groups
    .flatMap((group) => {
      const step = Math.max(1, group.length / each)
      return Array.from({ length: Math.min(each, group.length) }, (_, at) => group[Math.floor(at * step)] as Operation)
    })
    .sort((a, b) => a.invokedUs - b.invokedUs)
}

function toRow(operation: Operation): Row {
  const { client, kind, outcome, invokedUs, endedUs } = operation
  const to = Number.isFinite(endedUs) ? endedUs / S : null
  const details = describeDetails(operation)
  return { client, kind, outcome, partition: logName(operation), from: invokedUs / S, to, details }
}

function operationTimes({ invokedUs, endedUs }: Operation): readonly number[] {
  return Number.isFinite(endedUs) ? [invokedUs, endedUs] : [invokedUs]
}

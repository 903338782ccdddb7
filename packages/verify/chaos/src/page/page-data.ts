import type { Operation, OperationKind } from '@millrace/history-checker'
import { acknowledgementTimes, gapsIn } from '../run/availability.ts'
import type { Availability, ChaosReport } from '../types.ts'
import { type Bar, buildBars } from './fault-bars.ts'
import { type Excerpt, buildExcerpt } from './excerpt.ts'

const S = 1_000_000
/**
 * The shortest period without writes that the page shows as a gap. Shorter periods are normal, because clients pause
 * and leaders change.
 */
const MIN_GAP_US = 2 * S

/** The data for the page's script. All times are seconds since the start of the run. */
export interface PageData extends Excerpt {
  readonly seconds: number
  /** When all faults had ended. */
  readonly healed: number
  /** For each second, how many operations of a kind succeeded. */
  readonly succeeded: readonly { readonly kind: string; readonly counts: readonly number[] }[]
  /** For each second, how many operations failed, and how many got no response. */
  readonly failed: readonly number[]
  readonly unknown: readonly number[]
  readonly bars: readonly Bar[]
  /** The intervals in which no write succeeded. */
  readonly gaps: readonly Gap[]
  readonly availability?: Availability | undefined
}

export interface Gap {
  readonly from: number
  readonly to: number
}

/**
 * The labels of the operation kinds, in timeline order. `claim` is omitted, because it records a partition assignment
 * rather than a request.
 */
const KINDS: Readonly<Partial<Record<OperationKind, string>>> = {
  send: 'writes',
  poll: 'reads',
  transaction: 'transactions',
  commit: 'offset commits',
  committed: 'offset fetches',
  lookup: 'offset lookups',
  admin: 'admin requests',
}

/** Summarises a report per second, so that the page stays small. */
export function buildPageData(report: ChaosReport): PageData {
  const seconds = Math.max(1, Math.ceil(endTime(report) / S))
  const zeros = (): number[] => Array.from({ length: seconds }, () => 0)
  const counts = new Map<OperationKind, number[]>()
  const [failed, unknown] = [zeros(), zeros()]
  for (const { kind, outcome, invokedUs, endedUs } of report.history) {
    if (KINDS[kind] === undefined) continue
    let into = outcome === 'fail' ? failed : unknown
    if (outcome === 'ok') {
      into = counts.get(kind) ?? zeros()
      counts.set(kind, into)
    }
    const second = Math.min(seconds - 1, Math.floor((Number.isFinite(endedUs) ? endedUs : invokedUs) / S))
    into[second] = (into[second] ?? 0) + 1
  }
  return {
    seconds,
    healed: report.healedUs / S,
    succeeded: Object.entries(KINDS).flatMap(([kind, name]) => {
      const found = counts.get(kind as OperationKind)
      return found === undefined ? [] : [{ kind: name, counts: found }]
    }),
    failed,
    unknown,
    bars: buildBars(report.faults),
    gaps: findGaps(report.history),
    availability: report.availability,
    ...buildExcerpt(report),
  }
}

function endTime({ readUs, healedUs, faults, history }: ChaosReport): number {
  let end = Math.max(readUs, healedUs)
  for (const { endedUs } of faults) end = Math.max(end, endedUs)
  for (const { endedUs } of history) if (endedUs > end && Number.isFinite(endedUs)) end = endedUs
  return end
}

/** Finds unusually long intervals without an acknowledged write, between the first and the last write. */
function findGaps(history: readonly Operation[]): readonly Gap[] {
  const writes = history.filter(({ kind }) => kind === 'send')
  const times = acknowledgementTimes(writes)
  const lastUs = writes.reduce((latest, { invokedUs }) => Math.max(latest, invokedUs), times.at(-1) ?? 0)
  const gaps = gapsIn(times, { startedUs: writes[0]?.invokedUs ?? 0, endedUs: lastUs }, MIN_GAP_US)
  return gaps.map(({ startedUs, endedUs }) => ({ from: startedUs / S, to: endedUs / S }))
}

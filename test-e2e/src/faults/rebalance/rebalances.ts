// Reads the rebalances of a group from the logs of the nodes, and combines them with the pauses of its members.
import type { Cluster } from '@millrace/chaos'
import { highest, median } from '../../harness/report/statistics.ts'
import type { Row } from '../../harness/trial/stage.ts'
import type { Handling } from '../orders/check-orders.ts'
import { GROUP } from '../orders/order-group.ts'
import { findPauses } from './pauses.ts'

interface Rebalance {
  readonly generation: number
  readonly members: number
  /** The number of partitions with a new owner; null if the assignments could not be decoded. */
  readonly moved: number | null
  readonly causes: readonly { readonly reason: string; readonly clientId: string }[]
}

interface LoggedRebalance extends Rebalance {
  readonly node: number
  readonly time: string
  readonly durationMs: number
}

const AFTER_MS = 1_000

/** Returns the logged rebalances, ordered by their end. */
export function readRebalances({ nodes }: Cluster): LoggedRebalance[] {
  const lines = nodes.flatMap((node) => node.lines())
  const rebalances = lines.filter((line) => line.event === 'group rebalanced' && line['group'] === GROUP)
  return rebalances.toSorted((a, b) => a.time.localeCompare(b.time)) as unknown as LoggedRebalance[]
}

/** Describes each rebalance that the coordinator reports over HTTP but did not log. */
export async function findUnlogged(cluster: Cluster, coordinator: number): Promise<string[]> {
  const response = await fetch(`http://127.0.0.1:${cluster.node(coordinator).httpPort}/groups/${GROUP}/rebalances`)
  if (!response.ok) return [`node ${coordinator} responded with status ${response.status}`]
  const { rebalances } = (await response.json()) as { readonly rebalances: readonly Rebalance[] }
  const describe = (rebalance: Rebalance): string => JSON.stringify(summarize(rebalance))
  const logged = readRebalances(cluster).filter(({ node }) => node === coordinator)
  return rebalances.map(describe).filter((reported) => !logged.map(describe).includes(reported))
}

function summarize({ generation, members, moved, causes }: Rebalance): Row {
  const texts = causes.map(({ reason, clientId }) => `${reason} ${clientId}`.trim())
  return { cause: [...new Set(texts)].join(', '), generation, members, moved: moved ?? '?' }
}

/**
 * Measures the longest pause of each member that read both before and after a rebalance, and the longest time that a
 * record waited, among those first read during the rebalance or in the following second. If a member was killed, that
 * wait includes its session timeout.
 */
export function measure(rebalances: readonly LoggedRebalance[], members: readonly (readonly Handling[])[]): Row[] {
  const latestFirst = members.flat().toSorted((a, b) => b.startedMs - a.startedMs)
  const firstReads = [...new Map(latestFirst.map((read) => [`${read.partition}:${read.offset}`, read])).values()]
  return rebalances.map((rebalance) => {
    const toMs = Date.parse(rebalance.time)
    const fromMs = toMs - rebalance.durationMs
    const pausesMs = members
      .filter((reads) => (reads[0]?.startedMs ?? Infinity) < fromMs && (reads.at(-1)?.startedMs ?? 0) > toMs)
      .map((reads) => findPauses(reads).filter((pause) => pause.fromMs <= toMs && pause.toMs >= fromMs))
      .map((pauses) => highest(pauses.map((pause) => pause.toMs - pause.fromMs)))
    const reads = firstReads.filter(({ startedMs }) => startedMs >= fromMs && startedMs <= toMs + AFTER_MS)
    return {
      ...summarize(rebalance),
      'lasted ms': rebalance.durationMs,
      'median pause ms': median(pausesMs) || 0,
      'worst pause ms': highest(pausesMs),
      'a record waited ms': highest(reads.map(({ startedMs, appendedMs }) => startedMs - appendedMs)),
    }
  })
}

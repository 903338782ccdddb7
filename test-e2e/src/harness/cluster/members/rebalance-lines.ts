// Reads the rebalances of a group from the logs of the nodes, and from the HTTP endpoint of its coordinator.
import type { Cluster, LogLine } from '@millrace/chaos'
import { MILLRACE } from '../node-program.ts'

export interface Cause {
  readonly reason: string
  readonly memberId: string
  readonly clientId: string
  readonly detail: string
}

/** A rebalance from a node's log. Times are wall-clock milliseconds. */
export interface LoggedRebalance {
  readonly node: number
  readonly generation: number
  readonly startedMs: number
  readonly endedMs: number
  readonly members: number
  /** The number of partitions with a new owner; null if the assignments could not be decoded. */
  readonly moved: number | null
  readonly causes: readonly Cause[]
}

/** Returns the logged rebalances, ordered by their end; empty if the nodes run Apache Kafka. */
export function readRebalances(cluster: Cluster, group: string): LoggedRebalance[] {
  return cluster.nodes
    .flatMap((node) => (node.program === MILLRACE ? node.lines() : []))
    .filter((line) => line.event === 'group rebalanced' && line['group'] === group)
    .map(parseRebalance)
    .toSorted((a, b) => a.endedMs - b.endedMs)
}

function parseRebalance(line: LogLine): LoggedRebalance {
  const endedMs = Date.parse(line.time)
  return {
    node: line.node,
    generation: line['generation'] as number,
    startedMs: endedMs - (line['durationMs'] as number),
    endedMs,
    members: line['members'] as number,
    moved: line['moved'] as number | null,
    causes: line['causes'] as Cause[],
  }
}

type ReportedRebalance = Pick<LoggedRebalance, 'generation' | 'members' | 'moved' | 'causes'>

/** Describes each rebalance that the coordinator reports over HTTP but did not log. The list should be empty. */
export async function unloggedRebalances(cluster: Cluster, coordinator: number, group: string): Promise<string[]> {
  const path = `/groups/${encodeURIComponent(group)}/rebalances`
  const answer = await fetch(`http://127.0.0.1:${cluster.node(coordinator).httpPort}${path}`)
  if (!answer.ok) return [`${path} of node ${coordinator} returned status ${answer.status}`]
  const { rebalances } = (await answer.json()) as { readonly rebalances: readonly ReportedRebalance[] }
  const logged = readRebalances(cluster, group).filter(({ node }) => node === coordinator)
  return rebalances
    .filter((reported) => !logged.some((line) => describe(line) === describe(reported)))
    .map((reported) => `node ${coordinator} reports a rebalance that it did not log: ${describe(reported)}`)
}

function describe({ generation, members, moved, causes }: ReportedRebalance): string {
  return `generation ${generation}, ${members} members, ${moved} moved, ${causesText(causes)}`
}

/** Returns a text such as `joined member-3, session-timeout member-1`. */
export function causesText(causes: readonly Cause[]): string {
  const reported = causes.map(({ reason, clientId }) => (clientId === '' ? reason : `${reason} ${clientId}`))
  return [...new Set(reported)].join(', ') || 'no cause'
}

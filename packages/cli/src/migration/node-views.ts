import type { Client } from '@millrace/client'
import type { CopyStatus, MovedTopic } from '@millrace/mirror'
import type { ConnectionSettings } from '../client-settings.ts'
import { httpAccess } from '../http-access.ts'
import { getJson, httpEndpoints, namedEndpoints } from '../http-endpoints.ts'

/** What a node says about its copies. */
export interface NodeView {
  readonly node: number
  readonly problem: string | null
  readonly copies: readonly CopyStatus[]
}

/** What the leaders of a topic's partitions say together. */
export interface LeadersView {
  readonly isStopped: boolean
  readonly isInStep: boolean
  /** As the source said when it last answered; null if a leader does not tell, or has never heard of the source. */
  readonly missing: number | null
  /** How long ago the copy had all that the source had; null as above. */
  readonly behindMs: number | null
  readonly problems: readonly string[]
  /** What the source removed before it was copied. The copy goes on. */
  readonly warnings: readonly string[]
}

/** Nodes whose HTTP endpoint does not answer are left out. */
export async function nodeViews(
  target: Client,
  connection: ConnectionSettings,
  http: string | undefined,
): Promise<readonly NodeView[]> {
  const access = await httpAccess(connection)
  const endpoints = http === undefined ? await httpEndpoints(target, access) : namedEndpoints(http, access)
  const views = await Promise.all(
    endpoints.map((endpoint) => getJson<NodeView>(endpoint, '/migration').catch(() => null)),
  )
  return views.filter((view) => view !== null)
}

export function leadersViews(nodes: readonly NodeView[]): (topic: MovedTopic) => LeadersView {
  const byTopic = Map.groupBy(
    nodes.flatMap(({ copies }) => copies),
    ({ topic }) => topic,
  )
  return ({ name, partitions }) => {
    // For a moment the former leader of a partition reports it, too. It has less.
    const reported = (byTopic.get(name) ?? []).toSorted((one, other) => one.endOffset - other.endOffset)
    const copies = [...new Map(reported.map((one) => [one.partition, one])).values()]
    const isKnown = copies.length >= partitions && copies.every(({ sourceEnd }) => sourceEnd !== null)
    const missing = copies.reduce((sum, one) => sum + Math.max(0, (one.sourceEnd ?? 0) - one.endOffset), 0)
    const texts = (kind: 'problem' | 'warning'): readonly string[] =>
      copies.flatMap((one) => (one[kind] === null ? [] : `${name}-${one.partition}: ${one[kind]}`))
    return {
      isStopped: copies.some(({ state }) => state === 'stopped'),
      isInStep: isKnown && copies.every(({ state }) => state === 'in step'),
      missing: isKnown ? missing : null,
      behindMs: isKnown ? copies.reduce((most, one) => Math.max(most, one.behindMs), 0) : null,
      problems: texts('problem'),
      warnings: texts('warning'),
    }
  }
}

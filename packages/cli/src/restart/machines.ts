// Selects the machines that an operator wants to stop, and waits until the cluster can do without them.
import type { Client } from '@millrace/client'
import {
  checkStop,
  type ClusterNode,
  groupByMachine,
  nodesText,
  type StopCheck,
  stopEffects,
} from '@millrace/operations'
import { UsageError } from '../failure.ts'
import { displayName } from '../output.ts'
import { WaitingLine } from '../waiting-line.ts'

/** A node, or all nodes of one `server --nodes`. */
export interface Machine {
  /** The ID of the first node, which is the one in the properties file. */
  readonly id: number
  readonly host: string
  readonly ids: readonly number[]
}

/** Returns the machines that run these nodes. */
export function selectMachines(nodes: readonly ClusterNode[], ids: readonly number[]): readonly Machine[] {
  const known = nodes.map(({ id }) => id)
  const unknown = ids.filter((id) => !known.includes(id))
  if (unknown.length > 0)
    throw new UsageError(`The cluster has no ${nodesText(unknown)}.`, `Its nodes are ${known.join(', ')}.`)
  return groupByMachine(nodes)
    .filter((group) => group.some(({ id }) => ids.includes(id)))
    .map((group) => {
      const { id, host } = group[0] as ClusterNode
      return { id, host, ids: group.map((node) => node.id) }
    })
}

/** Waits up to `timeout` milliseconds until the nodes can stop, and shows meanwhile why they cannot. */
export async function awaitStop(
  client: Client,
  ids: readonly number[],
  { timeout, allowDowntime = false }: { readonly timeout: number; readonly allowDowntime?: boolean },
): Promise<StopCheck> {
  let line: WaitingLine | undefined
  const waiting = (check: StopCheck): void => {
    line ??= new WaitingLine(`Waiting until ${nodesText(ids)} can stop`)
    line.state = displayName(stopEffects(check).join(' '))
  }
  return checkStop(client, ids, { allowDowntime, waitMs: timeout, waiting }).finally(() => line?.end())
}

/** Says what to do about a refused stop. */
export function refusalAdvice({ isPermanent }: StopCheck): string {
  return isPermanent
    ? 'Waiting does not help. Add replicas or voters on other nodes, or accept the outage with --allow-downtime.'
    : 'Try again when this is resolved. To see what is wrong with the cluster: millrace doctor'
}

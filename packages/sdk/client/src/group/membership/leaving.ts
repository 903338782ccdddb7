import { closingSignal } from '../../closing.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { before } from '../../retry.ts'

const LEAVE_MS = 2_000

/**
 * Lets a member that closes leave its group, but does not wait long for a coordinator that loads or is silent. Others then get the partitions when the session
 * ends. Never rejects.
 */
export async function leaveSoon(cluster: Cluster, leave: (signal: AbortSignal) => Promise<void>): Promise<void> {
  const { world, signal } = cluster
  const late = new AbortController()
  const limit = { world, signal, deadline: world.now() + LEAVE_MS, problem: 'the group did not answer in time' }
  await before(leave(closingSignal(late, signal)), limit).catch(() => undefined)
  late.abort()
}

import { closingSignal } from '../../closing.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { before } from '../../retry.ts'

const LEAVE_MS = 2_000

/**
 * Sends a closing member's leave request, but does not wait long for a loading or unresponsive coordinator. Others then get the partitions when the session
 * expires. Never rejects.
 */
export async function leaveSoon(cluster: Cluster, leave: (signal: AbortSignal) => Promise<void>): Promise<void> {
  const { world, signal } = cluster
  const late = new AbortController()
  const limit = { world, signal, deadline: world.now() + LEAVE_MS, problem: 'the coordinator did not respond in time' }
  await before(leave(closingSignal(late, signal)), limit).catch(() => undefined)
  late.abort()
}

import { partitionName } from '@millrace/base'
import {
  type AdminClient,
  describePartitions,
  LONG_TIMEOUT,
  METADATA_DELAY_MS,
  pause,
  plannedMove,
  runningBrokers,
} from './cluster-view.ts'
import type { PlannedMove } from './plan.ts'

/**
 * The moves whose partitions still have the replicas for which they were planned. A plan may be carried out for hours, and must not undo what others have done since: a
 * replica that was added would be removed again.
 */
export async function filterUnchanged(
  client: AdminClient,
  moves: readonly PlannedMove[],
): Promise<readonly PlannedMove[]> {
  const found = await unchangedNow(client, moves)
  if (found.length === moves.length) return found
  await pause(client, METADATA_DELAY_MS)
  return unchangedNow(client, moves)
}

/** A plan replaces a reassignment only if that waits for a stopped broker. It then starts from the old replicas. */
async function unchangedNow({ admin }: AdminClient, moves: readonly PlannedMove[]): Promise<readonly PlannedMove[]> {
  const [partitions, reassignments, running] = await Promise.all([
    describePartitions(admin, moves),
    admin.reassignments(undefined, LONG_TIMEOUT),
    runningBrokers(admin),
  ])
  const moving = new Map(reassignments.map((one) => [partitionName(one), plannedMove(one, null)]))
  return moves.filter((move) => {
    const other = moving.get(partitionName(move))
    if (other?.to.every((id) => running.includes(id)) === true) return false
    return (other ?? partitions.get(partitionName(move)))?.replicas.join() === move.replicas.join()
  })
}

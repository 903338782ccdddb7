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
 * Keeps only the moves whose partitions have the same replicas as at planning time. A plan can run for hours, and must
 * not undo other changes, such as an added replica.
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

/**
 * Returns the moves whose partitions still have the replicas that the plan assumed. A partition that is already being
 * reassigned is excluded, unless that reassignment is stuck on a stopped broker. In that case, the replicas from before
 * the reassignment are compared.
 */
async function unchangedNow({ admin }: AdminClient, moves: readonly PlannedMove[]): Promise<readonly PlannedMove[]> {
  const [partitions, reassignments, running] = await Promise.all([
    describePartitions(admin, moves),
    admin.reassignments(undefined, LONG_TIMEOUT),
    runningBrokers(admin),
  ])
  const moving = new Map(
    reassignments.map((reassignment) => [partitionName(reassignment), plannedMove(reassignment, null)]),
  )
  return moves.filter((move) => {
    const other = moving.get(partitionName(move))
    if (other?.to.every((id) => running.includes(id)) === true) return false
    return (other ?? partitions.get(partitionName(move)))?.replicas.join() === move.replicas.join()
  })
}

// Recognizes the cases for which `partition-change.ts` has a shortcut. A shortcut never changes the result.
import type { Uuid } from '@millrace/base'
import { type PartitionImage, UNASSIGNED } from '../image/image.ts'
import { isReassigning } from '../placement/reassignment.ts'
import type { ElectionContext, RequestedChange } from './requested-change.ts'
import { isDemoted } from './isr-floor.ts'

/**
 * Whether a leaderless partition needs no change, because it is waiting for an ELR member and none of its replicas can
 * lead yet. This is the usual case when brokers register after the whole cluster has restarted.
 */
export function keepsWaiting(partition: PartitionImage, requested: RequestedChange, context: ElectionContext): boolean {
  const { leader, elr, replicas, directories } = partition
  if (leader !== -1 || elr.length === 0 || !isOrdinary(partition) || Object.keys(requested).length > 0) return false
  return replicas.every((broker, at) => {
    const directory = directories[at] as Uuid
    return directory !== UNASSIGNED && !context.eligible(broker, directory) && !context.outdated(broker, directory)
  })
}

/**
 * Whether the partition has no reassignment or recovery in progress, and its leader is not suspected of being stale.
 */
function isOrdinary(partition: PartitionImage): boolean {
  return (
    partition.leaderRecovery === 'recovered' &&
    partition.staleLeaderEpoch === 0 &&
    partition.uncompared.length + partition.rebuilding.length === 0 &&
    !isReassigning(partition)
  )
}

/**
 * Returns the new ISR if the change qualifies for the fast path, or else null. A change qualifies if the partition has
 * a leader both before and after it, and no reassignment, stale replica, lost directory, full disk or demoted ISR
 * member is involved. `buildFastPathChange` then gives the same result as `buildGeneralChange` at a fraction of the
 * cost.
 */
export function fastPathIsr(
  partition: PartitionImage,
  requested: RequestedChange,
  context: ElectionContext,
): readonly number[] | null {
  const { replicas, directories } = partition
  if (partition.leader === -1 || partition.lastKnownElr.length > 0 || !isOrdinary(partition)) return null
  for (const key in requested)
    if (key !== 'isr' && key !== 'election' && key !== 'untrusted' && key !== 'successor') return null
  let isr = requested.isr ?? partition.isr
  for (let at = 0; at < replicas.length; at++) {
    const broker = replicas[at] as number
    const directory = directories[at] as Uuid
    if (context.eligible(broker, directory)) {
      if (!context.hasSpace(broker, directory)) return null
      if (isDemoted(context.broker(broker)) && isr.includes(broker)) return null
    } else if (context.currentDirectory(broker, directory) !== directory) return null
    else if (isr.includes(broker)) isr = isr.filter((member) => member !== broker)
  }
  return isr.length > 0 ? isr : null
}

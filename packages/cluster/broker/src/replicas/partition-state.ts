import type { Uuid } from '@millrace/base'
import {
  type BrokerImage,
  type ClusterImage,
  isElectedUncleanly,
  neededInSync,
  type PartitionImage,
  type TierHead,
} from '@millrace/metadata'
import type { BrokerState, PartitionState } from '@millrace/replication'

/** The committed metadata of a partition in the form that its state machine takes. */
export function partitionState(
  image: PartitionImage,
  minInsyncReplicas: number,
  head: TierHead | null = null,
): PartitionState {
  const {
    replicas,
    isr,
    elr,
    leader,
    leaderEpoch,
    partitionEpoch,
    lastNonIsrElectionEpoch,
    keptEpochs,
    staleLeaderEpoch,
  } = image
  const uncleanlyElected = image.leaderRecovery === 'recovering'
  // Metadata of older versions doesn't name the epochs that an unclean election lost: then it may be all of them.
  const isUnknown = uncleanlyElected && image.lostToEpoch === 0
  const lostEpochs = isUnknown ? { from: 0, to: leaderEpoch } : { from: image.lostFromEpoch, to: image.lostToEpoch }
  return {
    replicas,
    isr,
    elr,
    leader,
    leaderEpoch,
    partitionEpoch,
    uncleanlyElected,
    lastNonIsrElectionEpoch,
    lostEpochs,
    keptEpochs,
    staleLeaderEpoch,
    uploaded: head,
    minInsyncReplicas: neededInSync(image, minInsyncReplicas),
  }
}

/**
 * The brokers of the cluster in the form that the state machines of leaders take. A change replaces the map, because a replica that is updated
 * some turns later must not see new brokers beside its old partition.
 */
export class BrokerStates {
  map: ReadonlyMap<number, BrokerState> = new Map()

  /** Returns those of these brokers whose state has changed. */
  update(image: ClusterImage, ids: Iterable<number>): ReadonlySet<number> {
    const changed = new Set<number>()
    for (const id of ids) {
      const [known, broker] = [this.map.get(id), image.brokers.get(id)]
      const now = broker && toBrokerState(broker)
      if (known?.epoch !== now?.epoch || known?.eligible !== now?.eligible) changed.add(id)
    }
    if (changed.size > 0) this.map = new Map(Array.from(image.brokers, ([id, broker]) => [id, toBrokerState(broker)]))
    return changed
  }
}

function toBrokerState({ epoch, fenced, shuttingDown }: BrokerImage): BrokerState {
  return { epoch, eligible: !fenced && !shuttingDown }
}

/**
 * Whether the cluster relies on the records of this broker's replica: it is in the ISR or may be elected, or it led last and no other
 * replica is known to have all records.
 */
export function isReliedOn({ isr, elr, lastKnownElr }: PartitionImage, nodeId: number): boolean {
  return isr.includes(nodeId) || elr.includes(nodeId) || lastKnownElr.includes(nodeId)
}

/** Whether an unclean election after this leader epoch has chosen this broker's replica, whatever records it lacks. */
export function hasAcceptedLoss(image: PartitionImage, nodeId: number, since: number): boolean {
  return image.leader === nodeId && image.leaderEpoch > since && isElectedUncleanly(image)
}

/** The directory that the metadata assigns to this broker's replica; null if the broker may choose. */
export function assignedDirectory({ replicas, directories }: PartitionImage, nodeId: number): Uuid | null {
  return directories[replicas.indexOf(nodeId)] ?? null
}

/** Whether this broker's replica was restored from a backup. A new stamp clears the directory's mark, but the partition remembers it. */
export function isStaleCopy(image: PartitionImage, nodeId: number, { brokers }: ClusterImage): boolean {
  const isOutdated = brokers.get(nodeId)?.outdated.includes(assignedDirectory(image, nodeId) ?? '') === true
  return isOutdated || (image.staleLeaderEpoch > 0 && image.rebuilding.includes(nodeId))
}

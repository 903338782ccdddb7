import type { Uuid } from '@millrace/base'
import { type ClusterImage, isElectedUncleanly, neededInSync, type PartitionImage } from '@millrace/metadata'
import type { BrokerState, PartitionState } from '@millrace/replication'

/** The committed metadata of a partition in the form that its state machine takes. */
export function partitionState(image: PartitionImage, minInsyncReplicas: number): PartitionState {
  const { replicas, isr, elr, leader, leaderEpoch, partitionEpoch, lineEpoch, keptEpochs, doubtEpoch } = image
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
    lineEpoch,
    lostEpochs,
    keptEpochs,
    doubtEpoch,
    minInsyncReplicas: neededInSync(image, minInsyncReplicas),
  }
}

/** The brokers of the cluster in the form that the state machines of leaders take: one map for all of them, updated in place. */
export class BrokerStates {
  readonly map = new Map<number, BrokerState>()

  follow(image: ClusterImage): void {
    for (const id of this.map.keys()) if (!image.brokers.has(id)) this.map.delete(id)
    for (const [id, { epoch, fenced, shuttingDown }] of image.brokers) {
      const eligible = !fenced && !shuttingDown
      const known = this.map.get(id)
      if (known === undefined || known.epoch !== epoch || known.eligible !== eligible)
        this.map.set(id, { epoch, eligible })
    }
  }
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

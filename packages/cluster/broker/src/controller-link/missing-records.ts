import { LIMITS, type Uuid } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import type { MissingRecords as Missing } from '@millrace/replication'
import type { MissingRecords as Report } from '@millrace/rpc'
import type { PartitionLogger } from '../partition-logger.ts'

interface ReportingReplica {
  readonly topicId: Uuid
  readonly topic: string
  readonly partition: number
  readonly image: { readonly leader: number }
}

/**
 * Tracks acknowledged records that this broker has but the partition leader lacks. They are reported in every heartbeat
 * until a new leader is elected.
 */
export class MissingRecords {
  private readonly reports = new Map<string, Report>()
  private readonly image: ClusterImage
  private readonly partitionLogger: PartitionLogger
  private readonly heartbeatSoon: () => void

  constructor(image: ClusterImage, partitionLogger: PartitionLogger, heartbeatSoon: () => void) {
    this.image = image
    this.partitionLogger = partitionLogger
    this.heartbeatSoon = heartbeatSoon
  }

  /** Records a loss once per leader epoch, even if the follower detects it repeatedly. */
  add({ topicId, topic, partition, image }: ReportingReplica, missing: Missing): void {
    const key = `${topicId}/${partition}`
    if (this.reports.get(key)?.leaderEpoch === missing.leaderEpoch) return
    this.reports.set(key, { topicId, partition, nextEpoch: null, ...missing })
    const { leader } = image
    const { leaderEpoch: epoch, from, to } = missing
    this.partitionLogger.error(
      { topic, partition, epoch, leader, from, to },
      `leader ${leader} lacks acknowledged records ${from} to ${to - 1}, which this replica has: asking the controller for another leader`,
      'leader lacks acknowledged records',
    )
    this.heartbeatSoon()
  }

  /**
   * Returns the reports for the next heartbeat, and discards those whose partition has a new leader epoch. The number
   * returned is limited, so further reports wait until earlier ones have been discarded.
   */
  list(): readonly Report[] {
    for (const [key, { topicId, partition, leaderEpoch }] of this.reports)
      if (this.image.partition(topicId, partition)?.leaderEpoch !== leaderEpoch) this.reports.delete(key)
    return [...this.reports.values()].slice(0, LIMITS.replicasPerReport)
  }
}

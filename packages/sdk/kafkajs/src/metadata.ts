import { ErrorCode } from '@millrace/base'
import type { TopicMetadata } from '@millrace/client'
import type { PartitionMetadata } from './types.ts'

/** The partitions of a topic, as a copy that the application may change. */
export function toPartitionMetadata({ partitions }: Pick<TopicMetadata, 'partitions'>): PartitionMetadata[] {
  return partitions.map(({ partition, leader, replicas, isr, offlineReplicas }) => ({
    partitionErrorCode: leader < 0 ? ErrorCode.LEADER_NOT_AVAILABLE : ErrorCode.NONE,
    partitionId: partition,
    leader,
    replicas: [...replicas],
    isr: [...isr],
    offlineReplicas: [...offlineReplicas],
  }))
}

import type { StateHolder } from '@millrace/base'
import type { FollowedImage } from '@millrace/metadata'
import type { ReplicaSlots } from './replicas/replica-slots.ts'

const TOPIC_BYTES = 3000
const PARTITION_BYTES = 500
const REPLICA_BYTES = 16_000
/** The heap that each replica of a schedule topic needs for its scheduler, without the index. */
export const SCHEDULER_BYTES = 150_000

/** Estimates the heap that topics take on a broker. `replicas` counts only the replicas on that broker. */
export function topicBytes(counts: Readonly<Record<'topics' | 'partitions' | 'replicas', number>>): number {
  return counts.topics * TOPIC_BYTES + counts.partitions * PARTITION_BYTES + counts.replicas * REPLICA_BYTES
}

/** All topics count toward the budget, although only their automatic creation is refused. */
export function topicMemory(image: FollowedImage, slots: ReplicaSlots): StateHolder {
  return {
    usedBytes: () => topicBytes({ topics: image.topics.size, partitions: image.partitionCount, replicas: slots.size }),
    heldBytes: (name) => (image.topicByName(name) === null ? 0 : Infinity),
    count: () => image.topics.size,
  }
}

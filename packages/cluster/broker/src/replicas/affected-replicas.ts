import type { ClusterImage, PartitionImage } from '@millrace/metadata'
import type { MetadataDelta } from '../controller-link/metadata-delta.ts'
import type { ReplicaSlots } from './replica-slots.ts'

export interface AffectedReplicasDeps {
  readonly nodeId: number
  readonly image: ClusterImage
  readonly slots: ReplicaSlots
  /**
   * The brokers whose metadata changed in a way that affects replicas. This excludes most broker changes, such as a new
   * directory generation.
   */
  readonly brokers: ReadonlySet<number>
}

/**
 * Yields each local partition that a metadata change affects, once. This includes partitions that have just moved off
 * this broker. A partition is affected if its state, its settings or one of its brokers changed.
 */
export function* affectedReplicas(changes: MetadataDelta, deps: AffectedReplicasDeps): Iterable<PartitionImage> {
  const { nodeId, image, slots, brokers } = deps
  for (const partition of changes.partitions((topicId, number) => image.partition(topicId, number)))
    if (partition.replicas.includes(nodeId) || slots.get(partition.topicId, partition.partition) !== undefined)
      yield partition
  const isReconfigured = changes.reconfigures(nodeId)
  for (const { image: partition } of isReconfigured || brokers.size > 0
    ? slots.slots()
    : slotsOfTopics(changes, deps)) {
    const { topic, replicas } = partition
    const isAffected = isReconfigured || changes.topicConfigs.has(topic) || replicas.some((id) => brokers.has(id))
    if (isAffected && !changes.touches(partition)) yield partition
  }
}

function* slotsOfTopics(
  changes: MetadataDelta,
  { image, slots }: AffectedReplicasDeps,
): ReturnType<ReplicaSlots['slots']> {
  for (const name of changes.topicConfigs) yield* slots.slotsOf(image.topicByName(name)?.id ?? '')
}

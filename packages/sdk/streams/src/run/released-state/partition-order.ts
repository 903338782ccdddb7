// Releases before 0.5 gave each partition to one task while its producers agreed on a partitioner, so `keyBy` kept the
// order of a partition. New state gets a single task for that. State that is already divided keeps this order only if
// the producers use the hash of its placement.
import type { Client, ConsumedRecord } from '@millrace/client'
import { Lineage } from '../../graph/lineage.ts'
import {
  inputsOfGroup,
  type KeyGroup,
  type Placement,
  placementOf,
  type TopicPlacements,
} from '../../graph/placement.ts'
import type { Topology } from '../../graph/topology.ts'
import { type PartitionCounts, refusal, START_AGAIN } from '../partitions/counts.ts'
import { findTasks } from '../partitions/key-encoder.ts'
import { storedVersion } from '../versions/stored-topology.ts'

/** How many offsets at the end of each partition show where the producers put their keys now. */
const LATEST_OFFSETS = 100

interface OrderFacts {
  readonly group: KeyGroup
  readonly lineage: Lineage
  readonly sizes: PartitionCounts
  readonly members: readonly { readonly before: Placement | undefined }[]
}

/**
 * Refuses an upgrade from state per partition, or a version that adds the `keyBy`, if the records of a partition would
 * reach different tasks. An input that has grown, or that was already merged for a `keyBy`, has no such order to lose.
 */
export async function checkPartitionOrder(
  { client, topology: { name } }: { readonly client: Client; readonly topology: Topology },
  { group, lineage, sizes, members }: OrderFacts,
  placements: TopicPlacements,
): Promise<void> {
  const wasPerPartition = members.every(({ before }) => (before?.partitioner ?? 'custom') === 'custom')
  for (const source of inputsOfGroup(group)) {
    const { topic } = source
    const placement = placementOf(placements, topic) as Placement
    const { partitions, isDeclared } = placement
    if (isDeclared || partitions === 1 || partitions !== sizes.get(topic)) continue
    // The rows of a table have no order across keys, because compaction does not keep one.
    if (source.role === 'table' || !lineage.dependsOnPartitionOrder(topic)) continue
    const stored = wasPerPartition ? null : await storedVersion(client, name)
    if (stored !== null && new Lineage(stored.description).dependsOnPartitionOrder(topic)) continue
    const wayOut = wasPerPartition
      ? `To keep state per partition, set partitioner: 'custom' for ${topic}.`
      : 'If only the order of each key matters, put a repartition(name) before keyBy.'
    for await (const records of readLatest(client, topic, partitions))
      if ((await findTasks(source, placement, records)).some((task, at) => task !== records[at]?.partition))
        throw refusal(
          `The state of ${name} divides the keys of ${topic} in another way than its producers do, so keyBy would lose the order of a partition.`,
          [wayOut, `To keep both orders, ${START_AGAIN}.`].join(' '),
        )
  }
}

async function* readLatest(client: Client, topic: string, size: number): AsyncGenerator<readonly ConsumedRecord[]> {
  for (let partition = 0; partition < size; partition++) {
    const { earliest, latest } = await client.admin.offsets(topic, partition)
    const from = { offset: Math.max(earliest, latest - LATEST_OFFSETS) }
    yield* client.consumer({ assign: [{ topic, partition, from }], until: 'end', onOutOfRange: 'earliest' }).batches()
  }
}

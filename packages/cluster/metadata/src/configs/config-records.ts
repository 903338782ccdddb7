import type { Properties } from '@millrace/settings'
import type { ConfigResource, PartitionImage } from '../image/image.ts'
import type { MachineContext } from '../context.ts'
import { PartitionDecider } from '../partitions/partition-decider.ts'
import type { PartSteps } from '../split-decision.ts'
import type { MetadataRecord } from '../records/records.ts'
import { configRecord } from '../image/snapshot.ts'
import { droppedTier } from '../tiering/tiered-topics.ts'

const PARTITION_SETTINGS = ['min.insync.replicas', 'unclean.leader.election.enable']

/** A resource with all its new settings. */
export interface Altered {
  readonly resource: ConfigResource
  readonly next: Properties
}

/**
 * The records of changed settings, and of their effects on partitions. With a lower `min.insync.replicas` the high watermark may move past
 * the end of eligible leader replicas, so these leave the ELR first. Partitions without a leader get one after unclean elections are enabled.
 */
export function* configChangeRecords(context: MachineContext, altered: ReadonlyMap<string, Altered>): PartSteps {
  const { state, config, splitter } = context
  const records: MetadataRecord[] = []
  const touched: ConfigResource[] = []
  for (const { resource, next } of altered.values()) {
    const old = state.configs(resource)
    for (const name of old.keys()) if (!next.has(name)) records.push(configRecord(resource, name, null))
    for (const [name, value] of next) if (old.get(name) !== value) records.push(configRecord(resource, name, value))
    records.push(...droppedTier(state, resource, next))
    if (PARTITION_SETTINGS.some((name) => old.get(name) !== next.get(name))) touched.push(resource)
  }
  if (touched.length === 0) return records
  const decider = new PartitionDecider(state, config.properties, {
    settings: (kind, name) => altered.get(`${kind}/${name}`)?.next ?? null,
  })
  const before = yield* splitter.each(affectedPartitions(context, touched, 'withElr'), (partition) =>
    partition.leader !== -1 && partition.elr.length > 0 ? decider.change(partition, {}) : null,
  )
  const elect = (partition: PartitionImage): MetadataRecord | null =>
    partition.leader === -1 ? decider.change(partition, {}) : null
  return yield* splitter.each(affectedPartitions(context, touched, 'leaderless'), elect, [...records, ...before])
}

/** The partitions of these resources that may be in this state. */
function* affectedPartitions(
  { state }: MachineContext,
  resources: readonly ConfigResource[],
  kind: 'withElr' | 'leaderless',
): Iterable<PartitionImage> {
  if (resources.some((one) => one.kind === 'broker' && one.name === '')) yield* state.partitionsByCondition(kind)
  else for (const one of resources) if (one.kind === 'topic') yield* state.topicByName(one.name)?.partitions ?? []
}

import type { Properties } from '@millrace/settings'
import type { ConfigResource, PartitionImage } from '../image/image.ts'
import type { MachineContext } from '../context.ts'
import { PartitionDecider } from '../partitions/partition-decider.ts'
import type { PartSteps } from '../split-decision.ts'
import type { MetadataRecord } from '../records/records.ts'
import { resumeRetention } from '../tiering/recoverable-topics.ts'
import { configRecord } from '../image/snapshot.ts'
import { droppedTier } from '../tiering/tiered-topics.ts'

const PARTITION_SETTINGS = ['min.insync.replicas', 'unclean.leader.election.enable']

/** A resource with all its new settings. */
export interface Altered {
  readonly resource: ConfigResource
  readonly next: Properties
}

/**
 * Builds the records for changed settings, and for their effects on partitions.
 *
 * Lowering `min.insync.replicas` can let the high watermark advance beyond what the ELR members have, so those replicas
 * are first removed from the ELR. Enabling unclean elections triggers elections for leaderless partitions.
 */
export function* configChangeRecords(context: MachineContext, altered: ReadonlyMap<string, Altered>): PartSteps {
  const { state, config, splitter } = context
  const records: MetadataRecord[] = []
  const touched: ConfigResource[] = []
  for (const { resource, next } of altered.values()) {
    const old = state.configs(resource)
    if (resource.kind === 'topic' && old.get('retention.ms') !== next.get('retention.ms'))
      records.push(...resumeRetention(state, resource.name))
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

/**
 * Yields the partitions that a settings change may affect. For a cluster-wide change, these are the partitions that
 * match `kind`. Otherwise they are all partitions of the changed topics, regardless of `kind`.
 */
function* affectedPartitions(
  { state }: MachineContext,
  resources: readonly ConfigResource[],
  kind: 'withElr' | 'leaderless',
): Iterable<PartitionImage> {
  if (resources.some((resource) => resource.kind === 'broker' && resource.name === ''))
    yield* state.partitionsByCondition(kind)
  else
    for (const resource of resources)
      if (resource.kind === 'topic') yield* state.topicByName(resource.name)?.partitions ?? []
}

import type { BrokerImage, ClusterImage, ConfigResource, PartitionImage } from './image.ts'
import type { MetadataRecord } from './records.ts'
import { aclRecord, quotaRecord, scramRecord } from './security-state.ts'

/** The kinds of resources with settings, with Kafka's numbers. */
const KIND_NUMBERS = { topic: 2, broker: 4, group: 32 } as const
/** The kinds of resources with settings. */
export const CONFIG_KINDS = Object.keys(KIND_NUMBERS) as readonly ConfigResource['kind'][]

/** The records that build this image from an empty one. */
export function recordsOf(image: ClusterImage): readonly MetadataRecord[] {
  const records: MetadataRecord[] = []
  if (image.clusterId !== null) records.push({ name: 'cluster', value: { clusterId: image.clusterId } })
  for (const [name, level] of image.features) records.push({ name: 'featureLevel', value: { name, level } })
  for (const broker of image.brokers.values()) records.push(brokerRecord(broker))
  for (const topic of image.topics.values()) {
    records.push({ name: 'topic', value: { topicId: topic.id, name: topic.name } })
    for (const partition of topic.partitions) records.push(partitionRecord(partition))
  }
  for (const kind of CONFIG_KINDS)
    for (const [resource, settings] of image.configured(kind))
      for (const [name, value] of settings) records.push(configRecord({ kind, name: resource }, name, value))
  if (image.nextProducerId > 0)
    records.push({
      name: 'producerIds',
      value: { brokerId: -1, brokerEpoch: -1, nextProducerId: image.nextProducerId },
    })
  return [...records, ...securityRecords(image)]
}

function* securityRecords({ acls, scramUsers, quotas }: ClusterImage): Iterable<MetadataRecord> {
  for (const acl of acls) yield aclRecord(acl)
  for (const [user, credentials] of scramUsers)
    for (const [mechanism, credential] of credentials) yield scramRecord(user, mechanism, credential)
  for (const { entity, limits } of quotas.values())
    for (const [limit, value] of limits) yield quotaRecord(entity, limit, value)
}

/** The kind of resource with this number; null if its settings cannot be changed. */
export function configKind(number: number): ConfigResource['kind'] | null {
  return CONFIG_KINDS.find((kind) => KIND_NUMBERS[kind] === number) ?? null
}

/** The record of one setting; null removes it. */
export function configRecord(resource: ConfigResource, name: string, value: string | null): MetadataRecord {
  return {
    name: 'config',
    value: { resourceKind: KIND_NUMBERS[resource.kind], resourceName: resource.name, name, value },
  }
}

function brokerRecord(broker: BrokerImage): MetadataRecord {
  const { id, flushMode, ...rest } = broker
  return {
    name: 'registerBroker',
    value: { ...rest, brokerId: id, flushMode: flushMode === 'fsync' ? 0 : 1 },
  }
}

/** The record with the whole state of a partition. */
export function partitionRecord(partition: PartitionImage): MetadataRecord {
  const { leaderRecovery, topic: _, ...rest } = partition
  return { name: 'partition', value: { ...rest, leaderRecovery: leaderRecovery === 'recovered' ? 0 : 1 } }
}

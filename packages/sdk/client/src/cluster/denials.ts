// Works out which permission a denied request lacked. The error code gives only the resource type. The operation
// follows from the API, and is the same in Apache Kafka and Millrace. The resource name is taken from the part of the
// response that contains the error, or from the request.
import { ZERO_UUID } from '@millrace/base'
import {
  AlterDemotionApi,
  type Api,
  BackUpClusterApi,
  DebugNodeApi,
  DescribeBrokerHealthApi,
  DescribeDemotedLagApi,
  PruneStateApi,
  DescribeIntegrityApi,
  VerifyReplicasApi,
  MetadataApi,
  RestoreClusterApi,
  EraseRecordsApi,
} from '@millrace/protocol'
import { type Denial, DENIAL_CODES } from '../security/authorization-error.ts'

type Fields = Record<string, unknown>
type ResourceType = Denial['resourceType']

/** The operation that each API requires, by API key. Unlisted APIs require `describe`. */
const OPERATIONS: Readonly<Record<number, Denial['operation'] | Partial<Record<ResourceType, Denial['operation']>>>> = {
  0: 'write', // Produce
  1: 'read', // Fetch
  8: 'read', // OffsetCommit
  11: 'read', // JoinGroup
  12: 'read', // Heartbeat
  13: 'read', // LeaveGroup
  14: 'read', // SyncGroup
  19: { topic: 'create', cluster: 'alter' }, // CreateTopics; cluster ACL is for mirror topics
  20: 'delete', // DeleteTopics
  21: 'delete', // DeleteRecords
  22: { 'transactional-id': 'write', cluster: 'idempotent-write' }, // InitProducerId
  24: 'write', // AddPartitionsToTxn
  25: { 'transactional-id': 'write', group: 'read' }, // AddOffsetsToTxn
  26: 'write', // EndTxn
  27: 'alter', // WriteTxnMarkers
  28: { 'transactional-id': 'write', group: 'read', topic: 'read' }, // TxnOffsetCommit
  30: 'alter', // CreateAcls
  31: 'alter', // DeleteAcls
  32: 'describe-configs', // DescribeConfigs
  33: 'alter-configs', // AlterConfigs
  34: 'alter', // AlterReplicaLogDirs
  37: 'alter', // CreatePartitions
  42: 'delete', // DeleteGroups
  43: 'alter', // ElectLeaders
  44: 'alter-configs', // IncrementalAlterConfigs
  45: 'alter', // AlterPartitionReassignments
  47: { group: 'delete', topic: 'read' }, // OffsetDelete
  48: 'describe-configs', // DescribeClientQuotas
  49: 'alter-configs', // AlterClientQuotas
  51: 'alter', // AlterUserScramCredentials
  57: 'alter', // UpdateFeatures
  61: 'read', // DescribeProducers
  64: 'alter', // UnregisterBroker
  68: { group: 'read' }, // ConsumerGroupHeartbeat
  74: 'describe-configs', // ListConfigResources
  76: { group: 'read' }, // ShareGroupHeartbeat
  78: 'read', // ShareFetch
  79: 'read', // ShareAcknowledge
  80: 'alter', // AddRaftVoter
  81: 'alter', // RemoveRaftVoter
  91: 'read', // AlterShareGroupOffsets
  92: { group: 'delete', topic: 'read' }, // DeleteShareGroupOffsets
  [BackUpClusterApi.key]: 'alter',
  [DescribeBrokerHealthApi.key]: 'describe',
  [DescribeDemotedLagApi.key]: 'describe',
  [AlterDemotionApi.key]: 'alter',
  [VerifyReplicasApi.key]: 'read',
  [DescribeIntegrityApi.key]: 'describe',
  [EraseRecordsApi.key]: 'delete',
  [PruneStateApi.key]: 'alter',
  [DebugNodeApi.key]: 'alter-configs',
  [RestoreClusterApi.key]: 'alter',
}

/** The fields of requests and responses that can have the name of a resource. */
const NAME_FIELDS: Readonly<Record<Exclude<ResourceType, 'cluster'>, readonly string[]>> = {
  topic: ['name', 'topic', 'topicName', 'resourceName'],
  group: ['groupId', 'key', 'resourceName'],
  'transactional-id': ['transactionalId', 'v3AndBelowTransactionalId', 'key'],
}
const TYPES: ReadonlyMap<unknown, ResourceType> = new Map(
  Object.entries(DENIAL_CODES).map(([type, code]) => [code, type as ResourceType]),
)
/** The resource type of a topic in the APIs for configs. */
const TOPIC_CONFIGS = 2

/** A request with its response. */
export interface Exchange {
  readonly api: Pick<Api, 'key'>
  readonly request: unknown
  readonly response: unknown
  readonly principal: () => string | null
}

/** Adds the field `denial` to each part of a response that has an authorization error, for `responseError`. */
export function markDenials(exchange: Exchange): void {
  const path: Fields[] = []
  // Skip the partitions of a Metadata response. There can be a million, and only topics can be denied.
  const maxDepth = exchange.api.key === MetadataApi.key ? 2 : Number.POSITIVE_INFINITY
  let names: ReadonlyMap<unknown, string> | undefined
  const topicName = (id: unknown): string | undefined => (names ??= topicNames(exchange.request)).get(id)
  const visit = (part: Fields): void => {
    path.push(part)
    const type = TYPES.get(part.errorCode ?? part.partitionErrorCode) ?? TYPES.get(part.acknowledgeErrorCode)
    if (type !== undefined) {
      const name = resourceName(type, [...path.toReversed(), exchange.request as Fields], topicName)
      part.denial = {
        principal: exchange.principal(),
        resourceType: type,
        resourceNames: name === undefined ? [] : [name],
        operation: operation(exchange.api.key, type, part),
      } satisfies Denial
    }
    if (path.length < maxDepth) forEachChild(part, visit)
    path.pop()
  }
  visit(exchange.response as Fields)
}

/**
 * Returns a generic denial for an authorization error that `markDenials` did not annotate, or null for other error
 * codes.
 */
export function unknownDenial(code: number): Denial | null {
  const resourceType = TYPES.get(code)
  return resourceType === undefined ? null : { principal: null, resourceType, resourceNames: [], operation: 'describe' }
}

function operation(apiKey: number, type: ResourceType, part: Fields): Denial['operation'] {
  // Changing whether a topic is a mirror requires `alter` on the cluster.
  if (type === 'cluster' && part.resourceType === TOPIC_CONFIGS) return 'alter'
  const operations = OPERATIONS[apiKey]
  return (typeof operations === 'string' ? operations : operations?.[type]) ?? 'describe'
}

/** Returns the first resource name found in these message parts. */
function resourceName(
  type: ResourceType,
  parts: readonly Fields[],
  topicName: (id: unknown) => string | undefined,
): string | undefined {
  if (type === 'cluster') return 'kafka-cluster'
  for (const part of parts) {
    const name = findName(part, type) ?? (type === 'topic' ? topicName(part.topicId) : undefined)
    if (name !== undefined) return name
  }
  return undefined
}

function findName(part: Fields, type: keyof typeof NAME_FIELDS): string | undefined {
  return NAME_FIELDS[type]
    .map((field) => part[field])
    .find((name): name is string => typeof name === 'string' && name !== '')
}

/** Maps a request's topic IDs to names. The client fills in both, even if the version sends only one. */
function topicNames(request: unknown): ReadonlyMap<unknown, string> {
  const names = new Map<unknown, string>()
  const visit = (part: Fields): void => {
    const name = findName(part, 'topic')
    if (name !== undefined && (part.topicId ?? ZERO_UUID) !== ZERO_UUID) names.set(part.topicId, name)
    forEachChild(part, visit)
  }
  visit(request as Fields)
  return names
}

function forEachChild(part: Fields, visit: (child: Fields) => void): void {
  for (const field in part) {
    const value = part[field]
    if (Array.isArray(value) && typeof value[0] === 'object') for (const child of value) visit(child as Fields)
  }
}

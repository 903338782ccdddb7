// The requests that `matrix.ts` sends, at least one per API. Only the last one has effects that other clients can see.
import { ZERO_UUID } from '@millrace/base'
import * as protocol from '@millrace/protocol'
import type { Api } from '@millrace/protocol'
import { encodeBatch } from '@millrace/records'

export interface AccessRequest {
  readonly name: string
  readonly api: Api
  readonly version: number
  readonly request: unknown
}

export const TOPIC = 'orders'
export const OTHER_TOPIC = 'invoices'
export const DOOMED_TOPIC = 'doomed'
const MISSING_TOPIC = 'missing'
export const GROUP = 'readers'
export const TRANSACTIONAL_ID = 'payments'
const NOBODY = { memberId: 'nobody', groupInstanceId: null }
const PRODUCER = { producerId: 4711, producerEpoch: 3 }
const TOPICS = [TOPIC, MISSING_TOPIC]
const ANY_RULE = {
  resourceTypeFilter: 2,
  resourceNameFilter: 'no such resource',
  patternTypeFilter: 3,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
}

const cases: AccessRequest[] = []

function ask<Q>(api: Api<Q>, version: number, request: Q, variant = ''): void {
  cases.push({ name: `${api.name}${variant && ` ${variant}`}`, api, version, request })
}

/** Builds the same request entry for an existing topic and for a missing one. */
function each<T>(partitionsOf: () => T): { name: string; partitions: T[] }[] {
  return TOPICS.map((name) => ({ name, partitions: [partitionsOf()] }))
}

function records(isTransactional: boolean): Uint8Array {
  const batch = encodeBatch(
    [{ timestamp: 1_700_000_000_000, key: null, value: Buffer.from('x') }],
    isTransactional ? { ...PRODUCER, baseSequence: 0, transactional: true } : {},
  )
  return batch
}

for (const transactionalId of [null, TRANSACTIONAL_ID])
  ask(
    protocol.ProduceApi,
    9,
    {
      transactionalId,
      acks: -1,
      timeoutMs: 5000,
      topicData: TOPICS.map((name) => ({
        name,
        topicId: ZERO_UUID,
        partitionData: [{ index: 0, records: records(transactionalId !== null) }],
      })),
    },
    transactionalId === null ? '' : 'in a transaction',
  )
ask(protocol.FetchApi, 12, {
  clusterId: null,
  replicaId: -1,
  replicaState: { replicaId: -1, replicaEpoch: -1 },
  maxWaitMs: 0,
  minBytes: 0,
  maxBytes: 1000,
  isolationLevel: 0,
  sessionId: 0,
  sessionEpoch: -1,
  topics: TOPICS.map((topic) => ({
    topic,
    topicId: ZERO_UUID,
    partitions: [
      {
        partition: 0,
        currentLeaderEpoch: -1,
        fetchOffset: 0,
        lastFetchedEpoch: -1,
        logStartOffset: -1,
        partitionMaxBytes: 1000,
        replicaDirectoryId: ZERO_UUID,
        highWatermark: 0,
      },
    ],
  })),
  forgottenTopicsData: [],
  rackId: '',
})
ask(protocol.ListOffsetsApi, 9, {
  replicaId: -1,
  isolationLevel: 0,
  topics: each(() => ({ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1 })),
  timeoutMs: 1000,
})
const metadata = {
  allowAutoTopicCreation: false,
  includeClusterAuthorizedOperations: true,
  includeTopicAuthorizedOperations: true,
}
const named = TOPICS.map((name) => ({ name, topicId: ZERO_UUID }))
ask(protocol.MetadataApi, 9, { ...metadata, topics: named }, 'of two topics')
ask(protocol.MetadataApi, 9, { ...metadata, topics: null }, 'of all topics')
ask(protocol.MetadataApi, 4, { ...metadata, ...withoutOperations(), topics: named }, 'version 4')

function withoutOperations() {
  return { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false }
}

ask(protocol.OffsetCommitApi, 8, {
  groupId: GROUP,
  generationIdOrMemberEpoch: -1,
  memberId: '',
  groupInstanceId: null,
  retentionTimeMs: -1,
  topics: each(() => ({
    partitionIndex: 0,
    committedOffset: 0,
    committedLeaderEpoch: -1,
    committedMetadata: '',
  })).map((topic) => ({ ...topic, topicId: ZERO_UUID })),
})
const offsetsOf = TOPICS.map((name) => ({ name, topicId: ZERO_UUID, partitionIndexes: [0] }))
const group = { groupId: GROUP, memberId: null, memberEpoch: -1 }
const noGroup = { groupId: '', topics: [], requireStable: false }
ask(protocol.OffsetFetchApi, 8, { ...noGroup, groups: [{ ...group, topics: offsetsOf }] }, 'of two topics')
ask(protocol.OffsetFetchApi, 8, { ...noGroup, groups: [{ ...group, topics: null }] }, 'of all topics')
ask(
  protocol.OffsetFetchApi,
  7,
  {
    groupId: GROUP,
    topics: TOPICS.map((name) => ({ name, partitionIndexes: [0] })),
    groups: [],
    requireStable: false,
  },
  'version 7',
)
for (const [keyType, key] of [GROUP, TRANSACTIONAL_ID].entries()) {
  ask(protocol.FindCoordinatorApi, 4, { key: '', keyType, coordinatorKeys: [key] }, `of type ${keyType}`)
  ask(protocol.FindCoordinatorApi, 3, { key, keyType, coordinatorKeys: [] }, `of type ${keyType}, version 3`)
}
ask(protocol.JoinGroupApi, 9, {
  ...NOBODY,
  groupId: GROUP,
  sessionTimeoutMs: 10_000,
  rebalanceTimeoutMs: 10_000,
  protocolType: 'consumer',
  protocols: [{ name: 'range', metadata: new Uint8Array(0) }],
  reason: null,
})
ask(protocol.HeartbeatApi, 4, { ...NOBODY, groupId: GROUP, generationId: 1 })
ask(protocol.LeaveGroupApi, 5, { groupId: GROUP, memberId: '', members: [{ ...NOBODY, reason: null }] })
ask(protocol.SyncGroupApi, 5, {
  ...NOBODY,
  groupId: GROUP,
  generationId: 1,
  protocolType: 'consumer',
  protocolName: 'range',
  assignments: [],
})
ask(protocol.DescribeGroupsApi, 5, { groups: [GROUP], includeAuthorizedOperations: true })
ask(protocol.ListGroupsApi, 5, { statesFilter: [], typesFilter: [] })
const newTopic = { numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
ask(protocol.CreateTopicsApi, 7, { topics: [{ name: 'new', ...newTopic }], timeoutMs: 5000, validateOnly: true })
ask(protocol.DeleteRecordsApi, 2, { topics: each(() => ({ partitionIndex: 0, offset: 0 })), timeoutMs: 5000 })
const newProducer = { transactionTimeoutMs: 10_000, producerId: -1, producerEpoch: -1 }
ask(protocol.InitProducerIdApi, 4, { ...newProducer, transactionalId: null })
ask(protocol.InitProducerIdApi, 4, { ...newProducer, transactionalId: TRANSACTIONAL_ID }, 'for transactions')
ask(protocol.OffsetForLeaderEpochApi, 4, {
  replicaId: -1,
  topics: TOPICS.map((topic) => ({ topic, partitions: [{ partition: 0, currentLeaderEpoch: -1, leaderEpoch: 0 }] })),
})
ask(protocol.AddPartitionsToTxnApi, 3, {
  transactions: [],
  v3AndBelowTransactionalId: TRANSACTIONAL_ID,
  v3AndBelowProducerId: PRODUCER.producerId,
  v3AndBelowProducerEpoch: PRODUCER.producerEpoch,
  v3AndBelowTopics: TOPICS.map((name) => ({ name, partitions: [0] })),
})
const transaction = { transactionalId: TRANSACTIONAL_ID, ...PRODUCER }
ask(protocol.AddOffsetsToTxnApi, 3, { ...transaction, groupId: GROUP })
ask(protocol.EndTxnApi, 3, { ...transaction, committed: false })
ask(protocol.WriteTxnMarkersApi, 1, {
  markers: [
    {
      ...PRODUCER,
      transactionResult: false,
      topics: [{ name: MISSING_TOPIC, partitionIndexes: [0] }],
      coordinatorEpoch: 0,
      transactionVersion: 0,
    },
  ],
})
ask(protocol.TxnOffsetCommitApi, 3, {
  ...transaction,
  groupId: GROUP,
  generationId: -1,
  memberId: '',
  groupInstanceId: null,
  topics: each(() => ({ partitionIndex: 0, committedOffset: 0, committedLeaderEpoch: -1, committedMetadata: '' })),
})
ask(protocol.DescribeAclsApi, 3, ANY_RULE)
ask(protocol.CreateAclsApi, 3, {
  creations: [
    {
      resourceType: 2,
      resourceName: '',
      resourcePatternType: 3,
      principal: 'User:a',
      host: '*',
      operation: 3,
      permissionType: 3,
    },
  ],
})
ask(protocol.DeleteAclsApi, 3, { filters: [ANY_RULE] })
const resources = [
  { resourceType: 2, resourceName: TOPIC },
  { resourceType: 4, resourceName: '1' },
  { resourceType: 32, resourceName: GROUP },
]
ask(protocol.DescribeConfigsApi, 4, {
  resources: resources.map((resource) => ({ ...resource, configurationKeys: ['retention.ms'] })),
  includeSynonyms: false,
  includeDocumentation: false,
})
ask(protocol.AlterConfigsApi, 2, {
  resources: resources
    .slice(0, 1)
    .map((resource) => ({ ...resource, configs: [{ name: 'retention.ms', value: '1000' }] })),
  validateOnly: true,
})
ask(protocol.IncrementalAlterConfigsApi, 1, {
  resources: [
    [0, 'retention.ms', '1000'],
    [1, 'message.max.bytes', '1000000'],
    [2, 'consumer.session.timeout.ms', '50000'],
  ].map(([at, name, value]) => ({
    ...(resources[Number(at)] as (typeof resources)[number]),
    configs: [{ name: String(name), configOperation: 0, value: String(value) }],
  })),
  validateOnly: true,
})
ask(protocol.AlterReplicaLogDirsApi, 2, {
  dirs: [{ path: '/no/such/folder', topics: [{ name: TOPIC, partitions: [0] }] }],
})
ask(protocol.DescribeLogDirsApi, 4, { topics: [{ topic: TOPIC, partitions: [0] }] })
ask(protocol.CreatePartitionsApi, 3, {
  topics: TOPICS.map((name) => ({ name, count: 2, assignments: null })),
  timeoutMs: 5000,
  validateOnly: true,
})
ask(protocol.DeleteGroupsApi, 2, { groupsNames: ['no-such-group'] })
ask(protocol.ElectLeadersApi, 2, {
  electionType: 0,
  topicPartitions: [{ topic: TOPIC, partitions: [0] }],
  timeoutMs: 5000,
})
ask(protocol.AlterPartitionReassignmentsApi, 0, { timeoutMs: 5000, allowReplicationFactorChange: true, topics: [] })
ask(protocol.ListPartitionReassignmentsApi, 0, { timeoutMs: 5000, topics: null })
ask(protocol.OffsetDeleteApi, 0, { groupId: GROUP, topics: each(() => ({ partitionIndex: 1 })) })
ask(protocol.DescribeClientQuotasApi, 1, { components: [], strict: false })
ask(protocol.AlterClientQuotasApi, 1, {
  entries: [
    {
      entity: [{ entityType: 'user', entityName: 'a' }],
      ops: [{ key: 'producer_byte_rate', value: 1000, remove: false }],
    },
  ],
  validateOnly: true,
})
ask(protocol.DescribeUserScramCredentialsApi, 0, { users: [{ name: 'a' }] })
ask(protocol.AlterUserScramCredentialsApi, 0, { deletions: [{ name: 'a', mechanism: 1 }], upsertions: [] })
ask(protocol.DescribeQuorumApi, 1, {
  topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }],
})
ask(protocol.UpdateFeaturesApi, 1, {
  timeoutMs: 5000,
  featureUpdates: [{ feature: 'no.such.feature', maxVersionLevel: 1, allowDowngrade: false, upgradeType: 1 }],
  validateOnly: true,
})
ask(protocol.DescribeClusterApi, 1, {
  includeClusterAuthorizedOperations: true,
  endpointType: 1,
  includeFencedBrokers: false,
})
ask(protocol.DescribeProducersApi, 0, { topics: TOPICS.map((name) => ({ name, partitionIndexes: [0] })) })
ask(protocol.UnregisterBrokerApi, 0, { brokerId: 4711 })
ask(protocol.DescribeTransactionsApi, 0, { transactionalIds: [TRANSACTIONAL_ID] })
ask(protocol.ListTransactionsApi, 1, {
  stateFilters: [],
  producerIdFilters: [],
  durationFilter: -1,
  transactionalIdPattern: null,
})
for (const subscribedTopicNames of [null, TOPICS])
  ask(
    protocol.ConsumerGroupHeartbeatApi,
    1,
    {
      groupId: GROUP,
      memberId: 'nobody',
      memberEpoch: 5,
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: -1,
      subscribedTopicNames,
      subscribedTopicRegex: null,
      reason: null,
      serverAssignor: null,
      topicPartitions: null,
    },
    subscribedTopicNames === null ? '' : 'with topics',
  )
ask(protocol.ConsumerGroupDescribeApi, 1, { groupIds: [GROUP], includeAuthorizedOperations: true })
ask(protocol.ListConfigResourcesApi, 1, { resourceTypes: [2] })
const page = { responsePartitionLimit: 1000, cursor: null }
ask(protocol.DescribeTopicPartitionsApi, 0, { ...page, topics: TOPICS.map((name) => ({ name })) }, 'of two topics')
ask(protocol.DescribeTopicPartitionsApi, 0, { ...page, topics: [] }, 'of all topics')
// `GROUP` is a consumer group, so these requests fail even if they are authorized, and create no share group.
const shareMember = { groupId: GROUP, memberId: 'AAAAAAAAAAAAAAAAAAAAZA' }
for (const subscribedTopicNames of [null, TOPICS])
  ask(
    protocol.ShareGroupHeartbeatApi,
    1,
    { ...shareMember, memberEpoch: 5, rackId: null, subscribedTopicNames },
    subscribedTopicNames === null ? '' : 'with topics',
  )
ask(protocol.ShareGroupDescribeApi, 1, { groupIds: [GROUP], includeAuthorizedOperations: true })
const shareSession = { ...shareMember, shareSessionEpoch: 5, isRenewAck: false, topics: [] }
const noRecords = { maxWaitMs: 0, minBytes: 0, maxBytes: 0, maxRecords: 0, batchSize: 0, shareAcquireMode: 0 }
ask(protocol.ShareFetchApi, 2, { ...shareSession, ...noRecords, forgottenTopicsData: [], stopsAtLoss: false })
ask(protocol.ShareAcknowledgeApi, 2, shareSession)
const shareTopics = TOPICS.map((topicName) => ({ topicName, partitions: [0] }))
ask(protocol.DescribeShareGroupOffsetsApi, 1, { groups: [{ groupId: GROUP, topics: shareTopics }] })
ask(protocol.AlterShareGroupOffsetsApi, 0, {
  groupId: GROUP,
  topics: TOPICS.map((topicName) => ({ topicName, partitions: [{ partitionIndex: 0, startOffset: 0 }] })),
})
ask(protocol.DeleteShareGroupOffsetsApi, 0, { groupId: GROUP, topics: TOPICS.map((topicName) => ({ topicName })) })
const voter = { clusterId: 'another cluster', voterId: 9, voterDirectoryId: ZERO_UUID }
ask(protocol.AddRaftVoterApi, 0, { ...voter, timeoutMs: 1000, listeners: [], ackWhenCommitted: true })
ask(protocol.RemoveRaftVoterApi, 0, voter)

const doomed = [DOOMED_TOPIC, MISSING_TOPIC]
ask(protocol.DeleteTopicsApi, 6, {
  topics: doomed.map((name) => ({ name, topicId: ZERO_UUID })),
  topicNames: [],
  timeoutMs: 5000,
})

export const REQUESTS: readonly AccessRequest[] = cases
/** The topic deletion, the only request that affects other clients. `restore` recreates the topic. */
export const DELETION = cases.at(-1) as AccessRequest

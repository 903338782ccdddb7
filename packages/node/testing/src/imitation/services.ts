import { APIS, RestoreClusterApi } from '@millrace/protocol'

/** What a test cluster can imitate. */
export type ImitatedService = 'event-hubs' | 'msk-iam' | 'kafka-2.8'

/** How a service differs from Millrace. */
export interface ServiceProfile {
  /** The highest supported version of each API, by name. Unlisted APIs are unsupported. */
  readonly versions: Readonly<Record<string, number>>
  /** Whether the service reports features such as `transaction.version`. */
  readonly hasFeatures: boolean
  /** The maximum request size. The service closes the connection if a request exceeds it. */
  readonly maxRequestBytes: number
  /** Settings of the nodes, which a test can override. */
  readonly properties: Readonly<Record<string, string>>
}

/** Kafka's default for `socket.request.max.bytes`. */
const KAFKA_REQUEST_BYTES = 104_857_600

/**
 * The API versions of an Event Hubs tier without transactions. They come from public client logs, and some are guesses.
 */
const EVENT_HUBS = {
  Produce: 7,
  Fetch: 6,
  ListOffsets: 7,
  Metadata: 5,
  OffsetCommit: 8,
  OffsetFetch: 8,
  FindCoordinator: 1,
  JoinGroup: 7,
  Heartbeat: 4,
  LeaveGroup: 4,
  SyncGroup: 5,
  DescribeGroups: 1,
  ListGroups: 1,
  SaslHandshake: 1,
  ApiVersions: 1,
  CreateTopics: 2,
  DeleteTopics: 2,
  InitProducerId: 1,
  DescribeConfigs: 2,
  SaslAuthenticate: 1,
  CreatePartitions: 1,
  DeleteGroups: 0,
}

const KAFKA_2_8 = {
  Produce: 9,
  Fetch: 12,
  ListOffsets: 6,
  Metadata: 11,
  OffsetCommit: 8,
  OffsetFetch: 7,
  FindCoordinator: 3,
  JoinGroup: 7,
  Heartbeat: 4,
  LeaveGroup: 4,
  SyncGroup: 5,
  DescribeGroups: 5,
  ListGroups: 4,
  SaslHandshake: 1,
  ApiVersions: 3,
  CreateTopics: 7,
  DeleteTopics: 6,
  DeleteRecords: 2,
  InitProducerId: 4,
  OffsetForLeaderEpoch: 4,
  AddPartitionsToTxn: 3,
  AddOffsetsToTxn: 3,
  EndTxn: 3,
  WriteTxnMarkers: 1,
  TxnOffsetCommit: 3,
  DescribeAcls: 2,
  CreateAcls: 2,
  DeleteAcls: 2,
  DescribeConfigs: 4,
  AlterConfigs: 2,
  AlterReplicaLogDirs: 2,
  DescribeLogDirs: 2,
  SaslAuthenticate: 2,
  CreatePartitions: 3,
  DeleteGroups: 2,
  ElectLeaders: 2,
  IncrementalAlterConfigs: 1,
  AlterPartitionReassignments: 0,
  ListPartitionReassignments: 0,
  OffsetDelete: 0,
  DescribeClientQuotas: 1,
  AlterClientQuotas: 1,
  DescribeUserScramCredentials: 0,
  AlterUserScramCredentials: 0,
  UpdateFeatures: 0,
  DescribeCluster: 0,
  DescribeProducers: 0,
}

/** The newest version of every Kafka API. Millrace's own APIs, which have higher keys, are excluded. */
const CURRENT_KAFKA = Object.fromEntries(
  APIS.filter(({ key }) => key < RestoreClusterApi.key).map(({ name, versions }) => [name, versions[1]]),
)

export const SERVICES: Readonly<Record<ImitatedService, ServiceProfile>> = {
  'event-hubs': {
    versions: EVENT_HUBS,
    hasFeatures: false,
    maxRequestBytes: 1_046_528,
    properties: { 'connections.max.idle.ms': '240000' },
  },
  'msk-iam': {
    versions: CURRENT_KAFKA,
    hasFeatures: true,
    maxRequestBytes: KAFKA_REQUEST_BYTES,
    // SASL sessions are far shorter than on real MSK, so that they expire during a test.
    properties: { 'connections.max.reauth.ms': '3000', 'connection.failed.authentication.delay.ms': '0' },
  },
  'kafka-2.8': { versions: KAFKA_2_8, hasFeatures: false, maxRequestBytes: KAFKA_REQUEST_BYTES, properties: {} },
}

export type {
  Acl,
  AclEntry,
  AclFilter,
  AclResource,
  Admin,
  AdminConfig,
  AdminEvents,
  ConfigEntries,
  ConfigSynonyms,
  ConsumerGroupState,
  DeleteAclFilterResponses,
  DeleteAclResponse,
  DeleteGroupsResult,
  DescribeAclResource,
  DescribeAclResponse,
  DescribeConfigResponse,
  FetchOffsetsPartition,
  GroupDescription,
  GroupDescriptions,
  GroupOverview,
  IResourceConfig,
  IResourceConfigEntry,
  ITopicConfig,
  ITopicMetadata,
  ITopicPartitionConfig,
  ListPartitionReassignmentsResponse,
  MatchingAcl,
  MemberDescription,
  OngoingPartitionReassignment,
  OngoingTopicReassignment,
  PartitionReassignment,
  ReplicaAssignment,
  ResourceConfigQuery,
  SeekEntry,
} from './admin/types.ts'
export type { BrokersFunction, KafkaConfig } from './config.ts'
export * from './constants.ts'
export { AssignerProtocol } from './consumer/assigner-protocol.ts'
export { PartitionAssigners } from './consumer/assigners.ts'
export type { Assignment, ISerializer, MemberAssignment, MemberMetadata } from './consumer/assigner-protocol.ts'
export type {
  Assigner,
  GroupMember,
  GroupMemberAssignment,
  GroupState,
  PartitionAssigner,
} from './consumer/assigners.ts'
export type {
  ApiVersions,
  Broker,
  BrokerMetadata,
  Cluster,
  ConsumerGroup,
  CoordinatorMetadata,
} from './consumer/cluster.ts'
export type {
  ConsumerCommitOffsetsEvent,
  ConsumerCrashEvent,
  ConsumerEndBatchProcessEvent,
  ConsumerEvents,
  ConsumerFetchEvent,
  ConsumerFetchStartEvent,
  ConsumerGroupJoinEvent,
  ConsumerHeartbeatEvent,
  ConsumerRebalancingEvent,
  ConsumerReceivedUnsubcribedTopicsEvent,
  ConsumerStartBatchProcessEvent,
  IBatchProcessEvent,
  IMemberAssignment,
} from './consumer/events.ts'
export type * from './consumer/types.ts'
export * from './errors.ts'
export type {
  ConnectEvent,
  DisconnectEvent,
  InstrumentationEvent,
  RemoveInstrumentationEventListener,
  RequestEvent,
  RequestQueueSizeEvent,
  RequestTimeoutEvent,
} from './events.ts'
export { Kafka } from './kafka.ts'
export type { logCreator, LogEntry, Logger, LoggerEntryContent } from './logger.ts'
export { CompressionCodecs } from './producer/compression.ts'
export { Partitioners } from './producer/partitioners.ts'
export type * from './producer/types.ts'
export type { RetryOptions } from './retry.ts'
export type {
  AuthenticationProviderArgs,
  Authenticator,
  Mechanism,
  OauthbearerProviderResponse,
  SaslAuthenticateArgs,
  SaslAuthenticationRequest,
  SaslAuthenticationResponse,
  SASLMechanism,
  SASLMechanismOptions,
  SASLMechanismOptionsMap,
  SASLOptions,
} from './sasl.ts'
export type { ISocketFactory, ISocketFactoryArgs } from './sockets.ts'
export type {
  IHeaders,
  Message,
  Offsets,
  PartitionMetadata,
  PartitionOffset,
  TopicOffsets,
  TopicPartitions,
  ValueOf,
  Without,
  XOR,
} from './types.ts'

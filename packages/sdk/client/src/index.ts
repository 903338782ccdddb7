export { Admin } from './admin/admin.ts'
export type { BackupOptions, BackupReport, BackupStatus } from './admin/backup.ts'
export type { FirstRecord } from './admin/first-records.ts'
export { AclAdmin } from './admin/acls.ts'
export type { Acl, AclFilter, NewAcl } from './admin/acls.ts'
export type { BrokerDescription, ClusterDescription, DescribeClusterOptions } from './admin/brokers.ts'
export type { CallOptions } from './admin/calls.ts'
export { ConfigAdmin } from './admin/configs.ts'
export type {
  ConfigChange,
  ConfigChanges,
  ConfigEntry,
  ConfigReplacement,
  ConfigResource,
  ConfigResourceType,
  ConfigSource,
  ConfigSynonym,
  DescribeConfigsOptions,
} from './admin/configs.ts'
export type {
  DescribeErasuresOptions,
  EraseOptions,
  ErasurePreview,
  ErasureSelection,
  ErasureStatus,
} from './admin/erasure.ts'
export { FeatureAdmin } from './admin/features.ts'
export type { Feature, FeatureOptions, Finalization } from './admin/features.ts'
export type { GroupLag, OffsetReset, PartitionLag } from './admin/group-lag.ts'
export type { PruneKind, PruneOptions, PruneResult } from './admin/prune.ts'
export { IntegrityAdmin } from './admin/integrity.ts'
export type { BrokerIntegrity, DamagedSegment, VerifyTopicOptions } from './admin/integrity.ts'
export type {
  PartitionVerification,
  ReplicaVerification,
  VerificationProgress,
  VerifiedRange,
} from './admin/topic-verification.ts'
export { HealthAdmin } from './admin/health.ts'
export type { BrokerDemotion, BrokerHealth, ClusterHealth, NodeReachability, SlownessCause } from './admin/health.ts'
export { GroupAdmin } from './admin/groups.ts'
export type {
  CommittedOffsetsOptions,
  DescribeGroupsOptions,
  GroupListing,
  GroupListOptions,
  GroupOffsetsOptions,
  MemberRef,
} from './admin/group-descriptions.ts'
export type { ShareGroupAdmin } from './admin/share-groups.ts'
export type { ShareOffset } from './admin/group-lag.ts'
export { LogDirAdmin } from './admin/log-dirs.ts'
export type { LogDir, LogDirMove, LogDirOptions, LogDirReplica, RemoteLog } from './admin/log-dirs.ts'
export type { Election, PartitionMove, Reassignment } from './admin/partitions.ts'
export { NodeAdmin } from './admin/nodes.ts'
export type { LogLevelChange, NodeDebugReport, NodeLogging, RequestLogging } from './admin/nodes.ts'
export { QuorumAdmin } from './admin/quorum.ts'
export type { QuorumDescription, QuorumListener, QuorumReplica, Voter } from './admin/quorum.ts'
export { QuotaAdmin } from './admin/quotas.ts'
export type { ClientQuotas, QuotaChange, QuotaEntity, QuotaFilter } from './admin/quotas.ts'
export type { OffsetSpec, OpenTransaction, PartitionProducer, RecordDeletion } from './admin/records.ts'
export type {
  BackupVerification,
  BucketOptions,
  RestorePoint,
  RestorePointOptions,
  RestoreTopicOptions,
  TopicRestoreReport,
  DeletionOptions,
  DeletionReport,
  UndeleteOptions,
  UndeleteReport,
  LoweredOffset,
  RestoredPartition,
  RestoredTopic,
  RestoreOptions,
  RestoreReport,
} from './admin/restore.ts'
export { ScramAdmin } from './admin/scram.ts'
export type {
  NewScramCredential,
  ScramCredential,
  ScramMechanism,
  ScramUser,
  StoredScramCredential,
} from './admin/scram.ts'
export type { TopicListing } from './admin/authorized.ts'
export type { DeleteTopicOptions } from './admin/topic-deletion.ts'
export type { ChangeOptions, NewPartitionsOptions, NewTopic, TopicListOptions, TopicRef } from './admin/topics.ts'
export { TransactionAdmin } from './admin/transactions.ts'
export type {
  PartitionTransaction,
  TransactionDescription,
  TransactionListing,
  TransactionListOptions,
} from './admin/transactions.ts'
export { BatchReader } from './batches/batch-reader.ts'
export type { BatchPosition, StoredBatches } from './batches/batch-reader.ts'
export { Client, createClient } from './client.ts'
export type { ClientOptions, MetadataOptions } from './client.ts'
export type { DiscoverBrokers } from './cluster/bootstrap.ts'
export type { CreateSocket } from './process-world.ts'
export type { ConnectionOptions } from './connection-options.ts'
export type { PartitionMetadata, TopicMetadata } from './cluster/metadata-cache.ts'
export { Consumer } from './consumer/consumer.ts'
export type { ConsumerPosition } from './consumer/consumer.ts'
export type { Assignment, ConsumerOptions } from './consumer/options.ts'
export type { StartPosition } from './cluster/list-offsets.ts'
export type { DeadLetters } from './dead-letters/dead-letters.ts'
export type {
  DeadLetter,
  DeadLetterCause,
  DeadLetterCounts,
  DeadLetterFailure,
  DeadLetterFilter,
  DeadLetterList,
  DeadLetterOptions,
  DeadLetterPosition,
  DeadLetterProgress,
  DeadLetterState,
  SendBackOptions,
  SendBackResult,
} from './dead-letters/types.ts'
export {
  AbortError,
  BatchError,
  ClientError,
  ClosedError,
  ConnectionError,
  KafkaError,
  ProtocolError,
  SendAllError,
  TimeoutError,
} from './errors.ts'
export {
  AuthorizationError,
  findAuthorizationError,
  isAccessError,
  isAuthorizationError,
} from './security/authorization-error.ts'
export type { Denial, MissingPermission } from './security/authorization-error.ts'
export { CertificateError } from './security/certificate-error.ts'
export type { CertificateProblem } from './security/certificate-error.ts'
export { aclsFor } from './security/application-acls.ts'
export type { Application, ApplicationKind } from './security/application-acls.ts'
export { clientConfig, connectionOptions } from './security/client-config.ts'
export type { ClientConfig } from './security/client-config.ts'
export { clientCredentials } from './security/client-credentials.ts'
export type { ClientCredentials } from './security/client-credentials.ts'
export type { TokenOptions } from './security/mechanism.ts'
export { type AwsCredentials, awsMskIam, type AwsMskIamOptions } from './security/aws-msk-iam.ts'
export { googleManagedKafka, type GoogleManagedKafkaOptions } from './security/google-managed-kafka.ts'
export { type CustomSasl, customSasl } from './security/custom-sasl.ts'
export type { SaslOptions } from './security/sasl.ts'
export type { SaslExchange, SaslMechanism } from './security/mechanism.ts'
export type { PasswordOptions } from './security/mechanism.ts'
export type { TlsOptions } from './security/tls.ts'
export { MillraceError, type MillraceErrorCode, type Standby } from '@millrace/base'
export type { OutboxDatabase, OutboxOptions, OutboxRecord } from './outbox/options.ts'
export type { Outbox } from './outbox/outbox.ts'
export type { SendError } from './errors.ts'
export { DecodingError, json, text } from './records/formats.ts'
export type { DecodingOptions } from './records/decoder.ts'
export type {
  ConversionOptions,
  Format,
  FormatContext,
  PlainFormat,
  ReaderSchema,
  RecordFormats,
  SchemaConverter,
} from './records/formats.ts'
export { GroupConsumer } from './group/group-consumer.ts'
export type { HandlerContext, RecordHandler, RetryOptions, RunOptions } from './group/handling/options.ts'
export type { RetryDelay, RunBatchesOptions, SkippedOffsets } from './group/handling/options.ts'
export type { PartitionBatch } from './group/handling/partition-batch.ts'
export type { BatchHandler } from './group/handling/run-batches.ts'
export { roundRobinAssignor } from './group/membership/custom-assignors.ts'
export type { Assignor, AssignorInput, AssignorResult } from './group/membership/custom-assignors.ts'
export type { MembershipEvent } from './group/membership/membership.ts'
export type { FetchEvent, PerTopic } from './consumer/fetch-requests.ts'
export { DependencyError, type FailureScope, NonRetriableError, scopeOf } from './failure-scope.ts'
export type { ClientCounts, ClientMetrics, ConsumerLag, MemberLag, RequestMetrics } from './telemetry/metrics.ts'
export type { GroupConsumerOptions } from './group/options.ts'
export type {
  CommitEvent,
  ConnectionEvent,
  DiagnosticsChannels,
  FormatEvent,
  GroupRebalanceEvent,
  HandleEvent,
  ProduceEvent,
  RebalanceEvent,
  RebalanceReason,
  RequestEvent,
} from './telemetry/telemetry.ts'
export type { Acknowledgement, QueueOptions, QueueRunOptions } from './queue/options.ts'
export type { Queue } from './queue/queue.ts'
export { WorkGroup } from './group/work-group.ts'
export type { WorkGroupMember, WorkGroupOptions, WorkPart } from './group/work-group-options.ts'
export type { Health } from './health/monitor.ts'
export type { ClientLogger } from './telemetry/logger.ts'
export type { OpenTelemetryApi } from './telemetry/open-telemetry.ts'
export type { TraceOptions } from './telemetry/tracing.ts'
export type { CommittedOffset, MarkedOffset, NewOffset, OffsetCopy } from './cluster/committed-offsets.ts'
export type { Coordinator } from './cluster/coordinators.ts'
export type { GroupDescription, GroupMember } from './admin/group-descriptions.ts'
export type { TopicPartition } from './records/topic-partition.ts'
export { murmur2, partitionOfKey } from './producer/key-hashes.ts'
export { Producer } from './producer/producer.ts'
export type { CloseOptions } from './closing.ts'
export type { ProducerStats } from './producer/producer.ts'
export type { FailedAttempt, ProducerOptions, SendOptions } from './producer/options.ts'
export type { ProducerStreamOptions, StreamedRecord } from './producer/stream.ts'
export type { PartitionLog } from './producer/partition-queue.ts'
export type { Partitioner } from './producer/partitioner.ts'
export type { TransactionHandler } from './group/handling/run-in-transactions.ts'
export type { GroupProgress, OffsetSource, Transaction } from './producer/transactions/transaction.ts'
export type { TransactionOptions } from './producer/transactions/transactions.ts'
export type { TransactionOffsets } from './producer/transactions/transactional-id.ts'
export { EncodingError } from './records/encoder.ts'
export type { DeliveryReport } from './producer/outcomes.ts'
export { deadLetterTopic, retryTopic } from '@millrace/protocol'
export type {
  Cancellation,
  ConsumedRecord,
  Data,
  Duration,
  ProducerHeaders,
  ProducerRecord,
  RecordHeader,
  SentRecord,
} from './records/record.ts'

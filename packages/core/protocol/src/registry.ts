import type { Api } from './api.ts'
import { ProduceApi } from './messages/00-produce.ts'
import { FetchApi } from './messages/01-fetch.ts'
import { ListOffsetsApi } from './messages/02-list-offsets.ts'
import { MetadataApi } from './messages/03-metadata.ts'
import { OffsetCommitApi } from './messages/08-offset-commit.ts'
import { OffsetFetchApi } from './messages/09-offset-fetch.ts'
import { FindCoordinatorApi } from './messages/10-find-coordinator.ts'
import { JoinGroupApi } from './messages/11-join-group.ts'
import { HeartbeatApi } from './messages/12-heartbeat.ts'
import { LeaveGroupApi } from './messages/13-leave-group.ts'
import { SyncGroupApi } from './messages/14-sync-group.ts'
import { DescribeGroupsApi } from './messages/15-describe-groups.ts'
import { ListGroupsApi } from './messages/16-list-groups.ts'
import { SaslHandshakeApi } from './messages/17-sasl-handshake.ts'
import { ApiVersionsApi } from './messages/18-api-versions.ts'
import { CreateTopicsApi } from './messages/19-create-topics.ts'
import { DeleteTopicsApi } from './messages/20-delete-topics.ts'
import { DeleteRecordsApi } from './messages/21-delete-records.ts'
import { InitProducerIdApi } from './messages/22-init-producer-id.ts'
import { OffsetForLeaderEpochApi } from './messages/23-offset-for-leader-epoch.ts'
import { AddPartitionsToTxnApi } from './messages/24-add-partitions-to-txn.ts'
import { AddOffsetsToTxnApi } from './messages/25-add-offsets-to-txn.ts'
import { EndTxnApi } from './messages/26-end-txn.ts'
import { WriteTxnMarkersApi } from './messages/27-write-txn-markers.ts'
import { TxnOffsetCommitApi } from './messages/28-txn-offset-commit.ts'
import { DescribeAclsApi } from './messages/29-describe-acls.ts'
import { CreateAclsApi } from './messages/30-create-acls.ts'
import { DeleteAclsApi } from './messages/31-delete-acls.ts'
import { DescribeConfigsApi } from './messages/32-describe-configs.ts'
import { AlterConfigsApi } from './messages/33-alter-configs.ts'
import { AlterReplicaLogDirsApi } from './messages/34-alter-replica-log-dirs.ts'
import { DescribeLogDirsApi } from './messages/35-describe-log-dirs.ts'
import { SaslAuthenticateApi } from './messages/36-sasl-authenticate.ts'
import { CreatePartitionsApi } from './messages/37-create-partitions.ts'
import { DeleteGroupsApi } from './messages/42-delete-groups.ts'
import { ElectLeadersApi } from './messages/43-elect-leaders.ts'
import { IncrementalAlterConfigsApi } from './messages/44-incremental-alter-configs.ts'
import { AlterPartitionReassignmentsApi } from './messages/45-alter-partition-reassignments.ts'
import { ListPartitionReassignmentsApi } from './messages/46-list-partition-reassignments.ts'
import { OffsetDeleteApi } from './messages/47-offset-delete.ts'
import { DescribeClientQuotasApi } from './messages/48-describe-client-quotas.ts'
import { AlterClientQuotasApi } from './messages/49-alter-client-quotas.ts'
import { DescribeUserScramCredentialsApi } from './messages/50-describe-user-scram-credentials.ts'
import { AlterUserScramCredentialsApi } from './messages/51-alter-user-scram-credentials.ts'
import { DescribeQuorumApi } from './messages/55-describe-quorum.ts'
import { UpdateFeaturesApi } from './messages/57-update-features.ts'
import { DescribeClusterApi } from './messages/60-describe-cluster.ts'
import { DescribeProducersApi } from './messages/61-describe-producers.ts'
import { UnregisterBrokerApi } from './messages/64-unregister-broker.ts'
import { DescribeTransactionsApi } from './messages/65-describe-transactions.ts'
import { ListTransactionsApi } from './messages/66-list-transactions.ts'
import { ConsumerGroupHeartbeatApi } from './messages/68-consumer-group-heartbeat.ts'
import { ConsumerGroupDescribeApi } from './messages/69-consumer-group-describe.ts'
import { ListConfigResourcesApi } from './messages/74-list-config-resources.ts'
import { DescribeTopicPartitionsApi } from './messages/75-describe-topic-partitions.ts'
import { ShareGroupHeartbeatApi } from './messages/76-share-group-heartbeat.ts'
import { ShareGroupDescribeApi } from './messages/77-share-group-describe.ts'
import { ShareFetchApi } from './messages/78-share-fetch.ts'
import { ShareAcknowledgeApi } from './messages/79-share-acknowledge.ts'
import { AddRaftVoterApi } from './messages/80-add-raft-voter.ts'
import { RemoveRaftVoterApi } from './messages/81-remove-raft-voter.ts'
import { DescribeShareGroupOffsetsApi } from './messages/90-describe-share-group-offsets.ts'
import { AlterShareGroupOffsetsApi } from './messages/91-alter-share-group-offsets.ts'
import { DeleteShareGroupOffsetsApi } from './messages/92-delete-share-group-offsets.ts'
import { BackUpClusterApi } from './messages/backup.ts'
import { DescribeIntegrityApi, VerifyReplicasApi } from './messages/integrity.ts'
import { PruneStateApi } from './messages/prune-state.ts'
import { DebugNodeApi } from './messages/debug.ts'
import { RestoreClusterApi, RestoreMetadataApi } from './messages/restore.ts'
import { AlterDemotionApi, DescribeBrokerHealthApi, DescribeDemotedLagApi } from './messages/broker-health.ts'
import { DescribeErasuresApi, EraseRecordsApi, UpdateErasuresApi } from './messages/erasure.ts'

/** All declared APIs, ordered by key. A broker advertises only the APIs that it has a handler for. */
export const APIS: readonly Api[] = Object.freeze([
  ProduceApi,
  FetchApi,
  ListOffsetsApi,
  MetadataApi,
  OffsetCommitApi,
  OffsetFetchApi,
  FindCoordinatorApi,
  JoinGroupApi,
  HeartbeatApi,
  LeaveGroupApi,
  SyncGroupApi,
  DescribeGroupsApi,
  ListGroupsApi,
  SaslHandshakeApi,
  ApiVersionsApi,
  CreateTopicsApi,
  DeleteTopicsApi,
  DeleteRecordsApi,
  InitProducerIdApi,
  OffsetForLeaderEpochApi,
  AddPartitionsToTxnApi,
  AddOffsetsToTxnApi,
  EndTxnApi,
  WriteTxnMarkersApi,
  TxnOffsetCommitApi,
  DescribeAclsApi,
  CreateAclsApi,
  DeleteAclsApi,
  DescribeConfigsApi,
  AlterConfigsApi,
  AlterReplicaLogDirsApi,
  DescribeLogDirsApi,
  SaslAuthenticateApi,
  CreatePartitionsApi,
  DeleteGroupsApi,
  ElectLeadersApi,
  IncrementalAlterConfigsApi,
  AlterPartitionReassignmentsApi,
  ListPartitionReassignmentsApi,
  OffsetDeleteApi,
  DescribeClientQuotasApi,
  AlterClientQuotasApi,
  DescribeUserScramCredentialsApi,
  AlterUserScramCredentialsApi,
  DescribeQuorumApi,
  UpdateFeaturesApi,
  DescribeClusterApi,
  DescribeProducersApi,
  UnregisterBrokerApi,
  DescribeTransactionsApi,
  ListTransactionsApi,
  ConsumerGroupHeartbeatApi,
  ConsumerGroupDescribeApi,
  ListConfigResourcesApi,
  DescribeTopicPartitionsApi,
  ShareGroupHeartbeatApi,
  ShareGroupDescribeApi,
  ShareFetchApi,
  ShareAcknowledgeApi,
  AddRaftVoterApi,
  RemoveRaftVoterApi,
  DescribeShareGroupOffsetsApi,
  AlterShareGroupOffsetsApi,
  DeleteShareGroupOffsetsApi,
])

const BY_KEY: ReadonlyMap<number, Api> = new Map(
  [
    ...APIS,
    BackUpClusterApi,
    DebugNodeApi,
    RestoreClusterApi,
    RestoreMetadataApi,
    AlterDemotionApi,
    DescribeBrokerHealthApi,
    DescribeDemotedLagApi,
    PruneStateApi,
    DescribeIntegrityApi,
    VerifyReplicasApi,
    EraseRecordsApi,
    DescribeErasuresApi,
    UpdateErasuresApi,
  ].map((api) => [api.key, api]),
)

/** Returns the API with this key, or undefined if there is none. A broker closes the connection on an unknown key. */
export function apiByKey(key: number): Api | undefined {
  return BY_KEY.get(key)
}

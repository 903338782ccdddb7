export { type Api, api } from './api.ts'
export {
  decodeRequest,
  decodeResponse,
  decodeResponseInSteps,
  encodeRequest,
  encodeResponse,
  encodeUnsupportedApiVersions,
  finishFrame,
  MAX_REQUEST_ELEMENTS,
  responseCorrelationId,
} from './frame.ts'
export type { DecodedRequest } from './frame.ts'
export { decodeRequestHeader, requestHeaderVersion, responseHeaderVersion } from './header.ts'
export type { RequestHeader } from './header.ts'
export { ProduceApi, ProduceRequest, ProduceResponse } from './messages/00-produce.ts'
export { FetchApi, FetchRequest, FetchResponse } from './messages/01-fetch.ts'
export { ListOffsetsApi, ListOffsetsRequest, ListOffsetsResponse } from './messages/02-list-offsets.ts'
export { MetadataApi, MetadataRequest, MetadataResponse } from './messages/03-metadata.ts'
export { OffsetCommitApi, OffsetCommitRequest, OffsetCommitResponse } from './messages/08-offset-commit.ts'
export { OffsetFetchApi, OffsetFetchRequest, OffsetFetchResponse } from './messages/09-offset-fetch.ts'
export { FindCoordinatorApi, FindCoordinatorRequest, FindCoordinatorResponse } from './messages/10-find-coordinator.ts'
export { JoinGroupApi, JoinGroupRequest, JoinGroupResponse } from './messages/11-join-group.ts'
export { HeartbeatApi, HeartbeatRequest, HeartbeatResponse } from './messages/12-heartbeat.ts'
export { LeaveGroupApi, LeaveGroupRequest, LeaveGroupResponse } from './messages/13-leave-group.ts'
export { SyncGroupApi, SyncGroupRequest, SyncGroupResponse } from './messages/14-sync-group.ts'
export { DescribeGroupsApi, DescribeGroupsRequest, DescribeGroupsResponse } from './messages/15-describe-groups.ts'
export { ListGroupsApi, ListGroupsRequest, ListGroupsResponse } from './messages/16-list-groups.ts'
export { SaslHandshakeApi, SaslHandshakeRequest, SaslHandshakeResponse } from './messages/17-sasl-handshake.ts'
export { ApiVersionsApi, ApiVersionsRequest, ApiVersionsResponse } from './messages/18-api-versions.ts'
export { CreateTopicsApi, CreateTopicsRequest, CreateTopicsResponse } from './messages/19-create-topics.ts'
export { DeleteTopicsApi, DeleteTopicsRequest, DeleteTopicsResponse } from './messages/20-delete-topics.ts'
export { DeleteRecordsApi, DeleteRecordsRequest, DeleteRecordsResponse } from './messages/21-delete-records.ts'
export { InitProducerIdApi, InitProducerIdRequest, InitProducerIdResponse } from './messages/22-init-producer-id.ts'
export {
  OffsetForLeaderEpochApi,
  OffsetForLeaderEpochRequest,
  OffsetForLeaderEpochResponse,
} from './messages/23-offset-for-leader-epoch.ts'
export {
  AddPartitionsToTxnApi,
  AddPartitionsToTxnRequest,
  AddPartitionsToTxnResponse,
} from './messages/24-add-partitions-to-txn.ts'
export {
  AddOffsetsToTxnApi,
  AddOffsetsToTxnRequest,
  AddOffsetsToTxnResponse,
} from './messages/25-add-offsets-to-txn.ts'
export { EndTxnApi, EndTxnRequest, EndTxnResponse } from './messages/26-end-txn.ts'
export { WriteTxnMarkersApi, WriteTxnMarkersRequest, WriteTxnMarkersResponse } from './messages/27-write-txn-markers.ts'
export { TxnOffsetCommitApi, TxnOffsetCommitRequest, TxnOffsetCommitResponse } from './messages/28-txn-offset-commit.ts'
export { DescribeAclsApi, DescribeAclsRequest, DescribeAclsResponse } from './messages/29-describe-acls.ts'
export { CreateAclsApi, CreateAclsRequest, CreateAclsResponse } from './messages/30-create-acls.ts'
export { DeleteAclsApi, DeleteAclsRequest, DeleteAclsResponse } from './messages/31-delete-acls.ts'
export { DescribeConfigsApi, DescribeConfigsRequest, DescribeConfigsResponse } from './messages/32-describe-configs.ts'
export { AlterConfigsApi, AlterConfigsRequest, AlterConfigsResponse } from './messages/33-alter-configs.ts'
export {
  AlterReplicaLogDirsApi,
  AlterReplicaLogDirsRequest,
  AlterReplicaLogDirsResponse,
} from './messages/34-alter-replica-log-dirs.ts'
export { DescribeLogDirsApi, DescribeLogDirsRequest, DescribeLogDirsResponse } from './messages/35-describe-log-dirs.ts'
export {
  SaslAuthenticateApi,
  SaslAuthenticateRequest,
  SaslAuthenticateResponse,
} from './messages/36-sasl-authenticate.ts'
export {
  CreatePartitionsApi,
  CreatePartitionsRequest,
  CreatePartitionsResponse,
} from './messages/37-create-partitions.ts'
export { DeleteGroupsApi, DeleteGroupsRequest, DeleteGroupsResponse } from './messages/42-delete-groups.ts'
export { ElectLeadersApi, ElectLeadersRequest, ElectLeadersResponse } from './messages/43-elect-leaders.ts'
export {
  IncrementalAlterConfigsApi,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
} from './messages/44-incremental-alter-configs.ts'
export {
  AlterPartitionReassignmentsApi,
  AlterPartitionReassignmentsRequest,
  AlterPartitionReassignmentsResponse,
} from './messages/45-alter-partition-reassignments.ts'
export {
  ListPartitionReassignmentsApi,
  ListPartitionReassignmentsRequest,
  ListPartitionReassignmentsResponse,
} from './messages/46-list-partition-reassignments.ts'
export { OffsetDeleteApi, OffsetDeleteRequest, OffsetDeleteResponse } from './messages/47-offset-delete.ts'
export {
  DescribeClientQuotasApi,
  DescribeClientQuotasRequest,
  DescribeClientQuotasResponse,
} from './messages/48-describe-client-quotas.ts'
export {
  AlterClientQuotasApi,
  AlterClientQuotasRequest,
  AlterClientQuotasResponse,
} from './messages/49-alter-client-quotas.ts'
export {
  DescribeUserScramCredentialsApi,
  DescribeUserScramCredentialsRequest,
  DescribeUserScramCredentialsResponse,
} from './messages/50-describe-user-scram-credentials.ts'
export {
  AlterUserScramCredentialsApi,
  AlterUserScramCredentialsRequest,
  AlterUserScramCredentialsResponse,
} from './messages/51-alter-user-scram-credentials.ts'
export { DescribeQuorumApi, DescribeQuorumRequest, DescribeQuorumResponse } from './messages/55-describe-quorum.ts'
export { UpdateFeaturesApi, UpdateFeaturesRequest, UpdateFeaturesResponse } from './messages/57-update-features.ts'
export { DescribeClusterApi, DescribeClusterRequest, DescribeClusterResponse } from './messages/60-describe-cluster.ts'
export {
  DescribeProducersApi,
  DescribeProducersRequest,
  DescribeProducersResponse,
} from './messages/61-describe-producers.ts'
export {
  UnregisterBrokerApi,
  UnregisterBrokerRequest,
  UnregisterBrokerResponse,
} from './messages/64-unregister-broker.ts'
export {
  DescribeTransactionsApi,
  DescribeTransactionsRequest,
  DescribeTransactionsResponse,
} from './messages/65-describe-transactions.ts'
export {
  ListTransactionsApi,
  ListTransactionsRequest,
  ListTransactionsResponse,
} from './messages/66-list-transactions.ts'
export {
  ConsumerGroupHeartbeatApi,
  ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponse,
} from './messages/68-consumer-group-heartbeat.ts'
export {
  ConsumerGroupDescribeApi,
  ConsumerGroupDescribeRequest,
  ConsumerGroupDescribeResponse,
} from './messages/69-consumer-group-describe.ts'
export {
  ListConfigResourcesApi,
  ListConfigResourcesRequest,
  ListConfigResourcesResponse,
} from './messages/74-list-config-resources.ts'
export {
  DescribeTopicPartitionsApi,
  DescribeTopicPartitionsRequest,
  DescribeTopicPartitionsResponse,
} from './messages/75-describe-topic-partitions.ts'
export {
  ShareGroupHeartbeatApi,
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponse,
} from './messages/76-share-group-heartbeat.ts'
export {
  ShareGroupDescribeApi,
  ShareGroupDescribeRequest,
  ShareGroupDescribeResponse,
} from './messages/77-share-group-describe.ts'
export { ShareFetchApi, ShareFetchRequest, ShareFetchResponse } from './messages/78-share-fetch.ts'
export {
  ShareAcknowledgeApi,
  ShareAcknowledgeRequest,
  ShareAcknowledgeResponse,
} from './messages/79-share-acknowledge.ts'
export { AddRaftVoterApi, AddRaftVoterRequest, AddRaftVoterResponse } from './messages/80-add-raft-voter.ts'
export { RemoveRaftVoterApi, RemoveRaftVoterRequest, RemoveRaftVoterResponse } from './messages/81-remove-raft-voter.ts'
export {
  DescribeShareGroupOffsetsApi,
  DescribeShareGroupOffsetsRequest,
  DescribeShareGroupOffsetsResponse,
} from './messages/90-describe-share-group-offsets.ts'
export {
  AlterShareGroupOffsetsApi,
  AlterShareGroupOffsetsRequest,
  AlterShareGroupOffsetsResponse,
} from './messages/91-alter-share-group-offsets.ts'
export {
  DeleteShareGroupOffsetsApi,
  DeleteShareGroupOffsetsRequest,
  DeleteShareGroupOffsetsResponse,
} from './messages/92-delete-share-group-offsets.ts'
export {
  RestoreClusterApi,
  RestoreClusterRequest,
  RestoreClusterResponse,
  RestoreMetadataApi,
  RestoreMetadataRequest,
  RestoreMetadataResponse,
} from './messages/restore.ts'
export {
  type ClusterRestoreRequest,
  type DeletionRequest,
  type RestoreOperation,
  type TopicRestoreRequest,
  toRestoreMessage,
  toRestoreOperation,
  type UndeleteRequest,
} from './restore-operations.ts'
export { BackUpClusterApi, BackUpClusterRequest, BackUpClusterResponse } from './messages/backup.ts'
export { DebugNodeApi, DebugNodeRequest, DebugNodeResponse } from './messages/debug.ts'
export { NO_LEADER, AUTHORIZED_OPERATIONS_OMITTED } from './messages/shared.ts'
export { apiByKey, APIS } from './registry.ts'
export {
  AlterDemotionApi,
  AlterDemotionRequest,
  AlterDemotionResponse,
  DescribeBrokerHealthApi,
  DescribeBrokerHealthResponse,
  DescribeDemotedLagApi,
  DescribeDemotedLagResponse,
  standbysIn,
} from './messages/broker-health.ts'
export {
  DescribeIntegrityApi,
  DescribeIntegrityResponse,
  DIGEST_RANGES,
  digestWidth,
  VerifyReplicasApi,
  VerifyReplicasRequest,
  VerifyReplicasResponse,
} from './messages/integrity.ts'
export { PruneStateApi, PruneStateRequest, PruneStateResponse } from './messages/prune-state.ts'
export { deadLetterTopic, retryTopic } from './group-topics.ts'
export {
  DescribeErasuresApi,
  DescribeErasuresRequest,
  DescribeErasuresResponse,
  EraseRecordsApi,
  EraseRecordsRequest,
  EraseRecordsResponse,
  MAX_ERASED_KEYS,
  UpdateErasuresApi,
  UpdateErasuresRequest,
  UpdateErasuresResponse,
} from './messages/erasure.ts'

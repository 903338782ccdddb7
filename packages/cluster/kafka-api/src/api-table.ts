import {
  AddOffsetsToTxnApi,
  AddPartitionsToTxnApi,
  AddRaftVoterApi,
  AlterClientQuotasApi,
  AlterConfigsApi,
  AlterDemotionApi,
  AlterPartitionReassignmentsApi,
  AlterReplicaLogDirsApi,
  AlterShareGroupOffsetsApi,
  AlterUserScramCredentialsApi,
  type Api,
  ApiVersionsApi,
  BackUpClusterApi,
  ConsumerGroupDescribeApi,
  ConsumerGroupHeartbeatApi,
  CreateAclsApi,
  CreatePartitionsApi,
  CreateTopicsApi,
  DebugNodeApi,
  DeleteAclsApi,
  DeleteGroupsApi,
  DeleteRecordsApi,
  DeleteShareGroupOffsetsApi,
  DeleteTopicsApi,
  DescribeAclsApi,
  DescribeBrokerHealthApi,
  DescribeClientQuotasApi,
  DescribeClusterApi,
  DescribeConfigsApi,
  DescribeDemotedLagApi,
  DescribeGroupsApi,
  DescribeLogDirsApi,
  DescribeProducersApi,
  DescribeQuorumApi,
  DescribeShareGroupOffsetsApi,
  DescribeTopicPartitionsApi,
  DescribeTransactionsApi,
  DescribeUserScramCredentialsApi,
  ElectLeadersApi,
  EndTxnApi,
  FetchApi,
  FindCoordinatorApi,
  HeartbeatApi,
  IncrementalAlterConfigsApi,
  InitProducerIdApi,
  JoinGroupApi,
  LeaveGroupApi,
  ListConfigResourcesApi,
  ListGroupsApi,
  ListOffsetsApi,
  ListPartitionReassignmentsApi,
  ListTransactionsApi,
  MetadataApi,
  OffsetCommitApi,
  OffsetDeleteApi,
  OffsetFetchApi,
  OffsetForLeaderEpochApi,
  ProduceApi,
  PruneStateApi,
  DescribeIntegrityApi,
  VerifyReplicasApi,
  RemoveRaftVoterApi,
  RestoreClusterApi,
  SaslAuthenticateApi,
  SaslHandshakeApi,
  ShareAcknowledgeApi,
  ShareFetchApi,
  ShareGroupDescribeApi,
  ShareGroupHeartbeatApi,
  SyncGroupApi,
  TxnOffsetCommitApi,
  UnregisterBrokerApi,
  UpdateFeaturesApi,
  WriteTxnMarkersApi,
  DescribeErasuresApi,
  EraseRecordsApi,
} from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type AccessRule, allowAll, onCluster } from './access/access.ts'
import { alterConfigsAccess, createPartitionsAccess, createTopicsAccess } from './access/forwarded.ts'
import { produce, produceAccess, producedPartitions } from './apis/00-produce.ts'
import { fetch, fetchAccess } from './apis/01-fetch.ts'
import { listOffsets, listOffsetsAccess } from './apis/02-list-offsets.ts'
import { metadata, metadataAccess } from './apis/03-metadata.ts'
import { offsetCommit, offsetCommitAccess } from './apis/08-offset-commit.ts'
import { offsetFetch, offsetFetchAccess } from './apis/09-offset-fetch.ts'
import { findCoordinator, findCoordinatorAccess } from './apis/10-find-coordinator.ts'
import { joinGroup, joinGroupAccess } from './apis/11-join-group.ts'
import { heartbeat, heartbeatAccess } from './apis/12-heartbeat.ts'
import { leaveGroup, leaveGroupAccess } from './apis/13-leave-group.ts'
import { syncGroup, syncGroupAccess } from './apis/14-sync-group.ts'
import { describeGroups, describeGroupsAccess } from './apis/15-describe-groups.ts'
import { listGroups, listGroupsAccess } from './apis/16-list-groups.ts'
import { apiVersions } from './apis/18-api-versions.ts'
import { deleteTopics, deleteTopicsAccess } from './apis/20-delete-topics.ts'
import { deleteRecords, deleteRecordsAccess } from './apis/21-delete-records.ts'
import { initProducerId, initProducerIdAccess } from './apis/22-init-producer-id.ts'
import { offsetForLeaderEpoch, offsetForLeaderEpochAccess } from './apis/23-offset-for-leader-epoch.ts'
import { addPartitionsToTxn, addPartitionsToTxnAccess } from './apis/24-add-partitions-to-txn.ts'
import { addOffsetsToTxn, addOffsetsToTxnAccess } from './apis/25-add-offsets-to-txn.ts'
import { endTxn, endTxnAccess } from './apis/26-end-txn.ts'
import { writeTxnMarkers, writeTxnMarkersAccess } from './apis/27-write-txn-markers.ts'
import { txnOffsetCommit, txnOffsetCommitAccess } from './apis/28-txn-offset-commit.ts'
import { describeAcls, describeAclsAccess } from './apis/29-describe-acls.ts'
import { describeConfigs, describeConfigsAccess } from './apis/32-describe-configs.ts'
import { alterReplicaLogDirs, alterReplicaLogDirsAccess } from './apis/34-alter-replica-log-dirs.ts'
import { describeLogDirs, describeLogDirsAccess } from './apis/35-describe-log-dirs.ts'
import { deleteGroups, deleteGroupsAccess } from './apis/42-delete-groups.ts'
import { offsetDelete, offsetDeleteAccess } from './apis/47-offset-delete.ts'
import { describeClientQuotas, describeClientQuotasAccess } from './apis/48-describe-client-quotas.ts'
import {
  describeUserScramCredentials,
  describeUserScramCredentialsAccess,
} from './apis/50-describe-user-scram-credentials.ts'
import { alterUserScramCredentials, alterUserScramCredentialsAccess } from './apis/51-alter-user-scram-credentials.ts'
import { describeCluster, describeClusterAccess } from './apis/60-describe-cluster.ts'
import { describeProducers, describeProducersAccess } from './apis/61-describe-producers.ts'
import { describeTransactions, describeTransactionsAccess } from './apis/65-describe-transactions.ts'
import { listTransactions, listTransactionsAccess } from './apis/66-list-transactions.ts'
import { consumerGroupHeartbeat } from './apis/68-consumer-group-heartbeat.ts'
import { consumerGroupDescribe, consumerGroupDescribeAccess } from './apis/69-consumer-group-describe.ts'
import { listConfigResources, listConfigResourcesAccess } from './apis/74-list-config-resources.ts'
import { describeTopicPartitions, describeTopicPartitionsAccess } from './apis/75-describe-topic-partitions.ts'
import { shareGroupHeartbeat } from './apis/76-share-group-heartbeat.ts'
import { shareGroupDescribe, shareGroupDescribeAccess } from './apis/77-share-group-describe.ts'
import { shareFetch } from './apis/78-share-fetch.ts'
import { shareAcknowledge } from './apis/79-share-acknowledge.ts'
import { describeShareGroupOffsets, describeShareGroupOffsetsAccess } from './apis/90-describe-share-group-offsets.ts'
import { alterShareGroupOffsets, alterShareGroupOffsetsAccess } from './apis/91-alter-share-group-offsets.ts'
import { deleteShareGroupOffsets, deleteShareGroupOffsetsAccess } from './apis/92-delete-share-group-offsets.ts'
import { backUpCluster, backUpClusterAccess } from './apis/back-up-cluster.ts'
import { debugNode, debugNodeAccess } from './apis/debug-node.ts'
import { restoreCluster, restoreClusterAccess } from './apis/restore-cluster.ts'
import { saslAuthenticate, saslHandshake } from './authentication/sasl-requests.ts'
import { createAcls, createAclsAccess, deleteAcls, deleteAclsAccess } from './controller/acl-changes.ts'
import {
  alterClientQuotasError,
  alterConfigsError,
  alterPartitionReassignmentsError,
  createPartitionsError,
  createTopicsError,
  describeQuorumError,
  electLeadersError,
  listPartitionReassignmentsError,
  topLevelError,
  updateFeaturesError,
} from './controller/error-responses.ts'
import { type ErrorResponse, forwardToController } from './controller/forwarding.ts'
import { afterStartOf } from './connections/coordinator-wait.ts'
import { groupHeartbeatAccess } from './groups/heartbeats.ts'
import { awaitingNewPartitions, indexedPartitions } from './cluster/new-partitions.ts'
import type { Handler } from './handler-deps.ts'
import { incrementalAlterConfigs } from './settings/broker-loggers.ts'
import { shareAccess } from './share/share-response.ts'
import {
  alterDemotionError,
  brokerHealthError,
  describeDemotedLag,
  describeDemotedLagAccess,
} from './apis/broker-health.ts'
import { pruneState, pruneStateAccess } from './apis/prune-state.ts'
import { describeIntegrity, describeIntegrityAccess, verifyReplicas, verifyReplicasAccess } from './apis/integrity.ts'
import { describeErasures, describeErasuresAccess, eraseRecords, eraseRecordsAccess } from './apis/erasure.ts'

type Versions = readonly [min: number, max: number]

/** An entry in the API table. */
export interface ServedApi {
  readonly api: Api
  readonly versions: Versions
  readonly access: AccessRule<unknown, unknown>
  readonly handle: Handler<unknown, unknown>
}

/**
 * All APIs that brokers serve, ordered by key. Each entry has the versions that ApiVersions advertises, and an access
 * rule. A `served` API has a handler in `apis/`. A `forwarded` API is handled by the active controller, so its entry
 * instead has a function that builds the error response if no controller could handle the request.
 */
export const API_TABLE: readonly ServedApi[] = [
  // Advertise Produce versions 0 to 2 although we reject them, because librdkafka up to 2.11.0 does not compress
  // otherwise (KAFKA-18659).
  served(ProduceApi, [0, 13], produceAccess, awaitingNewPartitions(producedPartitions, produce)),
  served(FetchApi, [4, 18], fetchAccess, fetch),
  served(ListOffsetsApi, [1, 11], listOffsetsAccess, awaitingNewPartitions(indexedPartitions, listOffsets)),
  served(MetadataApi, [0, 13], metadataAccess, metadata),
  served(OffsetCommitApi, [2, 10], offsetCommitAccess, offsetCommit),
  served(OffsetFetchApi, [1, 10], offsetFetchAccess, offsetFetch),
  served(FindCoordinatorApi, [0, 5], findCoordinatorAccess, findCoordinator),
  served(JoinGroupApi, [0, 9], joinGroupAccess, joinGroup),
  served(HeartbeatApi, [0, 4], heartbeatAccess, heartbeat),
  served(LeaveGroupApi, [0, 5], leaveGroupAccess, leaveGroup),
  served(SyncGroupApi, [0, 5], syncGroupAccess, syncGroup),
  served(DescribeGroupsApi, [0, 6], describeGroupsAccess, describeGroups),
  served(ListGroupsApi, [0, 5], listGroupsAccess, afterStartOf('groups', listGroups)),
  served(SaslHandshakeApi, [0, 1], allowAll, saslHandshake),
  served(ApiVersionsApi, [0, 4], allowAll, apiVersions),
  forwarded(CreateTopicsApi, [2, 7], createTopicsAccess, createTopicsError),
  served(DeleteTopicsApi, [1, 6], deleteTopicsAccess, deleteTopics),
  served(DeleteRecordsApi, [0, 2], deleteRecordsAccess, awaitingNewPartitions(indexedPartitions, deleteRecords)),
  served(InitProducerIdApi, [0, 5], initProducerIdAccess, initProducerId),
  served(OffsetForLeaderEpochApi, [2, 4], offsetForLeaderEpochAccess, offsetForLeaderEpoch),
  // Versions 4 and later of AddPartitionsToTxn are sent only between brokers. They are not served here, because
  // Millrace brokers talk to each other over their own connections.
  served(AddPartitionsToTxnApi, [0, 3], addPartitionsToTxnAccess, addPartitionsToTxn),
  served(AddOffsetsToTxnApi, [0, 4], addOffsetsToTxnAccess, addOffsetsToTxn),
  served(EndTxnApi, [0, 5], endTxnAccess, endTxn),
  served(WriteTxnMarkersApi, [1, 2], writeTxnMarkersAccess, writeTxnMarkers),
  served(TxnOffsetCommitApi, [0, 5], txnOffsetCommitAccess, txnOffsetCommit),
  served(DescribeAclsApi, [1, 3], describeAclsAccess, describeAcls),
  served(CreateAclsApi, [1, 3], createAclsAccess, createAcls),
  served(DeleteAclsApi, [1, 3], deleteAclsAccess, deleteAcls),
  served(DescribeConfigsApi, [1, 4], describeConfigsAccess, describeConfigs),
  forwarded(AlterConfigsApi, [0, 2], alterConfigsAccess(), alterConfigsError),
  served(AlterReplicaLogDirsApi, [1, 2], alterReplicaLogDirsAccess, alterReplicaLogDirs),
  served(DescribeLogDirsApi, [1, 5], describeLogDirsAccess, describeLogDirs),
  served(SaslAuthenticateApi, [0, 2], allowAll, saslAuthenticate),
  forwarded(CreatePartitionsApi, [0, 3], createPartitionsAccess, createPartitionsError),
  served(DeleteGroupsApi, [0, 2], deleteGroupsAccess, deleteGroups),
  forwarded(ElectLeadersApi, [0, 2], onCluster(Operation.ALTER, electLeadersError), electLeadersError),
  served(IncrementalAlterConfigsApi, [0, 1], alterConfigsAccess(), incrementalAlterConfigs),
  forwarded(
    AlterPartitionReassignmentsApi,
    [0, 1],
    onCluster(Operation.ALTER, alterPartitionReassignmentsError),
    alterPartitionReassignmentsError,
  ),
  forwarded(
    ListPartitionReassignmentsApi,
    [0, 0],
    onCluster(Operation.DESCRIBE, listPartitionReassignmentsError),
    listPartitionReassignmentsError,
  ),
  served(OffsetDeleteApi, [0, 0], offsetDeleteAccess, offsetDelete),
  served(DescribeClientQuotasApi, [0, 1], describeClientQuotasAccess, describeClientQuotas),
  forwarded(
    AlterClientQuotasApi,
    [0, 1],
    onCluster(Operation.ALTER_CONFIGS, alterClientQuotasError),
    alterClientQuotasError,
  ),
  served(DescribeUserScramCredentialsApi, [0, 0], describeUserScramCredentialsAccess, describeUserScramCredentials),
  served(AlterUserScramCredentialsApi, [0, 0], alterUserScramCredentialsAccess, alterUserScramCredentials),
  forwarded(DescribeQuorumApi, [0, 2], onCluster(Operation.DESCRIBE, describeQuorumError), describeQuorumError),
  forwarded(UpdateFeaturesApi, [0, 2], onCluster(Operation.ALTER, updateFeaturesError), updateFeaturesError),
  served(DescribeClusterApi, [0, 2], describeClusterAccess, describeCluster),
  served(DescribeProducersApi, [0, 0], describeProducersAccess, describeProducers),
  forwarded(UnregisterBrokerApi, [0, 0], onCluster(Operation.ALTER, topLevelError), topLevelError),
  served(
    DescribeTransactionsApi,
    [0, 0],
    describeTransactionsAccess,
    afterStartOf('transactions', describeTransactions),
  ),
  served(ListTransactionsApi, [0, 2], listTransactionsAccess, afterStartOf('transactions', listTransactions)),
  served(ConsumerGroupHeartbeatApi, [0, 1], groupHeartbeatAccess, consumerGroupHeartbeat),
  served(ConsumerGroupDescribeApi, [0, 1], consumerGroupDescribeAccess, consumerGroupDescribe),
  served(ListConfigResourcesApi, [0, 1], listConfigResourcesAccess, listConfigResources),
  served(DescribeTopicPartitionsApi, [0, 0], describeTopicPartitionsAccess, describeTopicPartitions),
  served(ShareGroupHeartbeatApi, [1, 1], groupHeartbeatAccess, shareGroupHeartbeat),
  served(ShareGroupDescribeApi, [1, 1], shareGroupDescribeAccess, shareGroupDescribe),
  served(ShareFetchApi, [1, 2], shareAccess, shareFetch),
  served(ShareAcknowledgeApi, [1, 2], shareAccess, shareAcknowledge),
  forwarded(AddRaftVoterApi, [0, 1], onCluster(Operation.ALTER, topLevelError), topLevelError),
  forwarded(RemoveRaftVoterApi, [0, 0], onCluster(Operation.ALTER, topLevelError), topLevelError),
  served(DescribeShareGroupOffsetsApi, [0, 1], describeShareGroupOffsetsAccess, describeShareGroupOffsets),
  served(AlterShareGroupOffsetsApi, [0, 0], alterShareGroupOffsetsAccess, alterShareGroupOffsets),
  served(DeleteShareGroupOffsetsApi, [0, 0], deleteShareGroupOffsetsAccess, deleteShareGroupOffsets),
  served(DebugNodeApi, [0, 0], debugNodeAccess, debugNode),
  forwarded(DescribeBrokerHealthApi, [0, 0], onCluster(Operation.DESCRIBE, brokerHealthError), brokerHealthError),
  forwarded(AlterDemotionApi, [0, 0], onCluster(Operation.ALTER, alterDemotionError), alterDemotionError),
  served(DescribeDemotedLagApi, [0, 1], describeDemotedLagAccess, describeDemotedLag),
  served(PruneStateApi, [0, 0], pruneStateAccess, pruneState),
  served(VerifyReplicasApi, [0, 0], verifyReplicasAccess, verifyReplicas),
  served(DescribeIntegrityApi, [0, 0], describeIntegrityAccess, describeIntegrity),
  served(EraseRecordsApi, [0, 0], eraseRecordsAccess, eraseRecords),
  served(DescribeErasuresApi, [0, 0], describeErasuresAccess, describeErasures),
]

/** The APIs of a broker with remote storage. */
export const TIERED_API_TABLE: readonly ServedApi[] = [
  ...API_TABLE,
  served(RestoreClusterApi, [0, 2], restoreClusterAccess, restoreCluster),
  served(BackUpClusterApi, [0, 0], backUpClusterAccess, backUpCluster),
]

function served<Request, Response>(
  api: Api<Request, Response>,
  versions: Versions,
  access: AccessRule<Request, Response>,
  handler: Handler<Request, Response>,
): ServedApi {
  return {
    api,
    versions,
    access: access as unknown as AccessRule<unknown, unknown>,
    handle: handler as unknown as Handler<unknown, unknown>,
  }
}

function forwarded<Request, Response>(
  api: Api<Request, Response>,
  versions: Versions,
  access: AccessRule<Request, Response>,
  errorResponse: ErrorResponse<Request, Response>,
): ServedApi {
  return served(api, versions, access, forwardToController(errorResponse))
}

// The error responses to forwarded requests that the controller did not handle, one for each forwarded API.
import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type {
  AddRaftVoterResponse,
  AlterClientQuotasRequest,
  AlterClientQuotasResponse,
  AlterConfigsRequest,
  AlterConfigsResponse,
  AlterPartitionReassignmentsRequest,
  AlterPartitionReassignmentsResponse,
  AlterUserScramCredentialsRequest,
  AlterUserScramCredentialsResponse,
  CreatePartitionsRequest,
  CreatePartitionsResponse,
  CreateTopicsRequest,
  CreateTopicsResponse,
  DeleteTopicsRequest,
  DeleteTopicsResponse,
  DescribeQuorumResponse,
  ElectLeadersRequest,
  ElectLeadersResponse,
  ListPartitionReassignmentsResponse,
  RemoveRaftVoterResponse,
  UnregisterBrokerResponse,
  UpdateFeaturesResponse,
} from '@millrace/protocol'
import type { ForwardingError } from './forwarding.ts'

export function createTopicsError({ topics }: CreateTopicsRequest, error: ForwardingError): CreateTopicsResponse {
  const unknown = {
    topicId: ZERO_UUID,
    topicConfigErrorCode: 0,
    numPartitions: -1,
    replicationFactor: -1,
    configs: null,
  }
  return { throttleTimeMs: 0, topics: topics.map(({ name }) => ({ name, ...error, ...unknown })) }
}

/**
 * Builds the DeleteTopics error response. The request lists its topics in `topicNames` up to version 5, and in `topics`
 * from version 6.
 */
export function deleteTopicsError(
  { topics, topicNames }: DeleteTopicsRequest,
  error: ForwardingError,
): DeleteTopicsResponse {
  const named = topicNames.map((name) => ({ name, topicId: ZERO_UUID }))
  const responses = [...topics, ...named].map(({ name, topicId }) => ({ name, topicId, ...error }))
  return { throttleTimeMs: 0, responses }
}

export function createPartitionsError(
  { topics }: CreatePartitionsRequest,
  error: ForwardingError,
): CreatePartitionsResponse {
  return { throttleTimeMs: 0, results: topics.map(({ name }) => ({ name, ...error })) }
}

/** Builds the error response for AlterConfigs and IncrementalAlterConfigs. */
export function alterConfigsError(
  { resources }: { readonly resources: readonly Pick<AlterConfigsRequest['resources'][number], ResourceKey>[] },
  error: ForwardingError,
): AlterConfigsResponse {
  const responses = resources.map(({ resourceType, resourceName }) => ({ ...error, resourceType, resourceName }))
  return { throttleTimeMs: 0, responses }
}

type ResourceKey = 'resourceType' | 'resourceName'

/** Builds the ElectLeaders error response. Version 0 has no top-level error, so each partition carries it. */
export function electLeadersError(
  { topicPartitions }: ElectLeadersRequest,
  error: ForwardingError,
  version: number,
): ElectLeadersResponse {
  return {
    throttleTimeMs: 0,
    errorCode: version === 0 ? ErrorCode.NONE : error.errorCode,
    replicaElectionResults: (topicPartitions ?? []).map(({ topic, partitions }) => ({
      topic,
      partitionResult: partitions.map((partitionId) => ({ partitionId, ...error })),
    })),
  }
}

/** Repeats the error for each partition, because the Java client reads only per-partition errors. */
export function alterPartitionReassignmentsError(
  { allowReplicationFactorChange, topics }: AlterPartitionReassignmentsRequest,
  error: ForwardingError,
): AlterPartitionReassignmentsResponse {
  const responses = topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, ...error })),
  }))
  return { throttleTimeMs: 0, allowReplicationFactorChange, ...error, responses }
}

export function listPartitionReassignmentsError(
  _request: unknown,
  error: ForwardingError,
): ListPartitionReassignmentsResponse {
  return { throttleTimeMs: 0, ...error, topics: [] }
}

export function describeQuorumError(_request: unknown, error: ForwardingError): DescribeQuorumResponse {
  return { ...error, topics: [], nodes: [] }
}

export function updateFeaturesError(_request: unknown, error: ForwardingError): UpdateFeaturesResponse {
  return { throttleTimeMs: 0, ...error, results: [] }
}

export function alterClientQuotasError(
  { entries }: AlterClientQuotasRequest,
  error: ForwardingError,
): AlterClientQuotasResponse {
  return { throttleTimeMs: 0, entries: entries.map(({ entity }) => ({ entity, ...error })) }
}

/** Lists each user once, as the controller's response does. */
export function alterUserScramCredentialsError(
  { deletions, upsertions }: AlterUserScramCredentialsRequest,
  error: ForwardingError,
): AlterUserScramCredentialsResponse {
  const users = new Set([...deletions, ...upsertions].map(({ name }) => name))
  return { throttleTimeMs: 0, results: Array.from(users, (user) => ({ user, ...error })) }
}

/** Builds the error response for APIs that return only an error: UnregisterBroker, AddRaftVoter and RemoveRaftVoter. */
export function topLevelError(
  _request: unknown,
  error: ForwardingError,
): UnregisterBrokerResponse & AddRaftVoterResponse & RemoveRaftVoterResponse {
  return { throttleTimeMs: 0, ...error }
}

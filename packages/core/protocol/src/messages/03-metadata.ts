import { ZERO_UUID } from '@millrace/base'
import {
  array,
  between,
  bool,
  ignorable,
  int16,
  int32,
  message,
  nullableSince,
  nullableString,
  since,
  string,
  struct,
  uuid,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'
import { AUTHORIZED_OPERATIONS_OMITTED } from './shared.ts'

/**
 * Requests the brokers, topics and partitions of the cluster. A null topic list means all topics, as does an empty list
 * in version 0. Version 7 adds leader epochs, 9 is flexible, 10 adds topic IDs, 12 allows lookup by ID alone, and 13
 * adds a top-level error.
 */
export const MetadataRequest = message({
  key: 3,
  name: 'MetadataRequest',
  versions: [0, 13],
  flexible: 9,
  fields: {
    topics: nullableSince(
      1,
      array(struct({ topicId: ignorable(since(10, uuid, ZERO_UUID)), name: nullableSince(10, string) })),
    ),
    allowAutoTopicCreation: since(4, bool, true),
    includeClusterAuthorizedOperations: between(8, 10, bool, false),
    includeTopicAuthorizedOperations: since(8, bool, false),
  },
})
export type MetadataRequest = TypeOf<typeof MetadataRequest>

/** The response to {@link MetadataRequest}, in the same version. */
export const MetadataResponse = message({
  key: 3,
  name: 'MetadataResponse',
  versions: [0, 13],
  flexible: 9,
  fields: {
    throttleTimeMs: ignorable(since(3, int32, 0)),
    brokers: array(
      struct({ nodeId: int32, host: string, port: int32, rack: ignorable(since(1, nullableString, null)) }),
    ),
    clusterId: ignorable(since(2, nullableString, null)),
    controllerId: ignorable(since(1, int32, -1)),
    topics: array(
      struct({
        errorCode: int16,
        name: nullableSince(12, string),
        topicId: ignorable(since(10, uuid, ZERO_UUID)),
        isInternal: ignorable(since(1, bool, false)),
        partitions: array(
          struct({
            errorCode: int16,
            partitionIndex: int32,
            leaderId: int32,
            leaderEpoch: ignorable(since(7, int32, -1)),
            replicaNodes: array(int32),
            isrNodes: array(int32),
            offlineReplicas: ignorable(since(5, array(int32), [])),
          }),
        ),
        topicAuthorizedOperations: since(8, int32, AUTHORIZED_OPERATIONS_OMITTED),
      }),
    ),
    clusterAuthorizedOperations: between(8, 10, int32, AUTHORIZED_OPERATIONS_OMITTED),
    errorCode: ignorable(since(13, int16, 0)),
  },
})
export type MetadataResponse = TypeOf<typeof MetadataResponse>

/** The API of {@link MetadataRequest} and {@link MetadataResponse}. */
export const MetadataApi = api(MetadataRequest, MetadataResponse)

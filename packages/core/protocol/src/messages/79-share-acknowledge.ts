import { array, bool, ignorable, int16, int32, message, nullableString, since, struct, uuid } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'
import { acknowledgementBatch, leaderIdAndEpoch, nodeEndpoint } from './shared.ts'

/**
 * Acknowledges records that a member of a share group has acquired (KIP-932). This request uses the same sequence of
 * session epochs as ShareFetch. Version 2 adds lock renewal (KIP-1222).
 */
export const ShareAcknowledgeRequest = message({
  key: 79,
  name: 'ShareAcknowledgeRequest',
  versions: [1, 2],
  flexible: 0,
  fields: {
    groupId: nullableString,
    memberId: nullableString,
    shareSessionEpoch: int32,
    isRenewAck: since(2, bool, false),
    topics: array(
      struct({
        topicId: uuid,
        partitions: array(struct({ partitionIndex: int32, acknowledgementBatches: array(acknowledgementBatch) })),
      }),
    ),
  },
})
export type ShareAcknowledgeRequest = TypeOf<typeof ShareAcknowledgeRequest>

/** The response to {@link ShareAcknowledgeRequest}, in the same version. */
export const ShareAcknowledgeResponse = message({
  key: 79,
  name: 'ShareAcknowledgeResponse',
  versions: [1, 2],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullableString,
    acquisitionLockTimeoutMs: ignorable(since(2, int32, 0)),
    responses: array(
      struct({
        topicId: uuid,
        partitions: array(
          struct({
            partitionIndex: int32,
            errorCode: int16,
            errorMessage: nullableString,
            currentLeader: leaderIdAndEpoch,
          }),
        ),
      }),
    ),
    nodeEndpoints: array(nodeEndpoint),
  },
})
export type ShareAcknowledgeResponse = TypeOf<typeof ShareAcknowledgeResponse>

/** The API of {@link ShareAcknowledgeRequest} and {@link ShareAcknowledgeResponse}. */
export const ShareAcknowledgeApi = api(ShareAcknowledgeRequest, ShareAcknowledgeResponse)

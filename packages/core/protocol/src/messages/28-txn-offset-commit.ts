import { array, ignorable, int16, int32, int64, message, nullableString, since, string, struct } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Commits a group's offsets as part of a transaction. Version 2 adds leader epochs, 3 identifies the member (KIP-447),
 * and 5 makes AddOffsetsToTxn unnecessary (KIP-890).
 */
export const TxnOffsetCommitRequest = message({
  key: 28,
  name: 'TxnOffsetCommitRequest',
  versions: [0, 5],
  flexible: 3,
  fields: {
    transactionalId: string,
    groupId: string,
    producerId: int64,
    producerEpoch: int16,
    generationId: since(3, int32, -1),
    memberId: since(3, string, ''),
    groupInstanceId: since(3, nullableString, null),
    topics: array(
      struct({
        name: string,
        partitions: array(
          struct({
            partitionIndex: int32,
            committedOffset: int64,
            committedLeaderEpoch: ignorable(since(2, int32, -1)),
            committedMetadata: nullableString,
          }),
        ),
      }),
    ),
  },
})
export type TxnOffsetCommitRequest = TypeOf<typeof TxnOffsetCommitRequest>

/** The response to {@link TxnOffsetCommitRequest}, in the same version. */
export const TxnOffsetCommitResponse = message({
  key: 28,
  name: 'TxnOffsetCommitResponse',
  versions: [0, 5],
  flexible: 3,
  fields: {
    throttleTimeMs: int32,
    topics: array(struct({ name: string, partitions: array(struct({ partitionIndex: int32, errorCode: int16 })) })),
  },
})
export type TxnOffsetCommitResponse = TypeOf<typeof TxnOffsetCommitResponse>

/** The API of {@link TxnOffsetCommitRequest} and {@link TxnOffsetCommitResponse}. */
export const TxnOffsetCommitApi = api(TxnOffsetCommitRequest, TxnOffsetCommitResponse)

import { array, bool, ignorable, int16, int32, int64, int8, message, since, string, struct } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Writes the markers that end transactions. Transaction coordinators send it to partition leaders; Kafka's tools use it
 * to abort a transaction that has no coordinator any more (KIP-664).
 */
export const WriteTxnMarkersRequest = message({
  key: 27,
  name: 'WriteTxnMarkersRequest',
  versions: [1, 2],
  flexible: 1,
  fields: {
    markers: array(
      struct({
        producerId: int64,
        producerEpoch: int16,
        /** True: commit, false: abort. */
        transactionResult: bool,
        topics: array(struct({ name: string, partitionIndexes: array(int32) })),
        coordinatorEpoch: int32,
        /** 2 means that ending the transaction bumped the producer epoch (KIP-1228). */
        transactionVersion: ignorable(since(2, int8, 0)),
      }),
    ),
  },
})
export type WriteTxnMarkersRequest = TypeOf<typeof WriteTxnMarkersRequest>

/** The response to {@link WriteTxnMarkersRequest}, in the same version. */
export const WriteTxnMarkersResponse = message({
  key: 27,
  name: 'WriteTxnMarkersResponse',
  versions: [1, 2],
  flexible: 1,
  fields: {
    markers: array(
      struct({
        producerId: int64,
        topics: array(struct({ name: string, partitions: array(struct({ partitionIndex: int32, errorCode: int16 })) })),
      }),
    ),
  },
})
export type WriteTxnMarkersResponse = TypeOf<typeof WriteTxnMarkersResponse>

/** The API of {@link WriteTxnMarkersRequest} and {@link WriteTxnMarkersResponse}. */
export const WriteTxnMarkersApi = api(WriteTxnMarkersRequest, WriteTxnMarkersResponse)

import {
  array,
  ignorable,
  int16,
  int32,
  int64,
  message,
  nullableString,
  since,
  string,
  struct,
  uuid,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/** Reads the state of share partitions without its batches. Only brokers send it. Version 1 adds the count from which lag is computed (KIP-1226). */
export const ReadShareGroupStateSummaryRequest = message({
  key: 87,
  name: 'ReadShareGroupStateSummaryRequest',
  versions: [0, 1],
  flexible: 0,
  fields: {
    groupId: string,
    topics: array(struct({ topicId: uuid, partitions: array(struct({ partition: int32, leaderEpoch: int32 })) })),
  },
})
export type ReadShareGroupStateSummaryRequest = TypeOf<typeof ReadShareGroupStateSummaryRequest>

/** The response to {@link ReadShareGroupStateSummaryRequest}, in the same version. */
export const ReadShareGroupStateSummaryResponse = message({
  key: 87,
  name: 'ReadShareGroupStateSummaryResponse',
  versions: [0, 1],
  flexible: 0,
  fields: {
    results: array(
      struct({
        topicId: uuid,
        partitions: array(
          struct({
            partition: int32,
            errorCode: int16,
            errorMessage: nullableString,
            stateEpoch: int32,
            leaderEpoch: int32,
            startOffset: int64,
            /** The number of finished records from the start offset on; -1 if it is unknown. */
            deliveryCompleteCount: ignorable(since(1, int32, -1)),
          }),
        ),
      }),
    ),
  },
})
export type ReadShareGroupStateSummaryResponse = TypeOf<typeof ReadShareGroupStateSummaryResponse>

/** The API of {@link ReadShareGroupStateSummaryRequest} and {@link ReadShareGroupStateSummaryResponse}. */
export const ReadShareGroupStateSummaryApi = api(ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse)

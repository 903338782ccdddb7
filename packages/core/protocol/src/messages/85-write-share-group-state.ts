import { array, ignorable, int32, int64, message, since, string, struct, uuid } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'
import { stateBatch, stateResults } from './shared.ts'

/** Stores the state of share partitions. Only brokers send it. Version 1 adds the count from which lag is computed (KIP-1226). */
export const WriteShareGroupStateRequest = message({
  key: 85,
  name: 'WriteShareGroupStateRequest',
  versions: [0, 1],
  flexible: 0,
  fields: {
    groupId: string,
    topics: array(
      struct({
        topicId: uuid,
        partitions: array(
          struct({
            partition: int32,
            stateEpoch: int32,
            leaderEpoch: int32,
            startOffset: int64,
            /** The number of finished records from the start offset on; -1 if it is unknown. */
            deliveryCompleteCount: ignorable(since(1, int32, -1)),
            stateBatches: array(stateBatch),
          }),
        ),
      }),
    ),
  },
})
export type WriteShareGroupStateRequest = TypeOf<typeof WriteShareGroupStateRequest>

/** The response to {@link WriteShareGroupStateRequest}, in the same version. */
export const WriteShareGroupStateResponse = message({
  key: 85,
  name: 'WriteShareGroupStateResponse',
  versions: [0, 1],
  flexible: 0,
  fields: {
    results: stateResults,
  },
})
export type WriteShareGroupStateResponse = TypeOf<typeof WriteShareGroupStateResponse>

/** The API of {@link WriteShareGroupStateRequest} and {@link WriteShareGroupStateResponse}. */
export const WriteShareGroupStateApi = api(WriteShareGroupStateRequest, WriteShareGroupStateResponse)

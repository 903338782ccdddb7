import { array, int16, int32, int64, message, nullableString, string, struct, uuid } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'
import { stateBatch } from './shared.ts'

/** Reads the state of share partitions, and fences their earlier leaders. Only brokers send it. */
export const ReadShareGroupStateRequest = message({
  key: 84,
  name: 'ReadShareGroupStateRequest',
  versions: [0, 0],
  flexible: 0,
  fields: {
    groupId: string,
    topics: array(struct({ topicId: uuid, partitions: array(struct({ partition: int32, leaderEpoch: int32 })) })),
  },
})
export type ReadShareGroupStateRequest = TypeOf<typeof ReadShareGroupStateRequest>

/** The response to {@link ReadShareGroupStateRequest}, in the same version. */
export const ReadShareGroupStateResponse = message({
  key: 84,
  name: 'ReadShareGroupStateResponse',
  versions: [0, 0],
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
            startOffset: int64,
            stateBatches: array(stateBatch),
          }),
        ),
      }),
    ),
  },
})
export type ReadShareGroupStateResponse = TypeOf<typeof ReadShareGroupStateResponse>

/** The API of {@link ReadShareGroupStateRequest} and {@link ReadShareGroupStateResponse}. */
export const ReadShareGroupStateApi = api(ReadShareGroupStateRequest, ReadShareGroupStateResponse)

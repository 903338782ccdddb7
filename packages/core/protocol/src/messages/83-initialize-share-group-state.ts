import { array, int32, int64, message, string, struct, uuid } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'
import { stateResults } from './shared.ts'

/** Creates or resets the state of share partitions. Only brokers send it. */
export const InitializeShareGroupStateRequest = message({
  key: 83,
  name: 'InitializeShareGroupStateRequest',
  versions: [0, 0],
  flexible: 0,
  fields: {
    groupId: string,
    topics: array(
      struct({ topicId: uuid, partitions: array(struct({ partition: int32, stateEpoch: int32, startOffset: int64 })) }),
    ),
  },
})
export type InitializeShareGroupStateRequest = TypeOf<typeof InitializeShareGroupStateRequest>

/** The response to {@link InitializeShareGroupStateRequest}, in the same version. */
export const InitializeShareGroupStateResponse = message({
  key: 83,
  name: 'InitializeShareGroupStateResponse',
  versions: [0, 0],
  flexible: 0,
  fields: {
    results: stateResults,
  },
})
export type InitializeShareGroupStateResponse = TypeOf<typeof InitializeShareGroupStateResponse>

/** The API of {@link InitializeShareGroupStateRequest} and {@link InitializeShareGroupStateResponse}. */
export const InitializeShareGroupStateApi = api(InitializeShareGroupStateRequest, InitializeShareGroupStateResponse)

import { array, int32, message, string, struct, uuid } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'
import { stateResults } from './shared.ts'

/** Deletes the state of share partitions. Only brokers send it. */
export const DeleteShareGroupStateRequest = message({
  key: 86,
  name: 'DeleteShareGroupStateRequest',
  versions: [0, 0],
  flexible: 0,
  fields: {
    groupId: string,
    topics: array(struct({ topicId: uuid, partitions: array(struct({ partition: int32 })) })),
  },
})
export type DeleteShareGroupStateRequest = TypeOf<typeof DeleteShareGroupStateRequest>

/** The response to {@link DeleteShareGroupStateRequest}, in the same version. */
export const DeleteShareGroupStateResponse = message({
  key: 86,
  name: 'DeleteShareGroupStateResponse',
  versions: [0, 0],
  flexible: 0,
  fields: {
    results: stateResults,
  },
})
export type DeleteShareGroupStateResponse = TypeOf<typeof DeleteShareGroupStateResponse>

/** The API of {@link DeleteShareGroupStateRequest} and {@link DeleteShareGroupStateResponse}. */
export const DeleteShareGroupStateApi = api(DeleteShareGroupStateRequest, DeleteShareGroupStateResponse)

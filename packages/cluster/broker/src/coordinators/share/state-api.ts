import { int32, message, type TypeOf } from '@millrace/codec'
import { type Api, api } from '@millrace/protocol'
import { stateOperations, stateResults } from '@millrace/share'

/** Far above the keys of Kafka. */
const KEY = 10_000

const request = message({
  key: KEY,
  name: 'ShareStateRequest',
  versions: [0, 0],
  flexible: 0,
  fields: {
    /** The partition of `__share_group_state` that stores all states of the request. */
    partition: int32,
    /** The leader epoch of that partition, as the sender knows it. */
    coordinatorEpoch: int32,
    operations: stateOperations,
  },
})
export type ShareStateRequest = TypeOf<typeof request>

const response = message({
  key: KEY,
  name: 'ShareStateResponse',
  versions: [0, 0],
  flexible: 0,
  fields: {
    /** One for each operation, or none if the coordinator is not available. */
    results: stateResults,
  },
})
export type ShareStateResponse = TypeOf<typeof response>

/** What brokers ask of a share coordinator. It replaces Kafka's APIs 83 to 87, which cannot name the coordinator's epoch. */
export const ShareStateApi: Api<ShareStateRequest, ShareStateResponse> = api(request, response)

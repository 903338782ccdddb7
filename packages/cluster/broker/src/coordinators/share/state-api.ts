import { int32, message, type TypeOf } from '@millrace/codec'
import { type Api, api } from '@millrace/protocol'
import { stateOperations, stateResults } from '@millrace/share'

/** A private API key, far above Kafka's own keys. */
const KEY = 10_000

const request = message({
  key: KEY,
  name: 'ShareStateRequest',
  versions: [0, 0],
  flexible: 0,
  fields: {
    /** The partition of `__share_group_state` that all `operations` apply to. */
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
    /** One result per operation, or an empty list if the coordinator is unavailable. */
    results: stateResults,
  },
})
export type ShareStateResponse = TypeOf<typeof response>

/**
 * The API through which brokers call a share coordinator. It replaces Kafka's APIs 83 to 87, which have no field for
 * the coordinator epoch.
 */
export const ShareStateApi: Api<ShareStateRequest, ShareStateResponse> = api(request, response)

// A Millrace-specific API that Kafka does not have.
import { bytes, int16, int32, message, nullableString, string, type TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

const COMMON = { key: 29_020, versions: [0, 0], flexible: 0 } as const

/** Changes a node's logging, or fetches part of a debug bundle from it. Every action is safe to retry. */
export const DebugNodeRequest = message({
  ...COMMON,
  name: 'DebugNodeRequest',
  fields: {
    /**
     * The target node. A broker relays requests for other nodes, including controllers that have no client listener.
     */
    nodeId: int32,
    /** One of `logging`, `set-level`, `log-requests`, `report`, `metrics`, `start-profile` and `profile`. */
    action: string,
    /** The logger for `set-level`, or the client ID for `log-requests`. */
    name: string,
    /** The level for `set-level`. Null restores the default. */
    level: nullableString,
    /** The duration for `log-requests` and `start-profile`. */
    durationMs: int32,
  },
})
export type DebugNodeRequest = TypeOf<typeof DebugNodeRequest>

/** The response to {@link DebugNodeRequest}, in the same version. */
export const DebugNodeResponse = message({
  ...COMMON,
  name: 'DebugNodeResponse',
  fields: {
    errorCode: int16,
    errorMessage: nullableString,
    /** The result of the action, as JSON. */
    result: bytes,
  },
})
export type DebugNodeResponse = TypeOf<typeof DebugNodeResponse>

/** The debug API. Brokers advertise it in ApiVersions only to Millrace's client. */
export const DebugNodeApi = api(DebugNodeRequest, DebugNodeResponse)

// A Millrace-specific API that Kafka does not have. Brokers advertise it in ApiVersions only to Millrace's client.
import {
  array,
  bool,
  int16,
  int32,
  int64,
  message,
  nullableArray,
  nullableString,
  string,
  type TypeOf,
} from '@millrace/codec'
import { api } from '../api.ts'

const COMMON = { key: 29_040, versions: [0, 0], flexible: 0 } as const

/**
 * Asks the leader of a coordinator partition to delete one page of idle IDs. The request is safe to retry. With
 * partition -1, any broker returns the `leaders` of all partitions instead.
 */
export const PruneStateRequest = message({
  ...COMMON,
  name: 'PruneStateRequest',
  fields: {
    kind: string,
    partition: int32,
    pattern: string,
    idleMs: int64,
    dryRun: bool,
    force: bool,
    cursor: int32,
    /** Restricts the page to these IDs. Queue state is deleted only if its group is named here. */
    only: nullableArray(string),
  },
})
export type PruneStateRequest = TypeOf<typeof PruneStateRequest>

/** The deleted IDs, the number of IDs that need `force`, and the next cursor, which is -1 after the last page. */
export const PruneStateResponse = message({
  ...COMMON,
  name: 'PruneStateResponse',
  fields: {
    errorCode: int16,
    errorMessage: nullableString,
    ids: array(string),
    uncertain: int32,
    next: int32,
    leaders: array(int32),
  },
})
export type PruneStateResponse = TypeOf<typeof PruneStateResponse>

/** The API of `millrace group prune` and `millrace transaction prune`. */
export const PruneStateApi = api(PruneStateRequest, PruneStateResponse)

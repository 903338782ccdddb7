import {
  array,
  between,
  ignorable,
  int16,
  int32,
  int8,
  message,
  nullableString,
  since,
  string,
  struct,
  until,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Finds the coordinator of a group (key type 0) or a transactional ID (key type 1). Version 3 is flexible, and 4
 * accepts several keys (KIP-699). Version 6 only adds share groups, and is not supported.
 */
export const FindCoordinatorRequest = message({
  key: 10,
  name: 'FindCoordinatorRequest',
  versions: [0, 5],
  flexible: 3,
  fields: {
    key: until(3, string, ''),
    keyType: since(1, int8, 0),
    coordinatorKeys: since(4, array(string), []),
  },
})
export type FindCoordinatorRequest = TypeOf<typeof FindCoordinatorRequest>

/** The response to {@link FindCoordinatorRequest}, in the same version. */
export const FindCoordinatorResponse = message({
  key: 10,
  name: 'FindCoordinatorResponse',
  versions: [0, 5],
  flexible: 3,
  fields: {
    throttleTimeMs: ignorable(since(1, int32, 0)),
    errorCode: until(3, int16, 0),
    errorMessage: ignorable(between(1, 3, nullableString, null)),
    nodeId: until(3, int32, 0),
    host: until(3, string, ''),
    port: until(3, int32, 0),
    coordinators: since(
      4,
      array(
        struct({
          key: string,
          nodeId: int32,
          host: string,
          port: int32,
          errorCode: int16,
          errorMessage: nullableString,
        }),
      ),
      [],
    ),
  },
})
export type FindCoordinatorResponse = TypeOf<typeof FindCoordinatorResponse>

/** The API of {@link FindCoordinatorRequest} and {@link FindCoordinatorResponse}. */
export const FindCoordinatorApi = api(FindCoordinatorRequest, FindCoordinatorResponse)

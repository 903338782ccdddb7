import { array, ignorable, int16, int32, int64, int8, message, since, string, struct } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Finds offsets by timestamp. Version 4 adds leader epochs, 6 is flexible, and 10 adds a timeout.
 *
 * Special timestamps:
 * - -1: the latest offset
 * - -2: the earliest offset
 * - -3: the record with the largest timestamp (since version 7)
 * - -4: the earliest local offset (since version 8)
 * - -5: the latest offset in tiered storage (since version 9)
 * - -6: the earliest offset not yet in tiered storage (since version 11)
 */
export const ListOffsetsRequest = message({
  key: 2,
  name: 'ListOffsetsRequest',
  versions: [1, 11],
  flexible: 6,
  fields: {
    replicaId: int32,
    isolationLevel: since(2, int8, 0),
    topics: array(
      struct({
        name: string,
        partitions: array(
          struct({ partitionIndex: int32, currentLeaderEpoch: ignorable(since(4, int32, -1)), timestamp: int64 }),
        ),
      }),
    ),
    timeoutMs: ignorable(since(10, int32, 0)),
  },
})
export type ListOffsetsRequest = TypeOf<typeof ListOffsetsRequest>

/** The response to {@link ListOffsetsRequest}, in the same version. */
export const ListOffsetsResponse = message({
  key: 2,
  name: 'ListOffsetsResponse',
  versions: [1, 11],
  flexible: 6,
  fields: {
    throttleTimeMs: ignorable(since(2, int32, 0)),
    topics: array(
      struct({
        name: string,
        partitions: array(
          struct({
            partitionIndex: int32,
            errorCode: int16,
            timestamp: int64,
            /** The offset found. It is -1, with no error, if all records are older than the timestamp. */
            offset: int64,
            leaderEpoch: ignorable(since(4, int32, -1)),
          }),
        ),
      }),
    ),
  },
})
export type ListOffsetsResponse = TypeOf<typeof ListOffsetsResponse>

/** The API of {@link ListOffsetsRequest} and {@link ListOffsetsResponse}. */
export const ListOffsetsApi = api(ListOffsetsRequest, ListOffsetsResponse)

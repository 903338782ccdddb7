import { array, bool, int16, int32, message, nullableArray, nullableString, string, struct } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Increases the number of partitions. With null assignments the controller places the replicas. Version 2 is flexible.
 */
export const CreatePartitionsRequest = message({
  key: 37,
  name: 'CreatePartitionsRequest',
  versions: [0, 3],
  flexible: 2,
  fields: {
    topics: array(
      struct({ name: string, count: int32, assignments: nullableArray(struct({ brokerIds: array(int32) })) }),
    ),
    timeoutMs: int32,
    validateOnly: bool,
  },
})
export type CreatePartitionsRequest = TypeOf<typeof CreatePartitionsRequest>

/** The response to {@link CreatePartitionsRequest}, in the same version. */
export const CreatePartitionsResponse = message({
  key: 37,
  name: 'CreatePartitionsResponse',
  versions: [0, 3],
  flexible: 2,
  fields: {
    throttleTimeMs: int32,
    results: array(struct({ name: string, errorCode: int16, errorMessage: nullableString })),
  },
})
export type CreatePartitionsResponse = TypeOf<typeof CreatePartitionsResponse>

/** The API of {@link CreatePartitionsRequest} and {@link CreatePartitionsResponse}. */
export const CreatePartitionsApi = api(CreatePartitionsRequest, CreatePartitionsResponse)

import { int16, int32, message, nullableString, uuid } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/** Removes a controller from the voters of the metadata quorum (KIP-853). */
export const RemoveRaftVoterRequest = message({
  key: 81,
  name: 'RemoveRaftVoterRequest',
  versions: [0, 0],
  flexible: 0,
  fields: { clusterId: nullableString, voterId: int32, voterDirectoryId: uuid },
})
export type RemoveRaftVoterRequest = TypeOf<typeof RemoveRaftVoterRequest>

/** The response to {@link RemoveRaftVoterRequest}, in the same version. */
export const RemoveRaftVoterResponse = message({
  key: 81,
  name: 'RemoveRaftVoterResponse',
  versions: [0, 0],
  flexible: 0,
  fields: { throttleTimeMs: int32, errorCode: int16, errorMessage: nullableString },
})
export type RemoveRaftVoterResponse = TypeOf<typeof RemoveRaftVoterResponse>

/** The API of {@link RemoveRaftVoterRequest} and {@link RemoveRaftVoterResponse}. */
export const RemoveRaftVoterApi = api(RemoveRaftVoterRequest, RemoveRaftVoterResponse)

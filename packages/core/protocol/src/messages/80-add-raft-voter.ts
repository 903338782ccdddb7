import {
  array,
  bool,
  int16,
  int32,
  message,
  nullableString,
  since,
  string,
  struct,
  uint16,
  uuid,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Adds a controller to the voters of the metadata quorum (KIP-853). With version 1, the client can ask for the response
 * before the new voter set is committed.
 */
export const AddRaftVoterRequest = message({
  key: 80,
  name: 'AddRaftVoterRequest',
  versions: [0, 1],
  flexible: 0,
  fields: {
    clusterId: nullableString,
    timeoutMs: int32,
    voterId: int32,
    voterDirectoryId: uuid,
    listeners: array(struct({ name: string, host: string, port: uint16 })),
    ackWhenCommitted: since(1, bool, true),
  },
})
export type AddRaftVoterRequest = TypeOf<typeof AddRaftVoterRequest>

/** The response to {@link AddRaftVoterRequest}, in the same version. */
export const AddRaftVoterResponse = message({
  key: 80,
  name: 'AddRaftVoterResponse',
  versions: [0, 1],
  flexible: 0,
  fields: { throttleTimeMs: int32, errorCode: int16, errorMessage: nullableString },
})
export type AddRaftVoterResponse = TypeOf<typeof AddRaftVoterResponse>

/** The API of {@link AddRaftVoterRequest} and {@link AddRaftVoterResponse}. */
export const AddRaftVoterApi = api(AddRaftVoterRequest, AddRaftVoterResponse)

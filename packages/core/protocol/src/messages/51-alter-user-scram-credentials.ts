import { array, bytes, int16, int32, int8, message, nullableString, string, struct } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Sets and deletes users' SCRAM credentials (KIP-554). The client sends salted hashes, never the passwords themselves.
 */
export const AlterUserScramCredentialsRequest = message({
  key: 51,
  name: 'AlterUserScramCredentialsRequest',
  versions: [0, 0],
  flexible: 0,
  fields: {
    deletions: array(struct({ name: string, mechanism: int8 })),
    upsertions: array(struct({ name: string, mechanism: int8, iterations: int32, salt: bytes, saltedPassword: bytes })),
  },
})
export type AlterUserScramCredentialsRequest = TypeOf<typeof AlterUserScramCredentialsRequest>

/** The response to {@link AlterUserScramCredentialsRequest}, in the same version. */
export const AlterUserScramCredentialsResponse = message({
  key: 51,
  name: 'AlterUserScramCredentialsResponse',
  versions: [0, 0],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    results: array(struct({ user: string, errorCode: int16, errorMessage: nullableString })),
  },
})
export type AlterUserScramCredentialsResponse = TypeOf<typeof AlterUserScramCredentialsResponse>

/** The API of {@link AlterUserScramCredentialsRequest} and {@link AlterUserScramCredentialsResponse}. */
export const AlterUserScramCredentialsApi = api(AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse)

import { bytes, ignorable, int16, int64, message, nullableString, since } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/** One message of a SASL exchange, after a SaslHandshake request of version 1. */
export const SaslAuthenticateRequest = message({
  key: 36,
  name: 'SaslAuthenticateRequest',
  versions: [0, 2],
  flexible: 2,
  fields: { authBytes: bytes },
})
export type SaslAuthenticateRequest = TypeOf<typeof SaslAuthenticateRequest>

/** The response to {@link SaslAuthenticateRequest}, in the same version. */
export const SaslAuthenticateResponse = message({
  key: 36,
  name: 'SaslAuthenticateResponse',
  versions: [0, 2],
  flexible: 2,
  fields: {
    errorCode: int16,
    errorMessage: nullableString,
    authBytes: bytes,
    /** The client must authenticate again within this time (KIP-368); 0 for no limit. */
    sessionLifetimeMs: ignorable(since(1, int64, 0)),
  },
})
export type SaslAuthenticateResponse = TypeOf<typeof SaslAuthenticateResponse>

/** The API of {@link SaslAuthenticateRequest} and {@link SaslAuthenticateResponse}. */
export const SaslAuthenticateApi = api(SaslAuthenticateRequest, SaslAuthenticateResponse)

import { array, int16, message, string } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Chooses the SASL mechanism of a connection. With version 1, the client then sends its SASL tokens in SaslAuthenticate
 * requests. With version 0, it sends them as raw frames without a request header.
 */
export const SaslHandshakeRequest = message({
  key: 17,
  name: 'SaslHandshakeRequest',
  versions: [0, 1],
  fields: { mechanism: string },
})
export type SaslHandshakeRequest = TypeOf<typeof SaslHandshakeRequest>

/**
 * The response to {@link SaslHandshakeRequest}, in the same version. It lists the listener's mechanisms, even on error.
 */
export const SaslHandshakeResponse = message({
  key: 17,
  name: 'SaslHandshakeResponse',
  versions: [0, 1],
  fields: { errorCode: int16, mechanisms: array(string) },
})
export type SaslHandshakeResponse = TypeOf<typeof SaslHandshakeResponse>

/** The API of {@link SaslHandshakeRequest} and {@link SaslHandshakeResponse}. */
export const SaslHandshakeApi = api(SaslHandshakeRequest, SaslHandshakeResponse)

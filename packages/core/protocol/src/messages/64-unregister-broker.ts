import { int16, int32, message, nullableString } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/** Removes the registration of a broker that was shut down for good. */
export const UnregisterBrokerRequest = message({
  key: 64,
  name: 'UnregisterBrokerRequest',
  versions: [0, 0],
  flexible: 0,
  fields: {
    brokerId: int32,
  },
})
export type UnregisterBrokerRequest = TypeOf<typeof UnregisterBrokerRequest>

/** The response to {@link UnregisterBrokerRequest}, in the same version. */
export const UnregisterBrokerResponse = message({
  key: 64,
  name: 'UnregisterBrokerResponse',
  versions: [0, 0],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullableString,
  },
})
export type UnregisterBrokerResponse = TypeOf<typeof UnregisterBrokerResponse>

/** The API of {@link UnregisterBrokerRequest} and {@link UnregisterBrokerResponse}. */
export const UnregisterBrokerApi = api(UnregisterBrokerRequest, UnregisterBrokerResponse)

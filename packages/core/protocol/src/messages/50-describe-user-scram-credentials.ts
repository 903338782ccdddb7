import {
  array,
  int16,
  int32,
  int8,
  message,
  nullableArray,
  nullableBytes,
  nullableString,
  string,
  struct,
  tagged,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/** Lists the users that have SCRAM credentials (KIP-554). Null or an empty list means all users. */
export const DescribeUserScramCredentialsRequest = message({
  key: 50,
  name: 'DescribeUserScramCredentialsRequest',
  versions: [0, 0],
  flexible: 0,
  fields: {
    users: nullableArray(struct({ name: string })),
  },
})
export type DescribeUserScramCredentialsRequest = TypeOf<typeof DescribeUserScramCredentialsRequest>

/** The response to {@link DescribeUserScramCredentialsRequest}, in the same version. */
export const DescribeUserScramCredentialsResponse = message({
  key: 50,
  name: 'DescribeUserScramCredentialsResponse',
  versions: [0, 0],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullableString,
    results: array(
      struct({
        user: string,
        errorCode: int16,
        errorMessage: nullableString,
        credentialInfos: array(
          struct({
            mechanism: int8,
            iterations: int32,
            /**
             * A Millrace extension: the salt, which every SCRAM challenge also reveals. With it, a client can set the
             * same password again without ending the user's sessions.
             */
            salt: tagged(19_794, 0, nullableBytes, null),
          }),
        ),
      }),
    ),
  },
})
export type DescribeUserScramCredentialsResponse = TypeOf<typeof DescribeUserScramCredentialsResponse>

/** The API of {@link DescribeUserScramCredentialsRequest} and {@link DescribeUserScramCredentialsResponse}. */
export const DescribeUserScramCredentialsApi = api(
  DescribeUserScramCredentialsRequest,
  DescribeUserScramCredentialsResponse,
)

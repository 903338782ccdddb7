import { ErrorCode } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import type { DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse } from '@millrace/protocol'
import type { ScramMechanism } from '@millrace/security'
import { Operation } from '@millrace/security'
import { onCluster } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'

type UserResponse = DescribeUserScramCredentialsResponse['results'][number]

const MECHANISMS: Readonly<Record<ScramMechanism, number>> = { 'SCRAM-SHA-256': 1, 'SCRAM-SHA-512': 2 }

/**
 * Lists the SCRAM mechanisms for which users have credentials, without any secrets. A null or empty list means all
 * users.
 */
export function describeUserScramCredentials(
  exchange: Exchange<DescribeUserScramCredentialsResponse>,
  { users }: DescribeUserScramCredentialsRequest,
  { broker }: HandlerDeps,
): void {
  const named =
    users === null || users.length === 0 ? [...broker.image.scramUsers.keys()] : users.map(({ name }) => name)
  const counts = new Map<string, number>()
  for (const name of named) counts.set(name, (counts.get(name) ?? 0) + 1)
  const results = Array.from(counts, ([user, count]) =>
    count === 1
      ? describe(broker.image, user)
      : errorResult(user, ErrorCode.DUPLICATE_RESOURCE, 'the request names this user more than once'),
  )
  exchange.respond({ throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: null, results })
}

function describe({ scramUsers }: ClusterImage, user: string): UserResponse {
  const credentials = scramUsers.get(user)
  if (credentials === undefined)
    return errorResult(user, ErrorCode.RESOURCE_NOT_FOUND, 'this user has no SCRAM credentials')
  const credentialInfos = Array.from(credentials, ([mechanism, { iterations, salt }]) => ({
    mechanism: MECHANISMS[mechanism],
    iterations,
    salt,
  }))
  return { user, errorCode: ErrorCode.NONE, errorMessage: null, credentialInfos }
}

function errorResult(user: string, errorCode: ErrorCode, errorMessage: string): UserResponse {
  return { user, errorCode, errorMessage, credentialInfos: [] }
}

export const describeUserScramCredentialsAccess = onCluster<
  DescribeUserScramCredentialsRequest,
  DescribeUserScramCredentialsResponse
>(Operation.DESCRIBE, ({ users }, error) => ({
  throttleTimeMs: 0,
  ...error,
  results: (users ?? []).map(({ name }) => ({ user: name, ...error, credentialInfos: [] })),
}))

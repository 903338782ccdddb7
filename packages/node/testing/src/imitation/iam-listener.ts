import { ErrorCode } from '@millrace/base'
import {
  InitProducerIdApi,
  type InitProducerIdRequest,
  SaslAuthenticateApi,
  type SaslAuthenticateRequest,
  SaslHandshakeApi,
  type SaslHandshakeRequest,
} from '@millrace/protocol'
import { steadyNow } from '../test-clock.ts'
import type { Interception, Interceptor } from './gateway.ts'
import { verifyIamToken } from './iam-tokens.ts'

/** The users of a test cluster. A user's name is its access key ID, and its password is the secret key. */
export interface IamUsers {
  password(user: string): string | undefined
  mayWriteIdempotently(user: string): boolean
}

/** MSK's limit on new IAM connections per broker. */
const MAX_CONNECTS_PER_SECOND = 20
const MECHANISMS = ['OAUTHBEARER', 'SCRAM-SHA-512']
const DENIED_PRODUCER_ID = { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED, producerId: -1, producerEpoch: -1 }

/**
 * Imitates the IAM authentication of one MSK broker. It checks the client's token, and then logs in to the node with
 * SASL PLAIN on the client's behalf.
 */
export class IamListener {
  private readonly users: IamUsers
  /** The times of the connections accepted within the last second. */
  private connects: number[] = []

  constructor(users: IamUsers) {
    this.users = users
  }

  newInterceptor(): Interceptor {
    let mechanism = ''
    let user: string | null = null
    return (api, request) => {
      if (api.key === SaslHandshakeApi.key) {
        mechanism = (request as SaslHandshakeRequest).mechanism
        return handshake(mechanism)
      }
      if (api.key === InitProducerIdApi.key && (request as InitProducerIdRequest).transactionalId === null)
        return user === null || this.users.mayWriteIdempotently(user) ? {} : { response: DENIED_PRODUCER_ID }
      if (api.key !== SaslAuthenticateApi.key || mechanism !== 'OAUTHBEARER') return {}
      // Always reject re-authentication, with the error that MSK returns when the IAM role's session name has changed.
      // Real MSK does this only sometimes, but applications must handle it.
      if (user !== null) return rejection('Cannot change principals during re-authentication')
      if (!this.admitConnection()) return rejection('Too many connects')
      const message = Buffer.from((request as SaslAuthenticateRequest).authBytes).toString()
      user = verifyIamToken(/auth=Bearer ([\w-]+)/.exec(message)?.[1] ?? '', (name) => this.users.password(name))
      if (user === null) return rejection('Access denied')
      return { request: { authBytes: Buffer.from(`\0${user}\0${this.users.password(user)}`) } }
    }
  }

  private admitConnection(): boolean {
    const now = steadyNow()
    this.connects = this.connects.filter((at) => now - at < 1_000)
    if (this.connects.length >= MAX_CONNECTS_PER_SECOND) return false
    this.connects.push(now)
    return true
  }
}

function handshake(mechanism: string): Interception {
  const forNode = mechanism === 'OAUTHBEARER' ? 'PLAIN' : MECHANISMS.includes(mechanism) ? mechanism : 'NOT-ON-MSK'
  return { request: { mechanism: forNode }, response: { mechanisms: MECHANISMS } }
}

/**
 * Makes an authentication fail by replacing the client's SASL message with an empty one. The node then rejects the
 * client and closes the connection.
 */
function rejection(errorMessage: string): Interception {
  return { request: { authBytes: new Uint8Array() }, response: { errorMessage } }
}

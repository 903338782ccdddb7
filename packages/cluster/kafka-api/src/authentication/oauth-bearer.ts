import { NO_AUTH_BYTES, refused, type SaslExchange, type SaslStep } from './sasl-exchange.ts'
import type { VerifyToken } from './settings.ts'

const FAILED = Buffer.from('{"status":"invalid_token"}')

/**
 * OAUTHBEARER (RFC 7628), in which the client sends a token. An invalid token does not fail at once. The server first
 * sends the error as a challenge, the client acknowledges it with one byte, and only then does authentication fail.
 */
export class OAuthBearerExchange implements SaslExchange {
  private readonly verify: VerifyToken
  private failure: { readonly user: string; readonly reason: string } | null = null

  constructor(verify: VerifyToken) {
    this.verify = verify
  }

  step(message: Uint8Array): SaslStep | Promise<SaslStep> {
    if (this.failure !== null) return refused(this.failure.user, this.failure.reason)
    const [header = '', ...pairs] = Buffer.from(message).toString('utf8').split('\x01')
    const [, authorizationId = ''] = /^n,(?:a=([^,]*))?,$/.exec(header) ?? []
    const [, token] = /^auth=bearer +(\S+)$/i.exec(pairs.find((pair) => pair.startsWith('auth=')) ?? '') ?? []
    if (token === undefined) return this.fail(authorizationId, 'the message has no token')
    return this.verify(token).then(
      ({ name, expiresAtMs }) =>
        authorizationId === '' || authorizationId === name
          ? { kind: 'accepted', reply: NO_AUTH_BYTES, user: name, expiresAtMs }
          : this.fail(name, 'the authorization id differs from the user name'),
      (error: Error) => this.fail(authorizationId, error.message),
    )
  }

  private fail(user: string, reason: string): SaslStep {
    this.failure = { user, reason }
    return { kind: 'challenge', reply: FAILED }
  }
}

import { type Address, ErrorCode } from '@millrace/base'
import { ConnectionError, KafkaError } from '../errors.ts'
import type { CustomSasl } from './custom-sasl.ts'
import { type PasswordOptions, type TokenOptions, type SaslExchange, notAStringError } from './mechanism.ts'
import { oauthbearer, tokenSubject } from './oauthbearer.ts'
import { cachedDerivation, type KeyDerivation, scram } from './scram.ts'

/** How the client authenticates. PLAIN and OAUTHBEARER send their secret in the clear, so use them only with `tls`. */
export type SaslOptions = PasswordOptions | TokenOptions

/**
 * Returns the `sasl` option if it is a password or token, which HTTP servers can also verify. Otherwise returns null.
 */
export function passwordOrToken(sasl: SaslOptions | null | undefined): SaslOptions | null {
  return typeof sasl !== 'object' || sasl === null || 'custom' in sasl ? null : sasl
}

/** How long login failures on new connections stay retriable after a rejected re-authentication. */
const GRACE_MS = 5_000

/** Amazon MSK reports its limit on new connections as an authentication failure. */
const RATE_LIMITED = /too many connects/i

/**
 * Decides which authentication failures are final. A broker may reject a re-authentication although the credentials
 * work on a new connection, for example because a role's session name has changed. A failed re-authentication therefore
 * starts a grace period, during which failures are retried. Failures on new connections do not start or extend that
 * period, so revoked credentials eventually cause a final error.
 */
class Rejections {
  private graceUntil = Number.NEGATIVE_INFINITY

  /** Returns a retriable error if the rejection may be temporary, and the given error otherwise. */
  classify(error: unknown, { nowMs, isRenewal }: { readonly nowMs: number; readonly isRenewal: boolean }): unknown {
    if (!(error instanceof KafkaError)) return error
    if (!isRenewal && error.code !== ErrorCode.SASL_AUTHENTICATION_FAILED) return error
    if (isRenewal) this.graceUntil = nowMs + GRACE_MS
    const isRateLimited = RATE_LIMITED.test(error.message)
    if (!isRateLimited && nowMs >= this.graceUntil) return error
    const fix = isRateLimited ? 'Share one client within a process, and start fewer processes at once.' : error.fix
    return Object.assign(new ConnectionError(error.message), fix === null ? {} : { fix })
  }
}

/**
 * Authenticates any number of connections. Keeps the secrets in closures, so that inspecting a client does not reveal
 * them.
 */
export interface Authenticator {
  readonly mechanism: string
  /** A description for error messages, such as `as alice with PLAIN`. */
  readonly name: string
  readonly rejections: Rejections
  /** Returns the user name, or null if it is unknown. With OAUTHBEARER, the name comes from the last token. */
  user(): string | null
  begin(broker: Address): SaslExchange
}

export function createAuthenticator(options: SaslOptions | CustomSasl): Authenticator {
  const rejections = new Rejections()
  if ('custom' in options) {
    const { custom } = options
    const begin = async function* ({ host, port }: Address): SaslExchange {
      yield* custom.exchange({ host, port })
    }
    return { mechanism: custom.mechanism, name: `with ${custom.mechanism}`, rejections, user: () => null, begin }
  }
  const { mechanism } = options
  if (mechanism !== 'OAUTHBEARER') {
    const { username } = options
    const derive = cachedDerivation()
    return {
      mechanism,
      name: `as ${username} with ${mechanism}`,
      rejections,
      user: () => username,
      begin: () => withPassword(options, derive),
    }
  }
  let subject: string | null = null
  const token = async (): Promise<string> => {
    const value = await options.token()
    subject = tokenSubject(value, options.userClaim)
    return value
  }
  return {
    mechanism,
    name: 'with a token (OAUTHBEARER)',
    rejections,
    user: () => subject,
    begin: () => oauthbearer({ ...options, token }),
  }
}

async function* withPassword(
  { mechanism, username, password: given }: PasswordOptions,
  derive: KeyDerivation,
): SaslExchange {
  const password = typeof given === 'function' ? await given() : given
  if (typeof password !== 'string') throw notAStringError('password')
  if (mechanism === 'PLAIN') yield Buffer.from(`\0${username}\0${password}`)
  else yield* scram({ mechanism, username, password, derive })
}

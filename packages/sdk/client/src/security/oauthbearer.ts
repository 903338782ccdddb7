import { noText } from './authentication.ts'
import type { SaslExchange } from './sasl.ts'

/** Authentication with a token from an identity provider. */
export interface TokenOptions {
  readonly mechanism: 'OAUTHBEARER'
  /** Called for each authentication, so it should cache a token while that is valid. `clientCredentials` creates such a function. */
  readonly token: () => string | Promise<string>
  /** SASL extensions for the broker (KIP-342). */
  readonly extensions?: Readonly<Record<string, string>>
  /** The SASL authorization ID. Brokers reject the token unless this is the name of its principal. */
  readonly authorizationId?: string
  /** The claim from which the brokers take the user name, so that errors name the right principal. Default `sub`. */
  readonly userClaim?: string
}

const SEPARATOR = '\u0001'

/** SASL/OAUTHBEARER of RFC 7628. */
export async function* oauthbearer({
  token,
  extensions = {},
  authorizationId,
}: Omit<TokenOptions, 'mechanism'>): SaslExchange {
  const value = await token()
  if (typeof value !== 'string' || value === '') throw noText('token')
  const pairs = Object.entries({ auth: `Bearer ${value}`, ...extensions }).map((pair) => pair.join('='))
  const name = authorizationId?.replaceAll('=', '=3D').replaceAll(',', '=2C')
  const problem = yield Buffer.from([name === undefined ? 'n,,' : `n,a=${name},`, ...pairs, '', ''].join(SEPARATOR))
  if (problem.length === 0) return
  // The broker has sent an error challenge and expects this response before it fails the authentication.
  yield Buffer.from(SEPARATOR)
  throw new Error(`it rejected the token: ${Buffer.from(problem).toString()}`)
}

/** The user name in a claim of a JWT; null for any other token. */
export function tokenSubject(token: string, claim = 'sub'): string | null {
  try {
    const payload = Buffer.from(token.split('.')[1] ?? '', 'base64url').toString()
    const name = (JSON.parse(payload) as Readonly<Record<string, unknown>>)[claim]
    return typeof name === 'string' && name !== '' ? name : null
  } catch {
    return null
  }
}

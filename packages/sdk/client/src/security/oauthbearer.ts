import { noText } from './authentication.ts'
import type { SaslExchange } from './sasl.ts'

/** A login with a token of an identity provider. */
export interface TokenOptions {
  readonly mechanism: 'OAUTHBEARER'
  /** Called for each login, so it should keep a token for as long as that is valid. `clientCredentials` makes such a function. */
  readonly token: () => string | Promise<string>
  /** Further names and values for the broker (KIP-342). */
  readonly extensions?: Readonly<Record<string, string>>
}

const SEPARATOR = '\u0001'

/** SASL/OAUTHBEARER of RFC 7628. */
export async function* oauthbearer({ token, extensions = {} }: TokenOptions): SaslExchange {
  const value = await token()
  if (typeof value !== 'string' || value === '') throw noText('token')
  const pairs = Object.entries({ auth: `Bearer ${value}`, ...extensions }).map((pair) => pair.join('='))
  const problem = yield Buffer.from(['n,,', ...pairs, '', ''].join(SEPARATOR))
  if (problem.length === 0) return
  // The broker has described the problem and expects this answer before it refuses the login.
  yield Buffer.from(SEPARATOR)
  throw new Error(`it refused the token: ${Buffer.from(problem).toString()}`)
}

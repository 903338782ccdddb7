import { type TokenOptions, type SaslExchange, notAStringError } from './mechanism.ts'

const SEPARATOR = '\u0001'

/** SASL/OAUTHBEARER of RFC 7628. */
export async function* oauthbearer({
  token,
  extensions = {},
  authorizationId,
}: Omit<TokenOptions, 'mechanism'>): SaslExchange {
  const value = await token()
  if (typeof value !== 'string' || value === '') throw notAStringError('token')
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

// Every error in this file is retriable. Applications skip a record after a non-retriable error, but a missing secret
// is not the record's fault.
import { errorMessage, MillraceError, timerMs } from '@millrace/base'
import { basicAuthorization } from '@millrace/http'
import type { RegistryAuth } from './registry-access.ts'

/** The characters allowed in a header. For anything else, `fetch` would throw an error that quotes the secret. */
const HEADER_TEXT = /^[\t -~\u0080-\u00ff]*$/

/**
 * Returns the `Authorization` header for a request, or no header if `auth` is null. Error messages start with `what`.
 */
export async function authorization(
  auth: RegistryAuth | null,
  what: string,
  timeoutMs: number,
): Promise<Record<string, string>> {
  if (auth === null) return {}
  const [name, given] = 'username' in auth ? ['password', auth.password] : ['token', auth.token]
  const secret =
    typeof given === 'function' ? await fetchSecret(given, `${what}: the function auth.${name}`, timeoutMs) : given
  if ('username' in auth) return { authorization: basicAuthorization(`${auth.username}:${secret}`) }
  const token = secret.trim()
  if (!HEADER_TEXT.test(token)) throw credentialsError(`${what}: auth.token has characters that a header cannot hold`)
  return { authorization: `Bearer ${token}` }
}

/**
 * Calls the application's password or token function, with a timeout. All callers that need the same schema share one
 * registry request, so a function that hangs would block them all forever.
 */
async function fetchSecret(secret: () => string | Promise<string>, what: string, timeoutMs: number): Promise<string> {
  const late = Promise.withResolvers<never>()
  const timer = setTimeout(() => {
    const fix = 'Check where it fetches the secret, or raise requestTimeoutMs.'
    late.reject(
      new MillraceError('TIMED_OUT', `${what} did not return within ${timeoutMs} ms`, { retriable: true, fix }),
    )
  }, timerMs(timeoutMs))
  try {
    return await Promise.race([callSecret(secret, what), late.promise])
  } finally {
    clearTimeout(timer)
  }
}

async function callSecret(secret: () => unknown, what: string): Promise<string> {
  let value: unknown
  try {
    value = await secret()
  } catch (cause) {
    const message = `${what} failed: ${errorMessage(cause)}`
    if ((cause as { readonly retriable?: unknown } | null)?.retriable === false)
      throw credentialsError(message, { cause })
    throw new MillraceError('UNREACHABLE', message, {
      retriable: true,
      fix: 'Check where it fetches the secret.',
      cause,
    })
  }
  if (typeof value !== 'string') throw credentialsError(`${what} did not return a string`)
  return value
}

/** Builds an error that counts as an authorization error, like a 401 from the registry. */
function credentialsError(message: string, options?: ErrorOptions): MillraceError {
  const fix = 'Correct the credentials: `connection` or `auth` of schemaRegistry.'
  const error = new MillraceError('CONFIG_INVALID', message, { ...options, retriable: true, fix })
  return Object.assign(error, { accessDenied: true })
}

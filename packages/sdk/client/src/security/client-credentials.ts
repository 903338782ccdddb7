import { argument, isUnencryptedUrl, MillraceError } from '@millrace/base'
import { ConnectionError } from '../errors.ts'
import { check } from '../options.ts'
import { PROCESS } from '../process-world.ts'

/** The OAuth 2.0 client credentials for an identity provider. */
export interface ClientCredentials {
  /** The token endpoint of the identity provider (RFC 6749, section 4.4). */
  readonly url: string
  readonly clientId: string
  readonly clientSecret: string
  /** The OAuth scopes to request, separated by spaces. Default: the provider decides. */
  readonly scope?: string
  /**
   * URL-encodes the id and the secret, for providers that decode them (RFC 6749, section 2.3.1). Default false, as in
   * Kafka.
   */
  readonly urlEncode?: boolean
  /** Allows an `http:` URL on another machine, to which the secret is sent unencrypted. Default false. */
  readonly allowHttp?: boolean
}

interface IssuedToken {
  readonly value: string
  /** Returns the milliseconds since the token was requested. */
  readonly age: () => number
  readonly renewAge: number
  readonly lastAge: number
}

const TIMEOUT_MS = 10_000
/** A token is renewed after this fraction of its lifetime. */
const USED_PART = 0.8
/**
 * How long before a token's expiry the client stops using it. The margin is capped at a tenth of the token's lifetime.
 * Sending an expired token must be avoided, because authentication failures are not retried.
 */
const MARGIN_MS = 10_000

/**
 * Returns a function for `sasl.token` that fetches tokens with the `client_credentials` grant. A token is renewed in
 * the background after 80% of its lifetime. If no valid token is available, the function rejects, and the error's
 * `retriable` says whether the provider may succeed later. Throws `MillraceError` CONFIG_INVALID for invalid options.
 */
export function clientCredentials(options: ClientCredentials): () => Promise<string> {
  check('clientCredentials', CLIENT_CREDENTIALS, options)
  if (isUnencryptedUrl(new URL(options.url)) && options.allowHttp !== true)
    throw new MillraceError('CONFIG_INVALID', 'clientCredentials: url uses http:, which would expose the secret', {
      fix: 'Use https:, or accept the risk with allowHttp: true.',
    })
  let current: IssuedToken | null = null
  let asking: Promise<IssuedToken> | null = null
  return async () => {
    if (current !== null && current.age() < current.renewAge) return current.value
    asking ??= requestToken(options)
      .then((issued) => (current = issued))
      .finally(() => (asking = null))
    if (current === null || current.age() >= current.lastAge) return (await asking).value
    // Ignore a failed renewal while the current token is valid, because the provider may be down temporarily.
    asking.catch(() => undefined)
    return current.value
  }
}

async function requestToken(options: ClientCredentials): Promise<IssuedToken> {
  const { url, clientId, clientSecret, scope, urlEncode } = options
  const login = [clientId, clientSecret].map((part) => (urlEncode === true ? encodeURIComponent(part) : part))
  const [requested, askedWallMs] = [PROCESS.now(), PROCESS.wallMs()]
  // Check the wall clock too, because the monotonic clock stops while the machine is suspended.
  const age = (): number => Math.max(PROCESS.now() - requested, PROCESS.wallMs() - askedWallMs)
  const unreachable = (error: Error): never => {
    throw new TokenError(options, `cannot be reached: ${describeCause(error)}`, true)
  }
  const response = await fetch(url, {
    method: 'POST',
    headers: {
      accept: 'application/json',
      authorization: `Basic ${Buffer.from(login.join(':')).toString('base64')}`,
    },
    body: new URLSearchParams({ grant_type: 'client_credentials', ...(scope === undefined ? {} : { scope }) }),
    redirect: 'error',
    signal: AbortSignal.timeout(TIMEOUT_MS),
  }).catch(unreachable)
  const body = parseBody(await response.text().catch(unreachable))
  const value = body?.['access_token']
  if (!response.ok || typeof value !== 'string')
    throw new TokenError(options, describeRejection(response.status, body), isTemporary(response.status))
  const lastsMs = lifetimeMs(value, body?.['expires_in'])
  return { value, age, renewAge: USED_PART * lastsMs, lastAge: lastsMs - Math.min(lastsMs / 10, MARGIN_MS) }
}

function parseBody(body: string): Readonly<Record<string, unknown>> | null {
  try {
    return JSON.parse(body) as Readonly<Record<string, unknown>> | null
  } catch {
    return null
  }
}

function isTemporary(status: number): boolean {
  return status >= 500 || status === 408 || status === 429
}

/** The identity provider issued no token. */
class TokenError extends ConnectionError {
  override readonly retriable: boolean
  override readonly fix = 'Check the URL of the identity provider, the client id, its secret and the scope.'

  constructor({ url, clientId, clientSecret }: ClientCredentials, problem: string, retriable: boolean) {
    const text = `no token for the client ${clientId}: ${new URL(url).host} ${problem}`
    super(text.replaceAll(encodeURIComponent(clientSecret), '(hidden)').replaceAll(clientSecret, '(hidden)'))
    this.retriable = retriable
  }
}

function describeRejection(status: number, body: Readonly<Record<string, unknown>> | null): string {
  const { error, error_description: description } = body ?? {}
  const reason = [error, description].filter((part) => typeof part === 'string').join(', ')
  return `responded with status ${status}${reason === '' ? ' and no access_token' : ` (${reason})`}`
}

function describeCause(error: Error): string {
  const { code, message } = (error.cause ?? error) as { readonly code?: string; readonly message?: string }
  return code ?? message ?? error.message
}

/**
 * Returns a token's lifetime, from the response's `expires_in` or else the token's `exp` claim. Returns 0 if both are
 * missing, so that the token is used only once.
 */
function lifetimeMs(token: string, expiresIn: unknown): number {
  const seconds = Number(expiresIn ?? Number.NaN)
  if (seconds > 0) return seconds * 1_000
  try {
    const claims = JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString()) as { exp?: unknown }
    return typeof claims.exp === 'number' ? Math.max(0, claims.exp * 1_000 - PROCESS.wallMs()) : 0
  } catch {
    return 0
  }
}

const { flag, objectOf, optional, secret, text } = argument

const CLIENT_CREDENTIALS = objectOf<ClientCredentials>('an object with url, clientId and clientSecret', {
  url: { expected: 'a URL, such as https://login.example/token', fits: (value) => URL.canParse(String(value)) },
  clientId: text,
  clientSecret: secret,
  scope: optional(text),
  urlEncode: optional(flag),
  allowHttp: optional(flag),
})

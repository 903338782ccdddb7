import { credentialsInUrl, isUnencryptedUrl, MillraceError } from '@millrace/base'
import type { ConnectionOptions, SaslOptions, TlsOptions } from '@millrace/client'
import { passwordOrToken } from '@millrace/client/internal'

type Secret = string | (() => string | Promise<string>)

/**
 * A user name and password, or a token. The password or token can be a function, which is called for each request, so
 * that you can rotate the secret without a restart.
 */
export type RegistryAuth = { readonly username: string; readonly password: Secret } | { readonly token: Secret }

/** Where the registry is, and how to connect to it. */
export interface RegistryConnection {
  /**
   * The URL of the registry, or several URLs of one cluster, which are tried in turn. They may include a path, a user
   * and a password.
   */
  readonly url: string | readonly string[]
  /**
   * The options with which the application connects to the Kafka cluster. Their CAs and credentials are also used for
   * the registry, unless you specify separate ones. The cluster's password or token is sent only over HTTPS or to
   * localhost.
   */
  readonly connection?: Partial<ConnectionOptions>
  /** The credentials for the registry. Default: those in `url`, or else those of `connection`. */
  readonly auth?: RegistryAuth
  /**
   * The trusted CAs and the client certificate for HTTPS, as for `createClient`. Default: those of `connection`, or
   * Node's default CAs.
   */
  readonly tls?: TlsOptions
  /** Additional headers of each request. */
  readonly headers?: Readonly<Record<string, string>>
  /** The timeout for each request. It also applies to each call of the password or token function. Default 10 s. */
  readonly requestTimeoutMs?: number
  /** How many times all URLs are retried after a retriable failure. Default 3. */
  readonly retries?: number
}

/** One URL of the registry, with the security options that apply to it. */
export interface RegistryServer {
  readonly base: string
  readonly auth: RegistryAuth | null
  readonly tls: TlsOptions | undefined
}

/**
 * Determines the credentials and TLS options for each registry URL. Throws `MillraceError` CONFIG_INVALID if an option
 * would have no effect, or if the Kafka credentials in `connection` would be sent unencrypted to another host.
 */
export function registryServers(options: RegistryConnection): readonly RegistryServer[] {
  const urls = (typeof options.url === 'string' ? options.url.split(',') : options.url).map(parseUrl)
  if (options.tls !== undefined && !urls.some(({ protocol }) => protocol === 'https:'))
    throw invalid(
      'TLS options are set, but the URL begins with http://',
      'Use an https:// URL, or remove the TLS options.',
    )
  const tls = options.tls ?? clusterTls(options.connection?.tls)
  return urls.map((url) => ({
    base: `${url.protocol}//${url.host}${url.pathname.replace(/\/+$/, '')}`,
    auth: credentials(url, options),
    tls,
  }))
}

/** Converts SASL credentials to HTTP credentials. */
export function saslCredentials(sasl: SaslOptions): RegistryAuth {
  return sasl.mechanism === 'OAUTHBEARER' ? { token: sasl.token } : { username: sasl.username, password: sasl.password }
}

/** Splits `USER:PASSWORD`. */
export function userInfo(text: string): RegistryAuth {
  const [username = '', password = ''] = text.split(/:(.*)/s)
  return { username, password }
}

function credentials(url: URL, { auth, headers = {}, connection }: RegistryConnection): RegistryAuth | null {
  const inUrl = credentialsInUrl(url)
  const hasHeader = Object.keys(headers).some((name) => name.toLowerCase() === 'authorization')
  const given = [auth !== undefined && 'auth', inUrl !== null && 'the URL', hasHeader && 'headers'].filter(Boolean)
  if (given.length > 1) throw invalid(`there are credentials in ${given.join(' and in ')}`, 'Keep only one of them.')
  if (given.length === 1) return auth ?? (inUrl === null ? null : userInfo(inUrl))
  const sasl = passwordOrToken(connection?.sasl)
  if (sasl === null) return null
  if (!isUnencryptedUrl(url)) return saslCredentials(sasl)
  throw invalid(
    `the cluster's credentials would be sent to http://${url.host} without encryption`,
    'Use an https:// URL. On a trusted network, set auth, or basic.auth.credentials.source in a properties file: SASL_INHERIT sends these credentials, and URL sends only those in the URL.',
  )
}

/** Returns the cluster's TLS options without `servername`, which applies only to the brokers. */
function clusterTls(tls: ConnectionOptions['tls']): TlsOptions | undefined {
  if (typeof tls !== 'object' || tls === null) return undefined
  const { servername: _, ...shared } = tls
  return shared
}

function parseUrl(text: string): URL {
  const url = URL.parse(text.trim())
  if (url !== null && /^https?:$/.test(url.protocol)) return url
  const shown = text.trim().replace(/[^/]*@/, '…@')
  throw invalid(`url ${JSON.stringify(shown)} is not an HTTP URL`, 'Write it as http://127.0.0.1:8081.')
}

function invalid(problem: string, fix: string): MillraceError {
  return new MillraceError('CONFIG_INVALID', `schemaRegistry: ${problem}`, { fix })
}

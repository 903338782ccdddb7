import { createHash } from 'node:crypto'
import { ErrorCode, type HttpCredentials, readHttpCredentials } from '@millrace/base'
import { type ClientOptions, createClient, KafkaError, type SaslOptions } from '@millrace/client'

/** How long a successful authentication is cached, and so how long an old password keeps working. */
const VALID_MS = 60_000
const CHECK_MS = 15_000
/** Each check costs the cluster a SASL authentication. */
const MAX_CHECKS = 16
const MAX_CACHED = 1_000

export interface ClusterAuthenticatorParts {
  /** How the server connects to the cluster. */
  readonly connection: ClientOptions & { readonly sasl: SaslOptions }
  /** The token claim that holds the user name, as on the nodes. */
  readonly claim: string
}

/** The user name, or why there is none: the credentials are missing or invalid, or too many authentications are in progress. */
export type AuthenticationResult = { readonly user: string } | { readonly problem: 'needs login' | 'busy' }

/** Authenticates users against the cluster: the nodes check their passwords and tokens, as for any client. */
export class ClusterAuthenticator {
  private readonly parts: ClusterAuthenticatorParts
  /** The checks that are in progress or have succeeded, by a hash of the credentials. */
  private readonly known = new Map<string, { readonly valid: Promise<boolean>; untilMs: number }>()
  private checks = 0

  constructor(parts: ClusterAuthenticatorParts) {
    this.parts = parts
  }

  /** Checks the `Authorization` header of a request. Rejects if the cluster is unavailable. */
  async check(authorization: string | undefined): Promise<AuthenticationResult> {
    const login = readHttpCredentials(authorization, (text) => Buffer.from(text, 'base64').toString())
    return login === null ? { problem: 'needs login' } : this.checkLogin(login)
  }

  /** Checks credentials from another source, such as a form. Rejects if the cluster is unavailable. */
  async checkLogin(login: HttpCredentials): Promise<AuthenticationResult> {
    const sasl = this.saslOf(login)
    if (sasl === null) return { problem: 'needs login' }
    const valid = this.isValid(JSON.stringify(login), sasl)
    if (valid === null) return { problem: 'busy' }
    return (await valid) ? { user: userOf(login, this.parts.claim) } : { problem: 'needs login' }
  }

  /** Null if too many checks are in progress. */
  private isValid(credentials: string, sasl: SaslOptions): Promise<boolean> | null {
    const key = createHash('sha256').update(credentials).digest('base64')
    const known = this.known.get(key)
    if (known !== undefined && known.untilMs > performance.now()) return known.valid
    if (this.checks >= MAX_CHECKS) return null
    const valid = this.authenticate(sasl)
    const entry = { valid, untilMs: Infinity }
    if (this.known.size >= MAX_CACHED) this.known.clear()
    this.known.set(key, entry)
    valid.then(
      (isValid) => {
        entry.untilMs = performance.now() + VALID_MS
        if (!isValid) this.known.delete(key)
      },
      () => this.known.delete(key),
    )
    return valid
  }

  private async authenticate(sasl: SaslOptions): Promise<boolean> {
    this.checks++
    try {
      await using client = createClient({ ...this.parts.connection, sasl })
      await client.admin.describeCluster({ timeoutMs: CHECK_MS })
      return true
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
      // The credentials are valid, but the user is not authorized to describe the cluster.
      if (error.code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return true
      if (REJECTED.includes(error.code)) return false
      throw error
    } finally {
      this.checks--
    }
  }

  /** Null if the credentials map to no SASL mechanism of the cluster. */
  private saslOf(login: HttpCredentials): SaslOptions | null {
    const { mechanism } = this.parts.connection.sasl
    if (login.scheme === 'bearer') return { mechanism: 'OAUTHBEARER', token: () => login.token }
    if (login.scheme !== 'basic' || mechanism === 'OAUTHBEARER' || login.user === '' || login.password === '')
      return null
    return { mechanism, username: login.user, password: login.password }
  }
}

const REJECTED: readonly ErrorCode[] = [ErrorCode.SASL_AUTHENTICATION_FAILED, ErrorCode.UNSUPPORTED_SASL_MECHANISM]

/** The name in a token is trusted only because the cluster has accepted the token. */
function userOf(login: HttpCredentials, claim: string): string {
  if (login.scheme === 'basic') return login.user
  if (login.scheme !== 'bearer') return ''
  try {
    const claims = JSON.parse(Buffer.from(login.token.split('.')[1] ?? '', 'base64url').toString()) as object
    const name = (claims as Readonly<Record<string, unknown>>)[claim]
    return typeof name === 'string' ? name : ''
  } catch {
    return ''
  }
}

import { createHash } from 'node:crypto'
import { ErrorCode, type HttpLogin, readHttpLogin } from '@millrace/base'
import { type ClientOptions, createClient, KafkaError, type SaslOptions } from '@millrace/client'

/** How long a successful authentication is cached, and so how long an old password keeps working. */
const VALID_MS = 60_000
const CHECK_MS = 15_000
/** Each check costs the cluster a SASL authentication. */
const MAX_CHECKS = 16
const MAX_KNOWN = 1_000

export interface ClusterLoginParts {
  /** How the server connects to the cluster. */
  readonly connection: ClientOptions & { readonly sasl: SaslOptions }
  /** The token claim that holds the user name, as on the nodes. */
  readonly claim: string
}

/** The user name, or why there is none: the credentials are missing or invalid, or too many authentications are in progress. */
export type CheckedLogin = { readonly user: string } | { readonly problem: 'needs login' | 'busy' }

/** Authenticates users against the cluster: the nodes check their passwords and tokens, as for any client. */
export class ClusterLogins {
  private readonly parts: ClusterLoginParts
  /** The checks that are in progress or have succeeded, by a hash of the credentials. */
  private readonly known = new Map<string, { readonly right: Promise<boolean>; untilMs: number }>()
  private checks = 0

  constructor(parts: ClusterLoginParts) {
    this.parts = parts
  }

  /** Checks the `Authorization` header of a request. Rejects if the cluster is unavailable. */
  async check(authorization: string | undefined): Promise<CheckedLogin> {
    const login = readHttpLogin(authorization, (text) => Buffer.from(text, 'base64').toString())
    return login === null ? { problem: 'needs login' } : this.checkLogin(login)
  }

  /** Checks credentials from another source, such as a form. Rejects if the cluster is unavailable. */
  async checkLogin(login: HttpLogin): Promise<CheckedLogin> {
    const sasl = this.saslOf(login)
    if (sasl === null) return { problem: 'needs login' }
    const right = this.isRight(JSON.stringify(login), sasl)
    if (right === null) return { problem: 'busy' }
    return (await right) ? { user: userOf(login, this.parts.claim) } : { problem: 'needs login' }
  }

  /** Null if too many checks are in progress. */
  private isRight(credentials: string, sasl: SaslOptions): Promise<boolean> | null {
    const key = createHash('sha256').update(credentials).digest('base64')
    const known = this.known.get(key)
    if (known !== undefined && known.untilMs > performance.now()) return known.right
    if (this.checks >= MAX_CHECKS) return null
    const right = this.logIn(sasl)
    const entry = { right, untilMs: Infinity }
    if (this.known.size >= MAX_KNOWN) this.known.clear()
    this.known.set(key, entry)
    right.then(
      (isRight) => {
        entry.untilMs = performance.now() + VALID_MS
        if (!isRight) this.known.delete(key)
      },
      () => this.known.delete(key),
    )
    return right
  }

  private async logIn(sasl: SaslOptions): Promise<boolean> {
    this.checks++
    try {
      await using client = createClient({ ...this.parts.connection, sasl })
      await client.admin.describeCluster({ timeoutMs: CHECK_MS })
      return true
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
      // The credentials are valid, but the user is not authorized to describe the cluster.
      if (error.code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return true
      if (REFUSED.includes(error.code)) return false
      throw error
    } finally {
      this.checks--
    }
  }

  /** Null if the credentials map to no SASL mechanism of the cluster. */
  private saslOf(login: HttpLogin): SaslOptions | null {
    const { mechanism } = this.parts.connection.sasl
    if (login.scheme === 'bearer') return { mechanism: 'OAUTHBEARER', token: () => login.token }
    if (login.scheme !== 'basic' || mechanism === 'OAUTHBEARER' || login.user === '' || login.password === '')
      return null
    return { mechanism, username: login.user, password: login.password }
  }
}

const REFUSED: readonly ErrorCode[] = [ErrorCode.SASL_AUTHENTICATION_FAILED, ErrorCode.UNSUPPORTED_SASL_MECHANISM]

/** The name in a token is trusted only because the cluster has accepted the token. */
function userOf(login: HttpLogin, claim: string): string {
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

import { createHash } from 'node:crypto'
import { ErrorCode, type HttpLogin, readHttpLogin } from '@millrace/base'
import { type ClientOptions, createClient, KafkaError, type SaslOptions } from '@millrace/client'

/** How long a login counts, and so how long a user can still do something whose password was changed. */
const VALID_MS = 60_000
const CHECK_MS = 15_000
/** Each check costs the cluster a login. */
const MAX_CHECKS = 16
const MAX_KNOWN = 1_000

export interface ClusterLoginParts {
  /** How the server connects to the cluster. */
  readonly connection: ClientOptions & { readonly sasl: SaslOptions }
  /** What names the user in a token, as on the nodes. */
  readonly claim: string
}

/** The name of the user, or why there is none: the credentials are missing or wrong, or too many users log in at the same time. */
export type CheckedLogin = { readonly user: string } | { readonly problem: 'needs login' | 'busy' }

/** Lets the users of the cluster log in: the nodes check their passwords and tokens, as for any client. */
export class ClusterLogins {
  private readonly parts: ClusterLoginParts
  /** The checks that are under way or have succeeded, by a hash of the credentials. */
  private readonly known = new Map<string, { readonly right: Promise<boolean>; untilMs: number }>()
  private checks = 0

  constructor(parts: ClusterLoginParts) {
    this.parts = parts
  }

  /** Checks the header `Authorization` of a request. Rejects if the cluster cannot be asked. */
  async check(authorization: string | undefined): Promise<CheckedLogin> {
    const login = readHttpLogin(authorization, (text) => Buffer.from(text, 'base64').toString())
    return login === null ? { problem: 'needs login' } : this.checkLogin(login)
  }

  /** Checks what somebody has given in another way, such as in a form. Rejects if the cluster cannot be asked. */
  async checkLogin(login: HttpLogin): Promise<CheckedLogin> {
    const sasl = this.saslOf(login)
    if (sasl === null) return { problem: 'needs login' }
    const right = this.isRight(JSON.stringify(login), sasl)
    if (right === null) return { problem: 'busy' }
    return (await right) ? { user: userOf(login, this.parts.claim) } : { problem: 'needs login' }
  }

  /** Null if too many logins are being checked. */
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
      // The login was right, but the user may not see the cluster.
      if (error.code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return true
      if (REFUSED.includes(error.code)) return false
      throw error
    } finally {
      this.checks--
    }
  }

  /** Null if the cluster has no such login. */
  private saslOf(login: HttpLogin): SaslOptions | null {
    const { mechanism } = this.parts.connection.sasl
    if (login.scheme === 'bearer') return { mechanism: 'OAUTHBEARER', token: () => login.token }
    if (login.scheme !== 'basic' || mechanism === 'OAUTHBEARER' || login.user === '' || login.password === '')
      return null
    return { mechanism, username: login.user, password: login.password }
  }
}

const REFUSED: readonly ErrorCode[] = [ErrorCode.SASL_AUTHENTICATION_FAILED, ErrorCode.UNSUPPORTED_SASL_MECHANISM]

/** The name in a token counts only because the cluster has accepted the token. */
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

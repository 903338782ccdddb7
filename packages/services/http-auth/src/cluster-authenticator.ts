import { createHash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { ErrorCode, type HttpCredentials, MillraceError, readHttpCredentials } from '@millrace/base'
import { type ConnectionOptions, createClient, KafkaError, type SaslOptions } from '@millrace/client'

/** How long a password is accepted without asking the cluster again, and so how long a revoked one keeps working. */
const FRESH_MS = 1_000
/** How long a token is cached, and how long a known password is accepted while the cluster does not respond. */
const VALID_MS = 60_000
/** How long a request with a known password waits for the cluster to confirm it. */
const RECHECK_MS = 1_000
const CHECK_MS = 15_000
/** Limits concurrent checks, because each costs the cluster a SASL authentication. */
const MAX_CHECKS = 16
const MAX_CACHED = 1_000

/** The claims that usually hold a user name, which are tried first. */
const NAME_CLAIMS = ['sub', 'azp', 'client_id', 'preferred_username', 'email', 'appid', 'upn']
const MAX_CLAIMS = 24
/** What all brokers accept as a SASL authorization ID: printable ASCII without `,` and `=`. */
const AUTHORIZATION_ID = /^[ -+\--<>-~]+$/

/**
 * The SASL mechanisms for checking user passwords when the server's own connection uses a token. The first mechanism
 * that the cluster has enabled is used.
 */
const PASSWORD_MECHANISMS = ['SCRAM-SHA-512', 'SCRAM-SHA-256', 'PLAIN'] as const

export interface ClusterAuthenticatorOptions {
  /**
   * The server's own connection options, which must include `sasl`. User passwords are checked with the same mechanism,
   * unless it is OAUTHBEARER.
   */
  readonly connection: ConnectionOptions
  /**
   * The brokers' `sasl.oauthbearer.sub.claim.name`, if known. The claim is normally detected by trying each value in
   * the token as the SASL authorization ID. This option is needed only if that fails, for example for user names that
   * contain `,`, `=` or non-ASCII characters.
   */
  readonly claim?: string | undefined
}

/**
 * The authenticated user's name, or the reason for failure. `needs login` means that the credentials are missing or
 * invalid. `busy` means that too many authentications are in progress.
 */
export type AuthenticationResult = { readonly user: string } | { readonly problem: 'needs login' | 'busy' }

interface Accepted {
  readonly user: string
  /** When the cluster must be asked again. */
  readonly freshUntilMs: number
  readonly validUntilMs: number
}

interface Check {
  /** Resolves with the user name, or with null if the credentials are invalid. */
  readonly user: Promise<string | null>
  /** Resolves with true if the cluster rejects the credentials within `RECHECK_MS`, and otherwise with false. */
  readonly isRejected: Promise<boolean>
}

/** Authenticates users against the cluster: the nodes check their passwords and tokens, as for any client. */
export class ClusterAuthenticator {
  private readonly connection: ConnectionOptions
  private readonly mechanisms: readonly (typeof PASSWORD_MECHANISMS)[number][]
  /** The credentials that the cluster has accepted, by their hash. */
  private readonly accepted = new Map<string, Accepted>()
  /** The hashes of credentials that the cluster has rejected, perhaps too late for the request that asked. */
  private readonly rejected = new Set<string>()
  /** The checks in progress, by a hash of the credentials. */
  private readonly checks = new Map<string, Check>()
  /** The claim that holds the user name, as configured or as last confirmed by the cluster. */
  private claim: string | undefined

  constructor({ connection, claim }: ClusterAuthenticatorOptions) {
    if (!connection.sasl)
      throw new MillraceError('CONFIG_INVALID', 'Users can log in only if the cluster has SASL authentication.', {
        fix: 'Give the server credentials of its own: security.protocol=SASL_SSL, sasl.mechanism and sasl.jaas.config.',
      })
    this.connection = connection
    const { sasl, tls } = connection
    // PLAIN sends the password in clear text, so fall back to it only over TLS.
    this.mechanisms =
      'password' in sasl ? [sasl.mechanism] : PASSWORD_MECHANISMS.filter((mechanism) => mechanism !== 'PLAIN' || tls)
    this.claim = claim
  }

  /** Checks the `Authorization` header of a request. Rejects if the cluster is unavailable. */
  async check(authorization: string | undefined): Promise<AuthenticationResult> {
    const login = readHttpCredentials(authorization, (text) => Buffer.from(text, 'base64').toString())
    return login === null ? { problem: 'needs login' } : this.checkLogin(login)
  }

  /** Checks credentials from another source, such as a form. Rejects if the cluster is unavailable. */
  async checkLogin(login: HttpCredentials): Promise<AuthenticationResult> {
    if (login.scheme === 'other') return { problem: 'needs login' }
    const known = this.accepted.get(cacheKey(login))
    if (known !== undefined && known.validUntilMs > performance.now())
      return (await this.isRevoked(login)) ? { problem: 'needs login' } : { user: known.user }
    const check = this.startCheck(login)
    if (check === null) return { problem: 'busy' }
    const user = await check.user
    return user === null ? { problem: 'needs login' } : { user }
  }

  /**
   * Whether the cluster rejects credentials that it once accepted. If it does not respond within a second, its last
   * answer stands.
   */
  async isRevoked(login: Login): Promise<boolean> {
    if (this.rejected.has(cacheKey(login))) return true
    if ((this.accepted.get(cacheKey(login))?.freshUntilMs ?? 0) > performance.now()) return false
    return this.startCheck(login)?.isRejected ?? false
  }

  /** Starts a check, or joins one of the same credentials. Returns null if too many checks are in progress. */
  private startCheck(login: Login): Check | null {
    const key = cacheKey(login)
    const running = this.checks.get(key)
    if (running !== undefined || this.checks.size >= MAX_CHECKS) return running ?? null
    const user = this.askCluster(login, key).finally(() => this.checks.delete(key))
    const rejection = user.then((name) => name === null).catch(() => false)
    const check = { user, isRejected: Promise.race([rejection, sleep(RECHECK_MS, false, { ref: false })]) }
    this.checks.set(key, check)
    return check
  }

  private async askCluster(login: Login, key: string): Promise<string | null> {
    const user = await (login.scheme === 'basic' ? this.passwordUser(login) : this.tokenUser(login.token))
    this.accepted.delete(key)
    this.rejected.delete(key)
    if (user === null) {
      if (this.rejected.size >= MAX_CACHED) this.rejected.clear()
      this.rejected.add(key)
      return null
    }
    if (this.accepted.size >= MAX_CACHED) this.accepted.clear()
    const nowMs = performance.now()
    const validUntilMs = nowMs + Math.min(VALID_MS, remainingMs(login))
    const freshUntilMs = login.scheme === 'basic' ? nowMs + FRESH_MS : validUntilMs
    this.accepted.set(key, { user, freshUntilMs, validUntilMs })
    return user
  }

  private async passwordUser({ user, password }: Extract<Login, { scheme: 'basic' }>): Promise<string | null> {
    // Reject NUL characters, which PLAIN uses as its field separator.
    if (user === '' || password === '' || `${user}${password}`.includes('\0')) return null
    for (const mechanism of this.mechanisms) {
      const outcome = await this.attempt({ mechanism, username: user, password })
      if (outcome !== 'unsupported') return outcome === 'accepted' ? user : null
    }
    return null
  }

  /**
   * Finds the user name that the brokers derive from a token. Brokers do not report that name, but they reject a login
   * whose SASL authorization ID is any other name (RFC 7628). So this tries the token's claims as the authorization ID
   * until one is accepted.
   */
  private async tokenUser(token: string): Promise<string | null> {
    const sasl = { mechanism: 'OAUTHBEARER', token: () => token } as const
    const names = possibleNames(token, this.claim)
    const configured = names.find(([claim]) => claim === this.claim)?.[1]
    const candidates = names.filter(([, name]) => AUTHORIZATION_ID.test(name)).slice(0, MAX_CLAIMS)
    for (const [at, [claim, name]] of candidates.entries()) {
      if (await this.authenticate({ ...sasl, authorizationId: name })) {
        // Remember the claim only if no other claim has the same value.
        if (names.filter(([, other]) => other === name).length === 1) this.claim = claim
        return name
      }
      // After the first rejection, try the token without an authorization ID. If that fails too, the token is invalid,
      // and the remaining claims need not be tried.
      if (at === 0 && !(await this.authenticate(sasl))) return null
    }
    if (candidates.length === 0 && !(await this.authenticate(sasl))) return null
    if (configured !== undefined && !AUTHORIZATION_ID.test(configured)) return configured
    const message = 'The cluster accepts the token, but has confirmed none of its claims as the user name.'
    throw new MillraceError('CONFIG_INVALID', message, {
      fix: 'Set sasl.oauthbearer.sub.claim.name in the settings of this server, as on the brokers.',
    })
  }

  private async authenticate(sasl: SaslOptions): Promise<boolean> {
    return (await this.attempt(sasl)) === 'accepted'
  }

  private async attempt(sasl: SaslOptions): Promise<'accepted' | 'rejected' | 'unsupported'> {
    try {
      await using client = createClient({ ...this.connection, sasl })
      await client.admin.describeCluster({ timeoutMs: CHECK_MS })
      return 'accepted'
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
      // The credentials are valid, but the user is not authorized to describe the cluster.
      if (error.code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return 'accepted'
      if (error.code === ErrorCode.SASL_AUTHENTICATION_FAILED) return 'rejected'
      if (error.code === ErrorCode.UNSUPPORTED_SASL_MECHANISM) return 'unsupported'
      throw error
    }
  }
}

type Login = Exclude<HttpCredentials, { readonly scheme: 'other' }>

function cacheKey(login: Login): string {
  return createHash('sha256').update(JSON.stringify(login)).digest('base64')
}

/** Returns a token's string claims, with the most likely user name first. */
function possibleNames(
  token: string,
  expected: string | undefined,
): readonly (readonly [claim: string, name: string])[] {
  const claims = unverifiedClaims(token)
  return [...new Set([...(expected === undefined ? [] : [expected]), ...NAME_CLAIMS, ...Object.keys(claims)])].flatMap(
    (claim) => {
      const name = claims[claim]
      return typeof name === 'string' && name !== '' ? [[claim, name] as const] : []
    },
  )
}

function remainingMs(login: Login): number {
  const expiry = login.scheme === 'bearer' ? unverifiedClaims(login.token)['exp'] : undefined
  return typeof expiry === 'number' ? expiry * 1000 - Date.now() : Infinity
}

/** Decodes a token's claims without verifying it. Returns an empty object if it is not a JWT. */
function unverifiedClaims(token: string): Readonly<Record<string, unknown>> {
  try {
    return { ...(JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString()) as object) }
  } catch {
    return {}
  }
}

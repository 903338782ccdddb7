import type { Logger } from '@millrace/base'
import type { ScramMechanism } from '@millrace/security'

/** The SASL mechanisms with which clients can authenticate. */
export const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'] as const
export type Mechanism = (typeof MECHANISMS)[number]

/** The user of a valid token. */
export interface TokenUser {
  readonly name: string
  readonly expiresAtMs: number
}

/**
 * Verifies a JSON Web Token. If the token is invalid, the promise rejects with the reason. A failure to read the
 * issuer's keys is logged to `log`.
 */
export type VerifyToken = (token: string, log?: Logger) => Promise<TokenUser>

/** How clients authenticate on a listener. */
export interface SaslSettings {
  readonly listener: string
  readonly mechanisms: readonly Mechanism[]
  /** The password of each PLAIN user. */
  readonly plainUsers: ReadonlyMap<string, string>
  /**
   * One bootstrap user per mechanism, who can authenticate without a credential in the metadata log and then create the
   * other users.
   */
  readonly firstUsers: ReadonlyMap<ScramMechanism, { readonly name: string; readonly password: string }>
  /** The token verifier, or null if OAUTHBEARER is not enabled. */
  readonly verifyToken: VerifyToken | null
  /** The lifetime of an authenticated session; 0 means no limit. */
  readonly sessionMs: ReadonlyMap<Mechanism, number>
  /** How long the response to a failed authentication is delayed. */
  readonly failureDelayMs: number
  /** The maximum request size before authentication. */
  readonly maxRequestBytes: number
}

import type { Logger } from '@millrace/base'
import type { ScramMechanism } from '@millrace/security'

/** The SASL mechanisms with which clients can log in. */
export const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'] as const
export type Mechanism = (typeof MECHANISMS)[number]

/** The user of a valid token. */
export interface TokenUser {
  readonly name: string
  readonly expiresAtMs: number
}

/** Checks a JSON Web Token. Rejects with the reason if it is not valid. `log` learns when the keys of the issuer cannot be read. */
export type VerifyToken = (token: string, log?: Logger) => Promise<TokenUser>

/** How clients log in on a listener. */
export interface LoginSettings {
  readonly listener: string
  readonly mechanisms: readonly Mechanism[]
  /** The passwords of the users of PLAIN. */
  readonly plainUsers: ReadonlyMap<string, string>
  /** A user for each mechanism who can log in although the metadata log has no credential for the name, so that there is somebody who can create the others. */
  readonly firstUsers: ReadonlyMap<ScramMechanism, { readonly name: string; readonly password: string }>
  /** Null without OAUTHBEARER. */
  readonly verifyToken: VerifyToken | null
  /** How long a login is valid; 0 means no limit. */
  readonly sessionMs: ReadonlyMap<Mechanism, number>
  /** How long a refused client waits for the answer. */
  readonly failureDelayMs: number
  /** The largest request before the login. */
  readonly maxRequestBytes: number
}

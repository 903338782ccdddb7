import type { ScramLogin } from './scram-users.ts'

/** The result of handling a client message. */
export type SaslStep =
  | { readonly kind: 'challenge'; readonly reply: Uint8Array }
  | {
      readonly kind: 'accepted'
      readonly reply: Uint8Array
      readonly user: string
      /** When the credentials expire, in milliseconds since the Unix epoch. */
      readonly expiresAtMs?: number
      /** The password that was verified, if the cluster can revoke it. */
      readonly login?: ScramLogin
    }
  | Refused

export interface Refused {
  readonly kind: 'refused'
  /** The user name that the client supplied, if known. */
  readonly user: string
  /** The reason to log. The client is told only that authentication failed. */
  readonly reason: string
}

/** One authentication attempt with a SASL mechanism. */
export interface SaslExchange {
  /** Handles the client's next message. If it returns a promise, later messages must wait until that settles. */
  step(message: Uint8Array): SaslStep | Promise<SaslStep>
}

export const NO_AUTH_BYTES = new Uint8Array(0)

export function refused(user: string, reason: string): Refused {
  return { kind: 'refused', user, reason }
}

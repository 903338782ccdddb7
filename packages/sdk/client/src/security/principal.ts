import type { ClientWorld } from '../world.ts'
import type { Authenticator } from './sasl.ts'
import type { TlsConnector } from './tls.ts'

/**
 * Guesses the principal that brokers with default settings derive from these credentials, or returns null. No API can
 * confirm the guess, so it is used only in messages.
 */
export function principal(credentials: {
  readonly authenticator: Authenticator | null
  readonly tls: TlsConnector | null
  readonly world?: Pick<ClientWorld, 'principal'>
}): string | null {
  const { authenticator, tls, world } = credentials
  if (world?.principal !== undefined) return world.principal
  const user =
    authenticator !== null ? authenticator.user() : tls?.hasCertificate === true ? tls.subject() : 'ANONYMOUS'
  return user === null ? null : `User:${user}`
}

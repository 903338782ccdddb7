import type { ByteStreams, World } from '@millrace/base'
import type { PrincipalMapping } from '@millrace/security'
import type { Authenticator } from './authenticator.ts'
import { AuthenticationFailures } from './authentication-failures.ts'

/** How a listener secures its connections and authenticates its clients. */
export interface ListenerSecurity {
  /** The transport to listen on. On a TLS listener, it accepts only TLS connections. */
  readonly streams: Pick<ByteStreams, 'listen'>
  /** The SASL authenticator, or null if the listener has no SASL and principals come from client certificates. */
  readonly authenticator: Authenticator | null
  readonly certificates: PrincipalMapping
  readonly authenticationFailures: AuthenticationFailures
}

/** A listener with the protocol PLAINTEXT: all clients are anonymous. */
export function withoutSecurity(world: World): ListenerSecurity {
  return {
    streams: world.streams,
    authenticator: null,
    certificates: { principalName: () => null },
    authenticationFailures: new AuthenticationFailures(world),
  }
}

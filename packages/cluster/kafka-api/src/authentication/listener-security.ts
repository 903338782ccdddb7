import type { ByteStreams, World } from '@millrace/base'
import type { PrincipalMapping } from '@millrace/security'
import type { Authenticator } from './authenticator.ts'
import { AuthenticationFailures } from './authentication-failures.ts'

/** How a listener secures its connections and authenticates its clients. */
export interface ListenerSecurity {
  /** Accepts only connections with TLS if the listener uses it. */
  readonly streams: Pick<ByteStreams, 'listen'>
  /** Null if clients do not authenticate with SASL. Their principal then comes from their certificate. */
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

import { type ByteStreams, MillraceError, type Tls, type TlsSettings, type World } from '@millrace/base'
import { Authenticator, type ListenerSecurity, type AuthenticationFailures } from '@millrace/kafka-api'
import type { ClusterImage } from '@millrace/metadata'
import type { ListenerProtection, NodeSecurity } from './node-security.ts'

/**
 * Returns a `World` whose inter-node connections use TLS, if that is configured. Rejects if the TLS files are unusable.
 */
export async function withPeerSecurity(world: World, { peers }: NodeSecurity): Promise<World> {
  return peers === null ? world : { ...world, peers: await requireTls(world).peers(peers.tls, peers.nodes) }
}

/** What the listeners of a node need to protect their connections. */
export interface ProtectionDeps {
  readonly world: World
  readonly authenticationFailures: AuthenticationFailures
  readonly image: () => ClusterImage
}

/** Loads the keystores of a listener, and prepares its authentication. */
export async function openProtection(
  { tls, login, certificates }: ListenerProtection,
  { world, authenticationFailures, image }: ProtectionDeps,
): Promise<ListenerSecurity> {
  return {
    streams: await listenerStreams(world, tls),
    authenticator: login === null ? null : new Authenticator(world, login, image),
    certificates,
    authenticationFailures,
  }
}

/** The streams of a listener, encrypted unless `tls` is null. */
export function listenerStreams(world: World, tls: TlsSettings | null): Promise<Pick<ByteStreams, 'listen'>> {
  return tls === null ? Promise.resolve(world.streams) : requireTls(world).streams(tls)
}

function requireTls({ tls }: World): Tls {
  if (tls !== undefined) return tls
  throw new MillraceError(
    'CONFIG_INVALID',
    'This node cannot use TLS, because it is embedded in another application.',
    {
      fix: 'Use PLAINTEXT or SASL_PLAINTEXT in listener.security.protocol.map, or run the node with "millrace server".',
    },
  )
}

import {
  type ByteStreams,
  type ListenerCertificate,
  type Logger,
  MillraceError,
  type NodeCertificates,
  type Peers,
  type RateLimitedLog,
  type Tls,
  type TlsSettings,
} from '@millrace/base'
import { formatSubject } from '@millrace/certificates'
import { GrpcPeers } from '../peers/grpc-peers.ts'
import type { TcpOptions } from '../streams/tcp-streams.ts'
import { HANDSHAKE_LIMITS, type HandshakeLimits } from './handshakes.ts'
import { KeyWatch } from './key-watch.ts'
import { PeerSecurity } from './peer-security.ts'
import { SecureStreams } from './secure-streams.ts'

export type TlsOptions = TcpOptions & Partial<HandshakeLimits>

/** TLS with Node's own implementation, OpenSSL. */
export class NodeTls implements Tls {
  private readonly log: Logger
  private readonly limited: RateLimitedLog
  private readonly maxConnections: number
  private readonly limits: HandshakeLimits
  private readonly keys = new Set<KeyWatch>()

  constructor(log: Logger, limited: RateLimitedLog, options: TlsOptions = {}) {
    this.log = log
    this.limited = limited
    const { maxConnections = Infinity, ...limits } = options
    this.maxConnections = maxConnections
    this.limits = { ...HANDSHAKE_LIMITS, ...limits }
  }

  async streams(settings: TlsSettings): Promise<Pick<ByteStreams, 'listen'>> {
    const keys = await this.open(settings, null)
    const { limited: log, maxConnections, limits } = this
    return new SecureStreams({ settings, keys, log, maxConnections, limits })
  }

  async peers(settings: TlsSettings, nodes: NodeCertificates): Promise<Peers> {
    const keys = await this.open(settings, nodes)
    const subject = formatSubject(keys.certificate)
    if (!nodes.isNode(subject))
      throw new MillraceError(
        'CONFIG_INVALID',
        `The certificate of this node is for ${subject}, which is not in peer.principals, so no other node would accept it.`,
        {
          fix: `Add User:${subject} to peer.principals on all nodes, or the name that ssl.principal.mapping.rules maps it to.`,
        },
      )
    return new GrpcPeers(
      this.limited,
      new PeerSecurity({ settings, keys, nodes, log: this.limited, limits: this.limits }),
    )
  }

  certificates(): readonly ListenerCertificate[] {
    const ends = new Map<string, number>()
    for (const { settings, endMs, isInUse } of this.keys)
      if (isInUse) ends.set(settings.listener, Math.min(endMs, ends.get(settings.listener) ?? Infinity))
    return Array.from(ends, ([listener, endMs]) => ({ listener, endMs }))
  }

  private async open(settings: TlsSettings, nodes: NodeCertificates | null): Promise<KeyWatch> {
    const keys = await KeyWatch.open({ settings, log: this.log, nodes })
    this.keys.add(keys)
    return keys
  }
}

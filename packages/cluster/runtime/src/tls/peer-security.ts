import { X509Certificate } from 'node:crypto'
import { createServer, isIP, type Server } from 'node:net'
import { checkServerIdentity, type PeerCertificate, type TLSSocket } from 'node:tls'
import { type ChannelCredentials, type ChannelOptions, credentials } from '@grpc/grpc-js'
import type { Address, NodeCertificates, RateLimitedLog, TlsSettings } from '@millrace/base'
import { formatSubject } from '@millrace/certificates'
import { type HandshakeLimits, Handshakes } from './handshakes.ts'
import type { KeyWatch } from './key-watch.ts'

const HTTP2 = 'h2'

/** What {@link PeerSecurity} needs. */
export interface PeerSecurityDeps {
  readonly settings: TlsSettings
  readonly keys: KeyWatch
  readonly nodes: NodeCertificates
  readonly log: RateLimitedLog
  readonly limits: HandshakeLimits
}

/** The gRPC credentials and matching channel options for connecting to another node. */
export interface ChannelSecurity {
  readonly credentials: ChannelCredentials
  readonly options: ChannelOptions
}

/**
 * TLS between nodes. Each side must present a valid certificate whose subject identifies a node. The subject matters
 * because the same CA may also issue client certificates. The certificate is checked before gRPC receives the
 * connection.
 */
export class PeerSecurity {
  private readonly deps: PeerSecurityDeps

  constructor(deps: PeerSecurityDeps) {
    this.deps = deps
  }

  /** Creates a TLS server that calls `accept` only for connections with a node certificate. */
  createServer(accept: (socket: TLSSocket) => void): Server {
    const { keys, log, settings } = this.deps
    const options = { ALPNProtocols: [HTTP2], requestCert: true, rejectUnauthorized: true }
    const handshakes = new Handshakes({ ...this.deps, listener: settings.listener, options })
    const encrypted = (socket: TLSSocket): void => {
      const problem = this.problemWith(socket)
      if (problem === null) return accept(socket)
      log.warn(
        'not a node',
        { remote: socket.remoteAddress, reason: problem },
        'closed a connection that does not come from a node',
      )
      socket.destroy()
    }
    const server = createServer({ noDelay: true }, (socket) => {
      socket.on('error', () => {})
      handshakes.begin(socket, encrypted)
    })
    const changed = (): void => handshakes.keysChanged()
    server.on('listening', () => keys.start(changed))
    server.on('close', () => keys.stop(changed))
    return server
  }

  channelTo({ host }: Address): ChannelSecurity {
    return {
      credentials: credentials.createFromSecureContext(this.deps.keys.context, {
        checkServerIdentity: (_name, certificate) => this.checkServer(host, certificate),
      }),
      // SNI does not allow IP addresses. The certificate is still verified against the address.
      options: isIP(host) === 0 ? {} : { 'grpc.ssl_target_name_override': 'node' },
    }
  }

  private problemWith(socket: TLSSocket): string | null {
    const certificate = socket.getPeerX509Certificate()
    if (certificate === undefined || !socket.authorized) return 'it has no valid certificate'
    if (socket.alpnProtocol !== HTTP2) return 'it did not negotiate HTTP/2'
    return this.subjectProblem(certificate)
  }

  private checkServer(host: string, certificate: PeerCertificate): Error | undefined {
    const mismatch = this.deps.nodes.checkHost ? checkServerIdentity(host, certificate) : undefined
    if (mismatch !== undefined) return mismatch
    const problem = this.subjectProblem(new X509Certificate(certificate.raw))
    return problem === null ? undefined : new Error(`${host} is not a node: ${problem}`)
  }

  private subjectProblem(certificate: X509Certificate): string | null {
    const subject = formatSubject(certificate)
    return this.deps.nodes.isNode(subject) ? null : `its certificate is for ${subject}, which is not in peer.principals`
  }
}

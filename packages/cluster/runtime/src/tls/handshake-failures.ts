import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { RateLimitedLog } from '@millrace/base'
import { formatSubject } from '@millrace/certificates'

/** Maps OpenSSL error codes to the mistake that the peer most likely made. */
const REASONS: readonly (readonly [code: RegExp, reason: string])[] = [
  [
    /HTTP_REQUEST|WRONG_VERSION_NUMBER|PACKET_LENGTH|UNEXPECTED_MESSAGE/,
    'it does not use TLS; clients need security.protocol=SSL or SASL_SSL',
  ],
  [
    /UNSUPPORTED_PROTOCOL|PROTOCOL_VERSION|NO_SHARED_CIPHER/,
    'it offers no TLS version or cipher suite that the listener accepts',
  ],
  [/PEER_DID_NOT_RETURN/, 'it sent no certificate, which ssl.client.auth=required requires'],
  [
    /UNKNOWN_CA|BAD_CERTIFICATE|CERTIFICATE_UNKNOWN|CERTIFICATE_EXPIRED/,
    'it does not accept the certificate of this node; check its truststore',
  ],
]

type EndedSocket = TLSSocket & { readonly _parent?: Socket }

/**
 * Closes a connection after a failed handshake, because Node leaves it open after a timeout. Logs each kind of error at
 * most once in ten seconds, with the number of suppressed messages.
 */
export function closeAfterFailure(
  log: RateLimitedLog,
  listener: string,
  error: NodeJS.ErrnoException,
  socket: Socket,
): void {
  const authorizationError = (socket as TLSSocket).authorizationError ?? null
  // If the certificate was rejected, Node has already closed the TLS socket, so take the address from the underlying
  // socket.
  const remote = socket.remoteAddress ?? (socket as EndedSocket)._parent?.remoteAddress
  const certificate = (socket as TLSSocket).getPeerX509Certificate()
  socket.destroy()
  // Do not log port probes, which connect and send nothing.
  if (authorizationError === null && error.code === 'ECONNRESET' && socket.bytesRead === 0) return
  const code = authorizationError === null ? (error.code ?? '') : String(authorizationError)
  const [, reason = error.message] =
    authorizationError === null
      ? (REASONS.find(([pattern]) => pattern.test(code)) ?? [])
      : [code, `its certificate was rejected: ${code}`]
  log.warn(
    `tls/${listener}/${code.slice(0, 60)}`,
    { listener, remote, ...(certificate !== undefined && { certificate: formatSubject(certificate) }), reason },
    'closed a connection whose TLS handshake failed',
  )
}

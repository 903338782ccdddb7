import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { RateLimitedLog } from '@millrace/base'
import { subjectOf } from './distinguished-name.ts'

/** What the other side probably did wrong, by the code of OpenSSL's error. */
const REASONS: readonly (readonly [code: RegExp, reason: string])[] = [
  [
    /HTTP_REQUEST|WRONG_VERSION_NUMBER|PACKET_LENGTH|UNEXPECTED_MESSAGE/,
    'it does not use TLS; clients need security.protocol=SSL or SASL_SSL',
  ],
  [
    /UNSUPPORTED_PROTOCOL|PROTOCOL_VERSION|NO_SHARED_CIPHER/,
    'it has no version or cipher suite of TLS that the listener accepts',
  ],
  [/PEER_DID_NOT_RETURN/, 'it sent no certificate, which ssl.client.auth=required asks for'],
  [
    /UNKNOWN_CA|BAD_CERTIFICATE|CERTIFICATE_UNKNOWN|CERTIFICATE_EXPIRED/,
    'it does not accept the certificate of this node; check its truststore',
  ],
]

type EndedSocket = TLSSocket & { readonly _parent?: Socket }

/**
 * Closes a connection whose handshake failed: Node leaves one open whose handshake only took too long. Logs a line for each kind of error in ten seconds,
 * with the number of the others.
 */
export function closeAfterFailure(
  log: RateLimitedLog,
  listener: string,
  error: NodeJS.ErrnoException,
  socket: Socket,
): void {
  const authorizationError = (socket as TLSSocket).authorizationError ?? null
  // Node has ended a socket with a refused certificate already. The connection below it still knows its address.
  const remote = socket.remoteAddress ?? (socket as EndedSocket)._parent?.remoteAddress
  const certificate = (socket as TLSSocket).getPeerX509Certificate()
  socket.destroy()
  // Programs that check whether the port is open connect and say nothing.
  if (authorizationError === null && error.code === 'ECONNRESET' && socket.bytesRead === 0) return
  const code = authorizationError === null ? (error.code ?? '') : String(authorizationError)
  const [, reason = error.message] =
    authorizationError === null
      ? (REASONS.find(([pattern]) => pattern.test(code)) ?? [])
      : [code, `its certificate is not accepted: ${code}`]
  log.warn(
    `tls/${listener}/${code.slice(0, 60)}`,
    { listener, remote, ...(certificate !== undefined && { certificate: subjectOf(certificate) }), reason },
    'closed a connection that could not be encrypted',
  )
}

import { ErrorCode } from '@millrace/base'
import type {
  SaslAuthenticateRequest,
  SaslAuthenticateResponse,
  SaslHandshakeRequest,
  SaslHandshakeResponse,
} from '@millrace/protocol'
import type { Exchange } from '../connections/exchange.ts'
import { NO_AUTH_BYTES } from './sasl-exchange.ts'

/**
 * Starts authentication with a SASL mechanism. A listener without SASL responds with ILLEGAL_SASL_STATE, as in Kafka.
 */
export function saslHandshake(exchange: Exchange<SaslHandshakeResponse>, { mechanism }: SaslHandshakeRequest): void {
  const { sasl } = exchange.connection
  if (sasl === null) exchange.respond({ errorCode: ErrorCode.ILLEGAL_SASL_STATE, mechanisms: [] })
  else sasl.handshake(exchange, mechanism)
}

/**
 * Handles the next SASL message. The response carries the mechanism's reply and, after success, the session lifetime
 * (KIP-368).
 */
export function saslAuthenticate(
  exchange: Exchange<SaslAuthenticateResponse>,
  { authBytes }: SaslAuthenticateRequest,
): void {
  const { sasl } = exchange.connection
  if (sasl !== null) return sasl.authenticate(exchange, authBytes)
  const errorMessage = 'this listener does not use SASL authentication'
  exchange.respond({
    errorCode: ErrorCode.ILLEGAL_SASL_STATE,
    errorMessage,
    authBytes: NO_AUTH_BYTES,
    sessionLifetimeMs: 0,
  })
}

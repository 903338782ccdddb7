import { ErrorCode } from '@millrace/base'
import type {
  SaslAuthenticateRequest,
  SaslAuthenticateResponse,
  SaslHandshakeRequest,
  SaslHandshakeResponse,
} from '@millrace/protocol'
import type { Exchange } from '../connections/exchange.ts'
import { NO_ANSWER } from './sasl-exchange.ts'

/** Starts authentication with a SASL mechanism. A listener without SASL responds with ILLEGAL_SASL_STATE, as in Kafka. */
export function saslHandshake(exchange: Exchange<SaslHandshakeResponse>, { mechanism }: SaslHandshakeRequest): void {
  const { login } = exchange.connection
  if (login === null) exchange.respond({ errorCode: ErrorCode.ILLEGAL_SASL_STATE, mechanisms: [] })
  else login.handshake(exchange, mechanism)
}

/** Handles the next SASL message. The response carries the mechanism's reply and, after success, the session lifetime (KIP-368). */
export function saslAuthenticate(
  exchange: Exchange<SaslAuthenticateResponse>,
  { authBytes }: SaslAuthenticateRequest,
): void {
  const { login } = exchange.connection
  if (login !== null) return login.authenticate(exchange, authBytes, (response) => exchange.respond(response))
  const errorMessage = 'this listener does not use SASL authentication'
  exchange.respond({
    errorCode: ErrorCode.ILLEGAL_SASL_STATE,
    errorMessage,
    authBytes: NO_ANSWER,
    sessionLifetimeMs: 0,
  })
}

import { ErrorCode } from '@millrace/base'
import type {
  SaslAuthenticateRequest,
  SaslAuthenticateResponse,
  SaslHandshakeRequest,
  SaslHandshakeResponse,
} from '@millrace/protocol'
import type { Exchange } from '../connections/exchange.ts'
import { NO_ANSWER } from './sasl-exchange.ts'

/** Begins a login with a SASL mechanism. On a listener without SASL it is answered with ILLEGAL_SASL_STATE, as in Kafka. */
export function saslHandshake(exchange: Exchange<SaslHandshakeResponse>, { mechanism }: SaslHandshakeRequest): void {
  const { login } = exchange.connection
  if (login === null) exchange.respond({ errorCode: ErrorCode.ILLEGAL_SASL_STATE, mechanisms: [] })
  else login.handshake(exchange, mechanism)
}

/** Takes the next message of a login. The response has what the mechanism answers, and after a login how long it is valid (KIP-368). */
export function saslAuthenticate(
  exchange: Exchange<SaslAuthenticateResponse>,
  { authBytes }: SaslAuthenticateRequest,
): void {
  const { login } = exchange.connection
  if (login !== null) return login.authenticate(exchange, authBytes, (response) => exchange.respond(response))
  const errorMessage = 'clients of this listener do not log in'
  exchange.respond({
    errorCode: ErrorCode.ILLEGAL_SASL_STATE,
    errorMessage,
    authBytes: NO_ANSWER,
    sessionLifetimeMs: 0,
  })
}

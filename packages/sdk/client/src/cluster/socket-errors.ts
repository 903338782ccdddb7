import { ErrorCode, NO_CONTROLLER_FIX } from '@millrace/base'
import { ConnectionError, KafkaError, TimeoutError } from '../errors.ts'
import { explainTlsError, type TlsSides } from '../security/certificate-error.ts'

/** Translates a socket error. */
export function socketError(
  error: NodeJS.ErrnoException,
  { wasConnected, ...sides }: TlsSides & { readonly wasConnected: boolean },
): Error {
  const { broker } = sides
  const explained = explainTlsError(error, sides)
  if (explained !== null) return explained
  if (/before secure TLS/.test(error.message)) return closedEarly(broker)
  // Put brackets around IPv6 hosts, because Node writes `::1:9092`, which is not a valid address.
  const message = error.message.replace(/(?<= )([\da-f:]*:[\da-f:.]*:[\da-f.]*):(\d+)/i, '[$1]:$2')
  const reason = message === '' ? (error.code ?? 'unknown error') : message
  const failure = new ConnectionError(
    wasConnected ? `the connection to ${broker} was lost: ${reason}` : `could not connect to ${broker}: ${reason}`,
  )
  return Object.defineProperty(failure, 'systemCode', { value: error.code })
}

/**
 * Adds a `connection` property to the error, which identifies the failed connection. The property is not enumerable, so
 * it does not affect how errors compare or print.
 */
export function withOrigin(error: Error, connection: NonNullable<ConnectionError['connection']>): Error {
  if (!(error instanceof ConnectionError || error instanceof TimeoutError)) return error
  return Object.defineProperty(error, 'connection', { value: connection, configurable: true })
}

/**
 * Returns the error for a connection that the broker closed during the handshake, before answering any request other
 * than ApiVersions.
 */
export function closedEarly(broker: string): ConnectionError {
  return Object.assign(
    new ConnectionError(`the connection to ${broker} was closed by the broker during the handshake`),
    {
      fix: 'Check that the client matches the listener: tls if it uses TLS, and sasl if it requires authentication (security.protocol in a properties file). If it matches, the broker may have no active controller: see its /readyz and its log.',
    },
  )
}

/**
 * Returns the error for an error code in an ApiVersions response. A Millrace broker that is starting says there why it
 * closes the connection. That is a `ConnectionError`, so that the client tries other brokers.
 */
export function versionsError(broker: string, code: ErrorCode): Error {
  const cause = new KafkaError(code, `versions of ${broker}`)
  const refusal = (why: string, fix: string): Error =>
    Object.assign(new ConnectionError(`the broker at ${broker} ${why}`, { cause }), { fix })
  if (code === ErrorCode.NOT_CONTROLLER)
    return refusal('cannot start, because the cluster has no active controller', NO_CONTROLLER_FIX)
  if (code === ErrorCode.BROKER_NOT_AVAILABLE)
    return refusal('is still starting', 'Wait until it is ready. Its /readyz and its log show what it is doing.')
  return cause
}

/** Whether a broker has said why it is not serving, which tells more than an address where nothing responds. */
export function isStartingBroker(error: Error): boolean {
  return error instanceof ConnectionError && error.cause instanceof KafkaError
}

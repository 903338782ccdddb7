import { type Address, formatAddress, ErrorCode, MillraceError } from '@millrace/base'
import { type Api, SaslAuthenticateApi, SaslHandshakeApi } from '@millrace/protocol'
import { ConnectionError, isFinal, KafkaError } from '../errors.ts'
import type { ClientWorld } from '../world.ts'
import type { SaslExchange } from './mechanism.ts'
import type { Authenticator } from './sasl.ts'

/** Sends a SASL request over a connection, ahead of all other requests. */
export type SendFirst = <Q, R>(api: Api<Q, R>, request: Q) => Promise<R>

/**
 * The earliest point in a SASL session, as a fraction of its lifetime, at which it is renewed. Kafka's Java client uses
 * the same value.
 */
const EARLIEST_RENEWAL = 0.85
const LATEST_RENEWAL = 0.95

/**
 * Authenticates with a broker. Resolves with the time in milliseconds after which the connection must re-authenticate
 * (KIP-368); Infinity for never. Rejects with `KafkaError` if the broker rejects the credentials, and propagates errors
 * of the password and token callbacks.
 */
export async function authenticate(
  authenticator: Authenticator,
  broker: Address,
  send: SendFirst,
  {
    world,
    reauthenticationMarginMs = 0,
  }: { readonly world: Pick<ClientWorld, 'random'>; readonly reauthenticationMarginMs?: number },
): Promise<number> {
  const what = `authentication to ${formatAddress(broker)} ${authenticator.name}`
  const { errorCode, mechanisms } = await send(SaslHandshakeApi, { mechanism: authenticator.mechanism })
  if (errorCode !== ErrorCode.NONE) throw new KafkaError(errorCode as ErrorCode, what, refusal(errorCode, mechanisms))
  const exchange = authenticator.begin(broker)
  let lifetimeMs = 0
  let step = await next(what, exchange)
  while (step.done !== true) {
    const response = await send(SaslAuthenticateApi, { authBytes: step.value })
    if (response.errorCode !== ErrorCode.NONE)
      throw new KafkaError(response.errorCode as ErrorCode, what, response.errorMessage || null)
    lifetimeMs = response.sessionLifetimeMs
    step = await next(what, exchange, response.authBytes)
  }
  if (lifetimeMs <= 0) return Number.POSITIVE_INFINITY
  const usualMs = lifetimeMs * (EARLIEST_RENEWAL + (LATEST_RENEWAL - EARLIEST_RENEWAL) * world.random())
  return Math.max(lifetimeMs / 2, Math.min(usualMs, lifetimeMs - reauthenticationMarginMs))
}

function refusal(code: number, mechanisms: readonly string[]): string | null {
  if (code === ErrorCode.UNSUPPORTED_SASL_MECHANISM)
    return `the broker does not enable this mechanism; enabled mechanisms: ${mechanisms.join(', ') || 'none'}`
  return code === ErrorCode.ILLEGAL_SASL_STATE ? 'this listener does not use SASL' : null
}

async function next(what: string, exchange: SaslExchange, challenge?: Uint8Array) {
  try {
    const step = await (challenge === undefined ? exchange.next() : exchange.next(challenge))
    if (step.done === true ? challenge !== undefined : step.value instanceof Uint8Array) return step
    throw Object.assign(new TypeError('the function exchange of customSasl did not yield bytes'), { retriable: false })
  } catch (error) {
    // A `ConnectionError` from `clientCredentials` already has a useful message and fix.
    if (error instanceof ConnectionError) throw Object.assign(error, { credentialsFailed: isFinal(error) })
    // An error while handling a challenge means that the broker's response was invalid. Before the first challenge, an
    // error comes from the application's callback, and may be temporary.
    const message = error instanceof Error ? error.message : String(error)
    if (challenge !== undefined) throw new KafkaError(ErrorCode.SASL_AUTHENTICATION_FAILED, what, message)
    const failure = new ConnectionError(`${what}: ${message}`)
    throw Object.assign(failure, {
      cause: error,
      retriable: !isFinal(error),
      credentialsFailed: isFinal(error),
      fix: (error instanceof MillraceError && error.fix) || 'Fix the password or token function in the sasl option.',
    })
  }
}

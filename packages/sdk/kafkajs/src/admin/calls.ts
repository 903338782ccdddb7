import { MAX_TIMER_MS } from '@millrace/base'
import { BatchError, type CallOptions } from '@millrace/client'
import { toKafkaJSError } from '../error-mapping.ts'
import { KafkaJSProtocolError } from '../errors.ts'
import type { Timeout } from './types.ts'

/** The error fields of a successful response. As in KafkaJS, the message is null despite its declared type. */
export const SUCCESS = { errorCode: 0, errorMessage: null as unknown as string }

/**
 * The time added to an admin call's `timeout` to allow for connecting. In KafkaJS, `timeout` covers only the
 * controller's work, whereas the native client's timeout includes connecting.
 */
const CONNECTION_ALLOWANCE_MS = 5_000

export function callOptions({ timeout }: Timeout): CallOptions {
  const timeoutMs = Number(timeout)
  return timeoutMs > 0 ? { timeoutMs: Math.min(timeoutMs + CONNECTION_ALLOWANCE_MS, MAX_TIMER_MS) } : {}
}

/**
 * Awaits a batch call, and returns the items that the brokers rejected, each with its error. Other failures, such as a
 * lost connection, are rethrown.
 */
export async function rejectedItems<T>(
  items: readonly T[],
  call: Promise<unknown>,
): Promise<{ readonly item: T; readonly error: KafkaJSProtocolError }[]> {
  try {
    await call
    return []
  } catch (failure) {
    if (!(failure instanceof BatchError)) throw failure
    return items.flatMap((item, at) => {
      const outcome = failure.outcomes[at]
      if (!(outcome instanceof Error)) return []
      const error = toKafkaJSError(outcome)
      if (error instanceof KafkaJSProtocolError) return [{ item, error }]
      throw outcome
    })
  }
}

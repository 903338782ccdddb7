import type { FailedAttempt, ProducerOptions } from '@millrace/client'
import { type KafkaConfig, requestTimeoutMs } from '../config.ts'
import { KafkaJSNonRetriableError } from '../errors.ts'
import { numberOption, resolveRetry, type Retry, retryBudgetMs, retryTime } from '../retry.ts'
import type { ProducerConfig } from './types.ts'

const MIN_DELIVERY_TIMEOUT_MS = 120_000
const RECONNECT_MS = 250
/**
 * While no broker is reachable, a send's time limit is the sum of its retry delays, times this factor. Applications
 * expect the extra time, because KafkaJS nests connection retries inside each retry of a send.
 */
const OUTAGE_FACTOR = 3

/**
 * Converts a KafkaJS config to the native producer's options. If an option is invalid, throws an error that names it.
 */
export function producerOptions(
  kafka: KafkaConfig,
  config: ProducerConfig,
): ProducerOptions & Required<Pick<ProducerOptions, 'retryDelay' | 'deliveryTimeoutMs'>> {
  const isRequired = !!config.idempotent
  const retry = resolveRetry(kafka.retry, config.retry)
  if (isRequired && retry.retries < 1)
    throw new KafkaJSNonRetriableError('An idempotent producer needs retries. Raise retry.retries above 0.')
  const isUnlimited = isRequired && (config.retry?.retries ?? kafka.retry?.retries) === undefined
  const maxInFlight = Math.ceil(numberOption('maxInFlightRequests', config.maxInFlightRequests, 0))
  const responseTimeoutMs = requestTimeoutMs(kafka)
  return {
    idempotent: Boolean((config.idempotent as unknown) ?? retry.retries > 0),
    lingerMs: 0,
    responseTimeoutMs,
    deliveryTimeoutMs: Math.max(MIN_DELIVERY_TIMEOUT_MS, OUTAGE_FACTOR * retryBudgetMs(retry) + responseTimeoutMs),
    transactionTimeoutMs: numberOption('transactionTimeout', config.transactionTimeout, 60_000),
    retryDelay: retryDelay(isUnlimited ? { ...retry, retries: Number.POSITIVE_INFINITY } : retry),
    ...(maxInFlight > 0 && { maxInFlight: Math.min(maxInFlight, 1_000) }),
  }
}

/**
 * Builds the native retry policy. Only attempts that reached a broker count toward `retries`. Attempts that reached no
 * broker cannot cause duplicates, so they are repeated until a time limit instead.
 */
function retryDelay(retry: Retry): (attempt: FailedAttempt) => number | null {
  const outageMs = OUTAGE_FACTOR * retryBudgetMs(retry)
  return ({ wasSent, sendCount, unreachableMs }) => {
    if (wasSent) return sendCount > retry.retries ? null : retryTime(retry, sendCount - 1)
    return unreachableMs < outageMs ? RECONNECT_MS : null
  }
}

import { MAX_TIMER_MS } from '@millrace/base'
import { KafkaJSNonRetriableError } from './errors.ts'

/** Exponential backoff. Times are milliseconds. */
export interface RetryOptions {
  /** How many times a call is retried before it fails with `KafkaJSNumberOfRetriesExceeded`. Default 5. */
  retries?: number
  /** The backoff before the first retry, in milliseconds. Default 300. */
  initialRetryTime?: number
  /** The growth of the backoff with each retry. Default 2. */
  multiplier?: number
  /** The jitter, as a fraction of the backoff. Default 0.2. */
  factor?: number
  /** The longest backoff between two retries, in milliseconds. Default 30000. */
  maxRetryTime?: number
  /** Decides whether a consumer restarts after it has exhausted its retries. By default, it restarts. */
  restartOnFailure?: (error: Error) => Promise<boolean>
}

const DEFAULTS = { retries: 5, initialRetryTime: 300, multiplier: 2, factor: 0.2, maxRetryTime: 30_000 }

/** `RetryOptions` with their defaults. */
export type Retry = Readonly<typeof DEFAULTS & Pick<RetryOptions, 'restartOnFailure'>>

/** Merges retry options with the defaults. Later layers override earlier ones. */
export function resolveRetry(...layers: readonly (RetryOptions | undefined)[]): Retry {
  const given = layers.flatMap((layer) => Object.entries(layer ?? {})).filter(([, value]) => value !== undefined)
  const retry = { ...DEFAULTS, ...Object.fromEntries(given) }
  for (const name of Object.keys(DEFAULTS) as (keyof typeof DEFAULTS)[])
    retry[name] = numberOption(`retry.${name}`, retry[name], DEFAULTS[name])
  return retry
}

/** The value of a numeric option. Strings are accepted, because applications pass environment variables. */
export function numberOption(name: string, value: number | string | null | undefined, fallback: number): number {
  const number = Number(value ?? fallback)
  if (number >= 0) return number
  throw new KafkaJSNonRetriableError(`The option ${name} must be a number of at least 0, not ${value}`)
}

/** The backoff after `retryCount` failed retries. */
export function retryTime(retry: Retry, retryCount: number, random = retry.factor === 0 ? 0 : Math.random()): number {
  const jitter = 1 + retry.factor * (2 * random - 1)
  const growth = Math.min(retry.multiplier ** retryCount, MAX_TIMER_MS)
  return Math.max(0, Math.min(Math.ceil(retry.initialRetryTime * growth * jitter), retry.maxRetryTime, MAX_TIMER_MS))
}

/** The sum of all backoffs, for calls that the client limits by time instead of by count. */
export function retryBudgetMs(retry: Retry): number {
  const growing = Math.min(retry.retries, 100)
  let total = (retry.retries - growing) * Math.max(1, retryTime(retry, growing, 0.5))
  for (let count = 0; count < growing; count++) total += retryTime(retry, count, 0.5)
  return Math.min(total, MAX_TIMER_MS)
}

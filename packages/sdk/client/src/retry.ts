import { jitteredBackoff, isRetriable } from '@millrace/base'
import { ClosedError, KafkaError, TimeoutError } from './errors.ts'
import { type ClientWorld, sleep } from './world.ts'

export interface BackoffPolicy {
  readonly world: Pick<ClientWorld, 'random'>
  readonly backoffMs: number
  readonly backoffMaxMs: number
}

export interface RetryPolicy extends BackoffPolicy {
  readonly world: ClientWorld
  /** The time limit for starting retries, measured from the first attempt. */
  readonly timeoutMs: number
  /** The name of the timeout option to mention in a `TimeoutError`. Default `retryTimeoutMs`. */
  readonly setting?: string
  /** Aborts the retries with `ClosedError`. */
  readonly signal: AbortSignal
  /** Called with the error of each attempt that will be retried. */
  readonly onRetry?: (error: Error) => unknown
}

/** The backoff after `tries` failed retries, with up to 20 % jitter so that clients do not retry at the same time. */
export function backoff(policy: BackoffPolicy, tries: number): number {
  const { backoffMs: first, backoffMaxMs: max, world } = policy
  return jitteredBackoff({ first, max }, tries, () => world.random())
}

/**
 * Retries `attempt` with exponential backoff while it fails with retriable errors. After the timeout it rejects with
 * the last `KafkaError`, or with `TimeoutError` if no broker responded. Rejects immediately on a non-retriable error.
 */
export async function withRetries<T>(
  what: string,
  retryPolicy: RetryPolicy,
  attempt: (tries: number) => Promise<T>,
): Promise<T> {
  const { world } = retryPolicy
  const deadline = world.now() + retryPolicy.timeoutMs
  for (let tries = 0; ; tries++) {
    if (retryPolicy.signal.aborted) throw new ClosedError(`${what}: the client was closed`)
    try {
      return await orAborted(attempt(tries), retryPolicy.signal)
    } catch (error) {
      if (retryPolicy.signal.aborted) throw new ClosedError(`${what}: the client was closed`)
      if (!isRetriable(error)) throw error
      const wait = backoff(retryPolicy, tries)
      if (world.now() + wait > deadline) throw timeoutError(what, retryPolicy, error as Error)
      retryPolicy.onRetry?.(error as Error)
      await sleep(world, wait, retryPolicy.signal)
    }
  }
}

/** The limits for awaiting a promise. */
export interface DeadlineOptions {
  readonly world: ClientWorld
  /** The deadline, in milliseconds on the client's clock. */
  readonly deadline: number
  readonly signal: AbortSignal
  /** The message of the `TimeoutError`. */
  readonly problem: string
}

/** Awaits the promise, but rejects at `deadline` and when the signal is aborted. */
export async function withDeadline<T>(
  promise: Promise<T>,
  { world, deadline, signal, problem }: DeadlineOptions,
): Promise<T> {
  const late = Promise.withResolvers<never>()
  const timer = world.after(Math.max(0, deadline - world.now()), () => late.reject(new TimeoutError(problem)))
  try {
    return await orAborted(Promise.race([promise, late.promise]), signal)
  } finally {
    timer.cancel()
  }
}

/** Awaits the promise, but rejects immediately when the signal is aborted. */
export function orAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const aborted = (): void => reject(new ClosedError('the client was closed'))
    if (signal.aborted) aborted()
    signal.addEventListener('abort', aborted, { once: true })
    promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', aborted))
  })
}

function timeoutError(what: string, { timeoutMs, setting = 'retryTimeoutMs' }: RetryPolicy, last: Error): Error {
  if (last instanceof KafkaError) return last
  return timeoutAfter(`${what}: did not succeed within ${timeoutMs} ms (${setting})`, last)
}

/** Builds a `TimeoutError` that includes the message and `fix` of the last attempt's error, if any. */
export function timeoutAfter(problem: string, last: Error | null): TimeoutError {
  if (last === null) return new TimeoutError(problem)
  const error = new TimeoutError(`${problem}; last error: ${last.message}`)
  const { fix = error.fix } = last as { readonly fix?: string }
  return Object.assign(error, { cause: last, fix })
}

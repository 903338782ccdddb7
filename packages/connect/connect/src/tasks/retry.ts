import { jitteredBackoff } from '@millrace/base'
import { isTransient } from '../denials.ts'
import { pause } from '../pause.ts'

const INITIAL_BACKOFF_MS = 100
const MAX_BACKOFF_MS = 30_000

export interface RetryOptions {
  /** Stops the retries: the last error is then thrown. */
  readonly signal: AbortSignal
  /** Called before each backoff. */
  readonly failed: (error: Error, backoffMs: number) => void
  /**
   * Provides a signal for each attempt. If that signal is aborted, the next retry starts at once and the backoff is
   * reset.
   */
  readonly change?: () => AbortSignal
}

/** The backoff after `failures` consecutive failures. Jitter spreads out tasks that failed together. */
export function backoffAfter(failures: number, max = MAX_BACKOFF_MS): number {
  return jitteredBackoff({ first: INITIAL_BACKOFF_MS, max }, failures, Math.random)
}

/** Retries a step with exponential backoff while it throws `retriable` errors. Authorization errors are not retried. */
export async function withRetries<T>(step: () => Promise<T> | T, { signal, failed, change }: RetryOptions): Promise<T> {
  for (let failures = 0; ; failures++) {
    const changed = change?.()
    try {
      return await step()
    } catch (error) {
      if (signal.aborted || !isTransient(error)) throw error
      const backoffMs = backoffAfter(failures)
      failed(error as Error, backoffMs)
      const early = changed === undefined ? signal : AbortSignal.any([signal, changed])
      await pause(backoffMs, { signal: early })
      if (signal.aborted) throw error
      if (early.aborted) failures = -1
    }
  }
}

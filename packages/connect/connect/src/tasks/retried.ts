import { jitteredBackoff, isRetriable } from '@millrace/base'
import { pause } from '../pause.ts'

const FIRST_PAUSE_MS = 100
const LONGEST_PAUSE_MS = 30_000

export interface Retrying {
  /** Stops the retries: the last error is then thrown. */
  readonly signal: AbortSignal
  /** Called before each backoff. */
  readonly failed: (error: Error, pauseMs: number) => void
  /** Called before each attempt. When the signal is aborted, the step is retried immediately, and the backoff is reset. */
  readonly change?: () => AbortSignal
}

/** The backoff after `failures` consecutive failures. Jitter spreads out tasks that failed together. */
export function pauseAfter(failures: number, longest = LONGEST_PAUSE_MS): number {
  return jitteredBackoff({ first: FIRST_PAUSE_MS, max: longest }, failures, Math.random)
}

/** Retries a step with exponential backoff while it throws errors whose `retriable` is true. */
export async function retried<T>(step: () => Promise<T> | T, { signal, failed, change }: Retrying): Promise<T> {
  for (let failures = 0; ; failures++) {
    const changed = change?.()
    try {
      return await step()
    } catch (error) {
      if (signal.aborted || !isRetriable(error)) throw error
      const pauseMs = pauseAfter(failures)
      failed(error as Error, pauseMs)
      const early = changed === undefined ? signal : AbortSignal.any([signal, changed])
      await pause(pauseMs, { signal: early })
      if (signal.aborted) throw error
      if (early.aborted) failures = -1
    }
  }
}

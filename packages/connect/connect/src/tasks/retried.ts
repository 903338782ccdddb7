import { growingPause, isRetriable } from '@millrace/base'
import { pause } from '../pause.ts'

const FIRST_PAUSE_MS = 100
const LONGEST_PAUSE_MS = 30_000

export interface Retrying {
  /** Ends the repetitions: then the last error is thrown. */
  readonly signal: AbortSignal
  /** Called before each pause. */
  readonly failed: (error: Error, pauseMs: number) => void
  /** Asked before each attempt. When the signal is aborted, the step is repeated at once, and the pauses grow from the first one on again. */
  readonly change?: () => AbortSignal
}

/** The pause after `failures` failures in a row. The random part keeps tasks that failed together apart. */
export function pauseAfter(failures: number, longest = LONGEST_PAUSE_MS): number {
  return growingPause({ first: FIRST_PAUSE_MS, longest }, failures, Math.random)
}

/** Repeats a step with growing pauses while it throws errors whose `retriable` is true. */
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

import { setTimeout as sleep } from 'node:timers/promises'
import { LONGEST_TIMER_MS, timerMs } from '@millrace/base'

export interface PauseOptions {
  /** Ends the pause early. */
  readonly signal?: AbortSignal
  /** False: the pause does not keep the process running. */
  readonly ref?: boolean
}

/**
 * Resolves after a time of any length, or when the signal is aborted. Never rejects. People write a year or more for "never", which is more than a timer of
 * Node can count: it would end at once.
 */
export async function pause(ms: number, options: PauseOptions = {}): Promise<void> {
  for (let leftMs = ms; ; leftMs -= LONGEST_TIMER_MS) {
    await sleep(timerMs(leftMs), undefined, options).catch(() => undefined)
    if (leftMs <= LONGEST_TIMER_MS || options.signal?.aborted === true) return
  }
}

import { setTimeout as sleep } from 'node:timers/promises'
import { MAX_TIMER_MS, timerMs } from '@millrace/base'

export interface PauseOptions {
  /** Ends the pause early. */
  readonly signal?: AbortSignal
  /** If false, the pause does not keep the process alive. */
  readonly ref?: boolean
}

/**
 * Resolves after a delay, or when the signal is aborted. Never rejects. Unlike a Node timer, it supports very long
 * delays, because users configure a year or more to mean "never".
 */
export async function pause(ms: number, options: PauseOptions = {}): Promise<void> {
  for (let leftMs = ms; ; leftMs -= MAX_TIMER_MS) {
    await sleep(timerMs(leftMs), undefined, options).catch(() => undefined)
    if (leftMs <= MAX_TIMER_MS || options.signal?.aborted === true) return
  }
}

import { setTimeout as sleep } from 'node:timers/promises'

const MAX_PAUSE_MS = 250

/**
 * The pause of a loop whose last round began at `startedMs` of the monotonic clock. It is `minMs`, and longer if that round was slow: on a busy machine,
 * a loop at a fixed rate takes the CPU time that the nodes need for what it waits for.
 */
export function pauseAfter(startedMs: number, minMs: number): Promise<void> {
  return sleep(Math.max(minMs, Math.min(10 * (performance.now() - startedMs), MAX_PAUSE_MS)))
}

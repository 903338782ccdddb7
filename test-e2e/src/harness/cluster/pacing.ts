import { setTimeout as sleep } from 'node:timers/promises'

const MAX_PAUSE_MS = 250

/**
 * Pauses a polling loop for at least `minMs`, and longer if the iteration that began at `startedMs` (monotonic) was
 * slow. On a busy machine, polling at a fixed rate would take CPU time away from the nodes.
 */
export function pauseAfter(startedMs: number, minMs: number): Promise<void> {
  return sleep(Math.max(minMs, Math.min(10 * (performance.now() - startedMs), MAX_PAUSE_MS)))
}

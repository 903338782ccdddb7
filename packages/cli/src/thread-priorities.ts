import { readdirSync, readFileSync } from 'node:fs'
import { constants, getPriority, setPriority } from 'node:os'

/**
 * The nice increment for V8's four helper threads, chosen so that together they get less CPU time than the event loop.
 */
const HELPER_NICENESS = 8
/**
 * The nice increment for the console and registry. If they share a core with a busy broker, they get a quarter of that
 * core.
 */
const SERVICE_NICENESS = 5

/**
 * Lowers the priority of the service process. With few cores, a console search could otherwise delay the broker by tens
 * of milliseconds.
 *
 * The broker's own helper threads keep their priority. Its event loop waits for them, even in a minor GC, so it would
 * stall whenever they were starved of CPU time.
 *
 * This works only on Linux, which has per-thread priorities. V8's helper threads are found only on Node versions that
 * name their threads.
 */
export function lowerServicePriority(): void {
  try {
    const base = getPriority() + SERVICE_NICENESS
    for (const id of readdirSync('/proc/self/task')) {
      const isHelper = readFileSync(`/proc/self/task/${id}/comm`, 'utf8').includes('V8Worker')
      setPriority(Number(id), Math.min(base + (isHelper ? HELPER_NICENESS : 0), constants.priority.PRIORITY_LOW))
    }
  } catch {
    // Best effort: only Linux has these files, and a sandbox may forbid the call.
  }
}

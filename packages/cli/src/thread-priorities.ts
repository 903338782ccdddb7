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
 * Gives the broker's event loop priority over background threads. With few cores, a console search or a full GC could
 * otherwise delay it by tens of milliseconds.
 *
 * This works only on Linux, which has per-thread priorities. V8's helper threads are found only on Node versions that
 * name their threads.
 */
export function setThreadPriorities(role: 'node' | 'services'): void {
  try {
    const base = getPriority() + (role === 'services' ? SERVICE_NICENESS : 0)
    for (const id of readdirSync('/proc/self/task')) {
      const isHelper = readFileSync(`/proc/self/task/${id}/comm`, 'utf8').includes('V8Worker')
      setPriority(Number(id), Math.min(base + (isHelper ? HELPER_NICENESS : 0), constants.priority.PRIORITY_LOW))
    }
  } catch {
    // Best effort: only Linux has these files, and a sandbox may forbid the call.
  }
}

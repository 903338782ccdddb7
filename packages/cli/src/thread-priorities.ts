import { readdirSync, readFileSync } from 'node:fs'
import { constants, getPriority, setPriority } from 'node:os'

/** With this much more niceness, V8's four helper threads together get less of a busy core than the event loop. */
const HELPER_NICENESS = 8
/** With this much more niceness, the console and the registry get a quarter of a core that the broker also needs. */
const SERVICE_NICENESS = 5

/**
 * Lets the broker's event loop run first on a machine with few cores, where a search in the console or a full garbage
 * collection otherwise keeps it waiting for tens of milliseconds. It needs Linux, which has a priority for each thread.
 * V8's helper threads are only found with a version of Node that names its threads.
 */
export function setThreadPriorities(role: 'node' | 'services'): void {
  try {
    const base = getPriority() + (role === 'services' ? SERVICE_NICENESS : 0)
    for (const id of readdirSync('/proc/self/task')) {
      const isHelper = readFileSync(`/proc/self/task/${id}/comm`, 'utf8').includes('V8Worker')
      setPriority(Number(id), Math.min(base + (isHelper ? HELPER_NICENESS : 0), constants.priority.PRIORITY_LOW))
    }
  } catch {
    // Other systems have no such files, and a sandbox may forbid the call.
  }
}

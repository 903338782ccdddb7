import { readdirSync, readFileSync } from 'node:fs'
import { constants, getPriority, setPriority } from 'node:os'

/** With this much more niceness, V8's four helper threads together get less of a busy core than the event loop. */
const NICENESS = 8

/**
 * Lowers the priority of V8's helper threads. All of them run during a full garbage collection, which otherwise keeps
 * the event loop of a machine with few cores waiting for tens of milliseconds. It needs Linux, which has a priority for
 * each thread, and a version of Node that names its threads.
 */
export function deprioritizeHelperThreads(): void {
  try {
    const priority = Math.min(getPriority() + NICENESS, constants.priority.PRIORITY_LOW)
    for (const id of readdirSync('/proc/self/task'))
      if (readFileSync(`/proc/self/task/${id}/comm`, 'utf8').includes('V8Worker')) setPriority(Number(id), priority)
  } catch {
    // Other systems have no such files, and a sandbox may forbid the call.
  }
}

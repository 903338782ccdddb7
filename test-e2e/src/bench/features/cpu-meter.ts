import { readdirSync, readFileSync } from 'node:fs'
import { getOrInsert } from '@millrace/base'
import { sum } from '../../harness/report/statistics.ts'

/** Where `/proc/PID/stat` has the user and system time of a process, and that of its children that have ended. */
const [OF_PROCESS, OF_CHILDREN] = [11, 13]

interface Seen {
  /** The last CPU time of each thread, also of those that have ended. */
  readonly threadsMs: Map<string, number>
  /** The CPU time that threads used between their last reading and their end. */
  missedMs: number
}

/**
 * Reads the CPU time of this process and of all its descendants. Linux has a process's total only in steps of 10 ms,
 * and the best of several rounds would be the one that was rounded down most. So this adds up the threads, which are
 * counted in nanoseconds.
 */
export class CpuMeter {
  readonly #processes = new Map<number, Seen>()

  readMs(): number {
    const others = this.#descendantsMs(process.pid)
    const { user, system } = process.cpuUsage()
    return others + (user + system) / 1_000
  }

  #descendantsMs(pid: number): number {
    const children = (read(`${pid}/task/${pid}/children`).match(/\d+/g) ?? []).map(Number)
    return statMs(pid, OF_CHILDREN) + sum(children.map((child) => this.#ownMs(child) + this.#descendantsMs(child)))
  }

  #ownMs(pid: number): number {
    const seen = getOrInsert(this.#processes, pid, (): Seen => ({ threadsMs: new Map(), missedMs: 0 }))
    const atLeastMs = statMs(pid, OF_PROCESS)
    for (const thread of unlessEnded(() => readdirSync(`/proc/${pid}/task`), [])) {
      const nanos = parseInt(read(`${pid}/task/${thread}/schedstat`))
      if (nanos > 0) seen.threadsMs.set(thread, nanos / 1e6)
    }
    const threadsMs = sum([...seen.threadsMs.values()])
    seen.missedMs = Math.max(seen.missedMs, atLeastMs - threadsMs)
    return threadsMs + seen.missedMs
  }
}

function statMs(pid: number, at: number): number {
  const fields = read(`${pid}/stat`).split(') ')[1]?.split(' ') ?? []
  return 10 * sum(fields.slice(at, at + 2).map(Number))
}

function read(path: string): string {
  return unlessEnded(() => readFileSync(`/proc/${path}`, 'utf8'), '')
}

/** A process or thread can end between its listing and the reading of its files. */
function unlessEnded<T>(readFiles: () => T, otherwise: T): T {
  try {
    return readFiles()
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return otherwise
    throw error
  }
}

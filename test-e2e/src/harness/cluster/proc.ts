// Reads the resource usage of a process from Linux's `/proc`.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { sum } from '../report/statistics.ts'

/** Whether `/proc` exists. */
export const hasProc = existsSync('/proc/self/status')

/** A JVM counts as warm while its JIT compilers use at most this share of its CPU time. */
export const WARM_SHARE = 0.05

/** Resident memory in bytes. */
export function residentBytes(pid: number): number {
  return Number(/VmRSS:\s+(\d+) kB/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1024
}

/** The most resident memory that the process has had, in bytes. */
export function peakBytes(pid: number): number {
  return Number(/VmHWM:\s+(\d+) kB/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1024
}

/** The number of open file descriptors. */
export function descriptors(pid: number): number {
  return readdirSync(`/proc/${pid}/fd`).length
}

/** The CPU time that all threads have used, in milliseconds. */
export function cpuMs(pid: number): number {
  return parseCpuMs(readFileSync(`/proc/${pid}/stat`, 'utf8'))
}

/** The CPU time of the JIT compiler threads of a JVM, in milliseconds; 0 for other processes. */
export function compilerCpuMs(pid: number): number {
  return sum([...compilerThreads(pid).values()])
}

/** The CPU time of each JIT compiler thread of a JVM in milliseconds, by thread ID. */
export function compilerThreads(pid: number): ReadonlyMap<string, number> {
  const threads = new Map<string, number>()
  for (const thread of readdirSync(`/proc/${pid}/task`))
    try {
      const stat = readFileSync(`/proc/${pid}/task/${thread}/stat`, 'utf8')
      if (/\(C[12] Compiler/.test(stat)) threads.set(thread, parseCpuMs(stat))
    } catch {
      // The thread has ended since the listing.
    }
  return threads
}

function parseCpuMs(stat: string): number {
  const fields = stat.split(') ')[1]?.split(' ') ?? []
  // User and system time, in hundredths of a second.
  return (Number(fields[11]) + Number(fields[12])) * 10
}

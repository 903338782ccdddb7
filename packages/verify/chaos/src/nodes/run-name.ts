// Namespaces, disks and containers outlive the process that created them. Their names identify it, so that a later run can clean up after dead processes.
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'

let count = 0

/** When a process started, or null if there is none. A process id alone is not enough, because ids are reused. */
function readStartTime(pid: number): string | null {
  if (process.platform !== 'linux') {
    const { stdout } = spawnSync('ps', ['-o', 'lstart=', '-p', String(pid)], { encoding: 'utf8' })
    return stdout.trim() === '' ? null : String(Date.parse(stdout) / 1000)
  }
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
    // The name of the program, in brackets, may contain spaces.
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19] ?? null
  } catch {
    return null
  }
}

/** A name for one environment of this process. What belongs to it is called `NAME-…`. */
export function newRunName(): string {
  return `millrace-chaos-${process.pid}-${readStartTime(process.pid)}-${++count}`
}

/** Whether this is the name of something whose process has exited. */
export function isLeftover(name: string): boolean {
  const [, pid, start] = /^millrace-chaos-(\d+)-(\d+)-/.exec(name) ?? []
  return start !== undefined && readStartTime(Number(pid)) !== start
}

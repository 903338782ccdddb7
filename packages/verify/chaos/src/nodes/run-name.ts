// Namespaces, disks and containers can outlive the process that created them. Their names identify that process, so
// that a later run can clean them up.
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'

let count = 0

/**
 * Returns a process's start time, or null if the process does not exist. The start time tells apart two processes that
 * have had the same pid.
 */
function readStartTime(pid: number): string | null {
  if (process.platform !== 'linux') {
    const { stdout } = spawnSync('ps', ['-o', 'lstart=', '-p', String(pid)], { encoding: 'utf8' })
    return stdout.trim() === '' ? null : String(Date.parse(stdout) / 1000)
  }
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
    // Skip past the program name in parentheses, which may contain spaces.
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19] ?? null
  } catch {
    return null
  }
}

/** Returns a unique name for an environment. Its resources are called `NAME-…`. */
export function newRunName(): string {
  return `millrace-chaos-${process.pid}-${readStartTime(process.pid)}-${++count}`
}

/** Whether a resource name belongs to a run whose process has exited. */
export function isLeftover(name: string): boolean {
  const [, pid, start] = /^millrace-chaos-(\d+)-(\d+)-/.exec(name) ?? []
  return start !== undefined && readStartTime(Number(pid)) !== start
}

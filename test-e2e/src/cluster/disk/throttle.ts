// Lets the kernel delay the writes of a process to one disk. Needs root, and the blkio controller of version 1 of Linux's control groups.
import { existsSync, mkdtempSync, rmdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const GROUPS = '/sys/fs/cgroup/blkio'
const WRITES = 'blkio.throttle.write_iops_device'
const BYTES = 'blkio.throttle.write_bps_device'

export class Throttle {
  private readonly group = mkdtempSync(join(GROUPS, 'millrace-'))
  private readonly device: string

  /** Applies to all threads of the process, and to the disk that has `folder`. */
  constructor(pid: number, folder: string) {
    const { dev } = statSync(folder)
    this.device = `${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}`
    this.set('cgroup.procs', String(pid))
  }

  slow(writesPerSecond: number): void {
    this.set(WRITES, `${this.device} ${writesPerSecond}`)
  }

  /** No write ends before `lift`. */
  hang(): void {
    this.set(BYTES, `${this.device} 2`)
  }

  /** A process that waits for a write cannot even be killed before this. */
  lift(): void {
    for (const file of [WRITES, BYTES]) this.set(file, `${this.device} 0`)
  }

  /** The process must have ended. */
  remove(): void {
    rmdirSync(this.group)
  }

  private set(file: string, text: string): void {
    writeFileSync(join(this.group, file), text)
  }
}

/** Returns the reason why no disk can be throttled on this machine, or null if it is possible. */
export function whyNoThrottle(): string | null {
  if (!existsSync(join(GROUPS, WRITES))) return `needs ${join(GROUPS, WRITES)}`
  try {
    rmdirSync(mkdtempSync(join(GROUPS, 'millrace-')))
    return null
  } catch (error) {
    return `cannot create a control group: ${(error as Error).message}`
  }
}

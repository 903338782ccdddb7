// Lets the kernel delay the I/O of a process on one disk. Needs root, and the blkio controller of cgroup v1.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { newRunName } from '../nodes/run-name.ts'

const GROUPS = '/sys/fs/cgroup/blkio'
const WRITES = 'blkio.throttle.write_iops_device'
const BYTES = ['blkio.throttle.write_bps_device', 'blkio.throttle.read_bps_device']

/** Throttles a process's disk I/O with a cgroup. I/O that the page cache can serve is not affected. */
export class Throttle {
  private readonly group: string
  private readonly device: string

  /** Throttles the disk that contains `directory`. */
  constructor(pid: number, directory: string, name = `${newRunName()}-throttle`) {
    const { dev } = statSync(directory)
    this.device = `${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}`
    this.group = join(GROUPS, name)
    mkdirSync(this.group)
    writeFileSync(join(this.group, 'cgroup.procs'), String(pid))
  }

  slow(writesPerSecond: number): void {
    writeFileSync(join(this.group, WRITES), `${this.device} ${writesPerSecond}`)
  }

  /** Blocks all disk I/O until `lift`. A process that is waiting for I/O cannot even be killed. */
  hang(): void {
    for (const file of BYTES) writeFileSync(join(this.group, file), `${this.device} 2`)
  }

  lift(): void {
    lift(this.group)
  }

  remove(): void {
    removeThrottles((name) => name === basename(this.group))
  }
}

function readLines(path: string): readonly string[] {
  return readFileSync(path, 'utf8').split('\n').filter(Boolean)
}

function lift(group: string): void {
  for (const file of [WRITES, ...BYTES].map((name) => join(group, name)))
    for (const limit of readLines(file)) writeFileSync(file, limit.replace(/\d+$/, '0'))
}

/** Lifts the throttles whose name satisfies `chosen`, and removes their cgroups. */
export function removeThrottles(chosen: (name: string) => boolean): void {
  if (!existsSync(GROUPS)) return
  for (const group of readdirSync(GROUPS)
    .filter(chosen)
    .map((name) => join(GROUPS, name))) {
    lift(group)
    try {
      for (const pid of readLines(join(group, 'cgroup.procs'))) writeFileSync(join(GROUPS, 'cgroup.procs'), pid)
      rmdirSync(group)
    } catch {
      // Ignore the failure, which occurs because an exiting process cannot be moved out of its cgroup. The limits are
      // already lifted, and a later run removes the cgroup.
    }
  }
}

/** Returns the reason why disk throttling is unavailable on this machine, or null if it is available. */
export function whyNoThrottle(): string | null {
  if (!existsSync(join(GROUPS, WRITES))) return `needs ${join(GROUPS, WRITES)}`
  const group = join(GROUPS, `${newRunName()}-throttle`)
  try {
    mkdirSync(group)
    rmdirSync(group)
    return null
  } catch (error) {
    return `cannot create a control group: ${(error as Error).message}`
  }
}

// Lets the kernel enforce the memory limit of a node. Needs root on Linux.
import { accessSync, constants, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { NodeProgram } from '@millrace/chaos'
import { waitFor } from './cluster-view.ts'

const ROOT = '/sys/fs/cgroup'
const V1 = { limit: 'memory.limit_in_bytes', swap: 'memory.swappiness', events: 'memory.oom_control', used: 'rss' }
const V2 = { limit: 'memory.max', swap: 'memory.swap.max', events: 'memory.events', used: 'anon' }

/** In cgroup v2, a cgroup with processes cannot have children with limits, so the parent is the root. */
function findLayout(): typeof V1 & { readonly parent: string } {
  const own = /^\d+:memory:(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1]
  if (own !== undefined) return { ...V1, parent: join(ROOT, 'memory', own) }
  if (readFileSync(join(ROOT, 'cgroup.subtree_control'), 'utf8').includes('memory')) return { ...V2, parent: ROOT }
  throw new Error('the memory controller is not enabled')
}

/** Returns the reason why memory cgroups are unavailable on this machine, or null if they are available. */
export function whyNoMemoryCgroup(): string | null {
  try {
    accessSync(findLayout().parent, constants.W_OK)
    return null
  } catch (error) {
    return `cannot create a memory cgroup: ${(error as Error).message}`
  }
}

export class MemoryCgroup {
  /** The highest sample of anonymous memory. The kernel's own peak includes the page cache, which fills any limit. */
  peakBytes = 0
  private readonly layout = findLayout()
  private readonly path = mkdtempSync(join(this.layout.parent, 'millrace-e2e-'))
  private readonly sampler = setInterval(() => {
    this.peakBytes = Math.max(this.peakBytes, this.counter('memory.stat', this.layout.used))
  }, 100).unref()

  constructor(limitBytes: number) {
    writeFileSync(join(this.path, this.layout.limit), String(limitBytes))
    writeFileSync(join(this.path, this.layout.swap), '0')
  }

  get oomKills(): number {
    return this.counter(this.layout.events, 'oom_kill')
  }

  /** Returns a program that joins the cgroup before Node starts, so that it sees the limit as in a container. */
  confine(program: NodeProgram): NodeProgram {
    const script = 'ulimit -c 0 && echo $$ > "$0/cgroup.procs" && exec "$@"'
    return { ...program, command: (configFile) => ['sh', '-c', script, this.path, ...program.command(configFile)] }
  }

  /** Removes the cgroup. The node must have been stopped. */
  async remove(): Promise<void> {
    clearInterval(this.sampler)
    await waitFor(`the processes of ${this.path} to exit`, 20_000, () => this.read('cgroup.procs') === '' || null)
    rmdirSync(this.path)
  }

  private counter(file: string, name: string): number {
    return Number(new RegExp(`^${name} (\\d+)`, 'm').exec(this.read(file))?.[1])
  }

  private read(file: string): string {
    return readFileSync(join(this.path, file), 'utf8')
  }
}

import { KillableProcess } from '@millrace/chaos/process'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import type { System } from './systems.ts'

const TIMEOUT_MS = 180_000
/** How much of the application's output is included in errors. */
const SHOWN = 2000

/** The process that runs one system's queries. It is reused for all queries, to keep its JIT-compiled code. */
export class Application extends KillableProcess {
  readonly system: System['name']
  private output = ''

  constructor({ name, command }: System, stateDir: string, bootstrap: string) {
    super()
    this.system = name
    const { stdout, stderr } = this.spawn([...command, stateDir, bootstrap], 'pipe')
    for (const stream of [stdout, stderr]) stream?.on('data', (chunk: Buffer) => void (this.output += chunk.toString()))
    process.once('exit', () => this.killNow())
  }

  /** Starts a query, and resolves once it is reading events. */
  async start(name: string, query: string): Promise<void> {
    this.output = ''
    this.child?.stdin?.write(`${name} ${query}\n`)
    await this.waitFor('started', () => (this.output.includes('running') ? true : null))
  }

  async stop(): Promise<void> {
    this.child?.stdin?.write('stop\n')
    await this.waitFor('stopped', () => (/^stopped$/m.test(this.output) ? true : null))
  }

  /** Waits until `poll` returns something. Rejects if the application exits first, or takes too long. */
  async waitFor<T>(what: string, poll: () => Promise<T | null> | T | null): Promise<T> {
    const found = await waitFor(what, TIMEOUT_MS, async () => {
      const value = this.running ? await poll() : null
      return value !== null || !this.running ? { value } : null
    }).catch(() => ({ value: null }))
    if (found.value !== null) return found.value
    const problem = !this.running ? 'exited before it had' : `has not in ${TIMEOUT_MS / 1000} s`
    throw new Error(`the application ${problem} ${what}. Its output ends with:\n${this.output.slice(-SHOWN)}`)
  }
}

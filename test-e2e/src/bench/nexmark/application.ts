import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import type { System } from './systems.ts'

const TIMEOUT_MS = 180_000
/** How much of its output is included in errors. */
const SHOWN = 2000

const running = new Set<Application>()

/** Kills all applications, because they would outlive this process. */
export async function killApplications(): Promise<void> {
  await Promise.all(Array.from(running, (application) => application.kill()))
}

/** The process that runs the queries of one system, one at a time, so that its compiled code stays. */
export class Application {
  readonly system: System['name']
  private readonly child: ChildProcess
  private output = ''

  constructor({ name, command: [command, ...args] }: System, stateDir: string, bootstrap: string) {
    this.system = name
    this.child = spawn(command, [...args, stateDir, bootstrap])
    for (const stream of [this.child.stdout, this.child.stderr])
      stream?.on('data', (chunk: Buffer) => void (this.output += chunk.toString()))
    running.add(this)
  }

  get pid(): number {
    return this.child.pid as number
  }

  /** Resolves when it reads events. */
  async start(name: string, query: string): Promise<void> {
    this.output = ''
    this.child.stdin?.write(`${name} ${query}\n`)
    await this.reached('started', () => (this.output.includes('running') ? true : null))
  }

  async stop(): Promise<void> {
    this.child.stdin?.write('stop\n')
    await this.reached('stopped', () => (/^stopped$/m.test(this.output) ? true : null))
  }

  /** Waits until `look` returns something. Rejects if the application exits first, or takes too long. */
  async reached<T>(what: string, look: () => Promise<T | null> | T | null): Promise<T> {
    const found = await waitFor(what, TIMEOUT_MS, async () => {
      const value = this.hasEnded ? null : await look()
      return value !== null || this.hasEnded ? { value } : null
    }).catch(() => ({ value: null }))
    if (found.value !== null) return found.value
    const problem = this.hasEnded ? 'exited before it had' : `has not in ${TIMEOUT_MS / 1000} s`
    throw new Error(`the application ${problem} ${what}. Its output ends with:\n${this.output.slice(-SHOWN)}`)
  }

  async kill(): Promise<void> {
    const ended = once(this.child, 'exit')
    if (!this.hasEnded && this.child.kill('SIGKILL')) await ended
    running.delete(this)
  }

  private get hasEnded(): boolean {
    return this.child.exitCode !== null || this.child.signalCode !== null
  }
}

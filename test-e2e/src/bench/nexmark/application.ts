import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { waitFor } from '../../harness/cluster/cluster-view.ts'

const TIMEOUT_MS = 180_000
/** How much of its output is included in errors. */
const SHOWN = 2000

const running = new Set<Application>()

/** Kills all applications, because they would outlive this process. */
export async function killApplications(): Promise<void> {
  await Promise.all(Array.from(running, (application) => application.kill()))
}

/** The process that runs a query. */
export class Application {
  private readonly child: ChildProcess
  private output = ''

  constructor([command, ...args]: readonly [string, ...string[]]) {
    this.child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe'] })
    for (const stream of [this.child.stdout, this.child.stderr])
      stream?.on('data', (chunk: Buffer) => void (this.output += chunk.toString()))
    running.add(this)
  }

  get pid(): number {
    return this.child.pid as number
  }

  /** Resolves when it reads events. */
  async running(): Promise<void> {
    await this.reached('started', () => (this.output.includes('running') ? true : null))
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

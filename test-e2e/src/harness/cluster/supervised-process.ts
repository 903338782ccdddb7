import type { ChildProcess } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { KillableProcess } from '@millrace/chaos/process'
import { END_WITH_PARENT } from './node-program.ts'

/** How long a supervisor waits before it restarts a program that has exited. */
const RESTART_MS = 1_000

/** A program that is restarted when it exits, as a supervisor does in production. */
export class SupervisedProcess extends KillableProcess {
  /** How often the program exited unexpectedly. */
  crashes = 0
  private readonly args: readonly string[]
  private readonly errorFile: string
  private wanted = false

  /** Standard error is written to `errorFile`. */
  constructor(args: readonly string[], errorFile: string) {
    super()
    this.args = args
    this.errorFile = errorFile
  }

  start(): void {
    this.wanted = true
    const command = [process.execPath, '--no-warnings', '--import', END_WITH_PARENT, ...this.args] as const
    const child = this.spawnWithFiles(command, this.errorFile)
    child.once('exit', () => void this.ended(child))
  }

  /** Stops the process without restarting it, and resolves when it has exited. */
  async stop(signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    this.wanted = false
    await this.kill(signal)
  }

  private async ended(child: ChildProcess): Promise<void> {
    if (!this.wanted) return
    this.crashes++
    await sleep(RESTART_MS)
    if (this.wanted && this.child === child) this.start()
  }
}

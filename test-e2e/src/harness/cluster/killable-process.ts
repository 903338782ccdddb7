import { type ChildProcess, spawn, type StdioOptions } from 'node:child_process'
import { on, once } from 'node:events'
import { closeSync, openSync } from 'node:fs'

/** A program that tests start, kill and start again. */
export class KillableProcess {
  protected child: ChildProcess | null = null

  get running(): boolean {
    return this.child !== null && this.child.exitCode === null && this.child.signalCode === null
  }

  get pid(): number {
    const pid = this.child?.pid
    if (pid === undefined || !this.running) throw new Error('the process is not running')
    return pid
  }

  get exitCode(): number | null {
    return this.child?.exitCode ?? null
  }

  /** Sends a signal. For SIGKILL and SIGTERM, resolves when the process has exited. */
  async kill(signal: 'SIGKILL' | 'SIGTERM' | 'SIGSTOP' | 'SIGCONT' = 'SIGKILL'): Promise<void> {
    const { child } = this
    if (child === null || !this.running) return
    const gone = once(child, 'exit')
    child.kill(signal)
    if (signal === 'SIGKILL' || signal === 'SIGTERM') await gone
  }

  /** Sends a message over the channel to the process, and resolves with the field `answerField` of the next message that has one. */
  async exchange<T>(message: object, answerField: string): Promise<T> {
    const { child } = this
    if (child === null || !this.running) throw new Error('the process is not running')
    const answers = on(child, 'message', { close: ['exit'] })
    child.send(message)
    for await (const [answer] of answers) if (answerField in answer) return answer[answerField] as T
    throw new Error('the process exited before it responded')
  }

  protected spawn([program, ...args]: readonly [string, ...string[]], stdio: StdioOptions): ChildProcess {
    this.child = spawn(program, args, { stdio })
    return this.child
  }

  /**
   * Appends the output to files. Files are used instead of pipes, so that output before a kill is not lost and a paused test does not block the
   * process. Programs that listen to the channel end with this process.
   */
  protected spawnWithFiles(
    command: readonly [string, ...string[]],
    outFile: string,
    errorFile = outFile,
  ): ChildProcess {
    const [out, errors] = [openSync(outFile, 'a'), openSync(errorFile, 'a')]
    const child = this.spawn(command, ['ignore', out, errors, 'ipc'])
    child.channel?.unref()
    closeSync(out)
    closeSync(errors)
    return child
  }
}

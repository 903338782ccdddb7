// This file is also exported as `@millrace/chaos/process`, so that end-to-end tests can use it without loading the
// server packages.
import { type ChildProcess, spawn, type SpawnOptions, type StdioOptions } from 'node:child_process'
import { on, once } from 'node:events'
import { closeSync, openSync } from 'node:fs'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

const POLL_INTERVAL_MS = 50

/** A program that is started, killed and started again. */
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
    const exited = signal === 'SIGKILL' || signal === 'SIGTERM' ? once(child, 'exit') : null
    await this.signal(signal)
    await exited
  }

  async pause(): Promise<void> {
    await this.kill('SIGSTOP')
  }

  async resume(): Promise<void> {
    await this.kill('SIGCONT')
  }

  /** Kills the process without waiting, for use in an exit handler. */
  killNow(): void {
    this.child?.kill('SIGKILL')
  }

  /** Sends an IPC message to the process. Resolves with the `answerField` of the next reply that has this field. */
  async exchange<T>(message: object, answerField: string): Promise<T> {
    const { child } = this
    if (child === null || !this.running) throw new Error('the process is not running')
    const answers = on(child, 'message', { close: ['exit'] })
    child.send(message)
    for await (const [answer] of answers) if (answerField in answer) return answer[answerField] as T
    throw new Error('the process exited before it responded')
  }

  protected async signal(signal: NodeJS.Signals): Promise<void> {
    this.child?.kill(signal)
  }

  /** Polls until `isReady`. Resolves with false on timeout, or if the process exits first. */
  protected async waitUntil(isReady: () => Promise<boolean>, timeoutMs: number): Promise<boolean> {
    const deadline = performance.now() + timeoutMs
    while (!(await isReady())) {
      if (!this.running || performance.now() > deadline) return false
      await sleep(POLL_INTERVAL_MS)
    }
    return true
  }

  protected spawn(
    [program = '', ...args]: readonly string[],
    stdio: StdioOptions,
    options: SpawnOptions = {},
  ): ChildProcess {
    this.child = spawn(program, args, { ...options, stdio })
    return this.child
  }

  /**
   * Spawns a program and appends its output to files. Files are used because pipes would lose output on a kill, and
   * would block the program while the test is paused. The program also gets an IPC channel, which it can watch to exit
   * together with this process.
   */
  protected spawnWithFiles(
    command: readonly string[],
    outFile: string,
    { errorFile = outFile, ...options }: SpawnOptions & { readonly errorFile?: string } = {},
  ): ChildProcess {
    const [out, errors] = [openSync(outFile, 'a'), openSync(errorFile, 'a')]
    const child = this.spawn(command, ['ignore', out, errors, 'ipc'], options)
    child.channel?.unref()
    closeSync(out)
    closeSync(errors)
    return child
  }
}

/** Whether a port accepts a TCP connection within a second. */
export async function isListening(port: number, host = '127.0.0.1'): Promise<boolean> {
  const socket = connect({ host, port })
  const isAccepted = await once(socket, 'connect', { signal: AbortSignal.timeout(1_000) }).then(Boolean, () => false)
  socket.destroy()
  return isAccepted
}

import { type ChildProcess, spawn } from 'node:child_process'

export interface ProcessOptions {
  readonly cwd: string | undefined
  readonly env: NodeJS.ProcessEnv
  readonly onOutput: (text: string, stream: 'stdout' | 'stderr') => void
}

/**
 * A command and all its descendants, such as `npm start` with its shell and Node processes. A watchdog process holds a
 * pipe to the current process, and kills the whole group when the pipe closes. Nothing is left running even if the
 * current process is killed.
 */
export class ProcessGroup {
  private readonly child: ChildProcess
  private watchdog: ChildProcess | null = null
  private status: string | null = null
  private isTerminating = false

  constructor(command: string | readonly string[], { cwd, env, onOutput }: ProcessOptions) {
    const [program = '', ...args] = typeof command === 'string' ? ['/bin/sh', '-c', command] : command
    const child = spawn(program, args, { cwd, env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] })
    this.child = child
    child.on('error', (error) => (this.status = `could not be started (${error.message})`))
    if (child.pid === undefined) return
    this.watchdog = spawn('/bin/sh', ['-c', `read line; kill -s KILL -- -${child.pid}`], {
      detached: true,
      stdio: ['pipe', 'ignore', 'ignore'],
    })
    this.watchdog.on('error', () => this.kill())
    for (const stream of ['stdout', 'stderr'] as const)
      child[stream].setEncoding('utf8').on('data', (text: string) => onOutput(text, stream))
    // If the command crashes, kill its children, as a container would. After SIGTERM, leave them running: a wrapper
    // such as `npm start` may exit long before the service does. The later `close` event waits for every process that
    // shares the command's pipes.
    child.on('exit', (code) => {
      if (code !== 0 && !this.isTerminating) this.signal('SIGKILL')
    })
    child.on('close', (code, signal) => {
      this.status = signal === null ? `exited with code ${code}` : `was ended by ${signal}`
      this.kill()
    })
  }

  /** How the command ended, such as `exited with code 1`, or null while it runs. */
  get ending(): string | null {
    return this.status
  }

  get hasSucceeded(): boolean {
    return this.child.exitCode === 0
  }

  signal(signal: NodeJS.Signals): void {
    // Send no signals after the kill, because the process ID may have been reused.
    if (this.watchdog === null) return
    this.isTerminating ||= signal === 'SIGTERM'
    try {
      process.kill(-(this.child.pid as number), signal)
    } catch {
      // All processes of the group have exited.
    }
  }

  kill(): void {
    this.signal('SIGKILL')
    this.watchdog?.kill('SIGKILL')
    this.watchdog = null
    this.child.stdout?.destroy()
    this.child.stderr?.destroy()
  }
}

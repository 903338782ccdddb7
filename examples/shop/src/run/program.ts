// Runs child processes: logs their output, restarts them and stops them.
import { type ChildProcess, spawn, type SpawnOptions } from 'node:child_process'
import { appendFileSync, closeSync, existsSync, openSync, readFileSync } from 'node:fs'
import { findPackageJSON } from 'node:module'
import { dirname, join } from 'node:path'

const RESTART_DELAY_MS = 2_000
const STOP_TIMEOUT_MS = 20_000

const manifest = findPackageJSON('millrace', import.meta.url) as string
const { bin } = JSON.parse(readFileSync(manifest, 'utf8')) as { bin: { millrace: string } }
/** The script of the `millrace` command. */
export const MILLRACE = join(dirname(manifest), bin.millrace)

export interface ProgramOptions extends Pick<SpawnOptions, 'cwd' | 'env' | 'uid' | 'gid'> {
  readonly command: readonly [string, ...string[]]
  /** The file that receives the program's output. */
  readonly log: string
  /** The signal that immediately terminates the program and its children. */
  readonly killSignal?: NodeJS.Signals
}

/** A process that is restarted whenever it exits, until `stop` is called. */
export class Program {
  readonly #options: ProgramOptions
  #child: ChildProcess | null = null
  #restart: NodeJS.Timeout | undefined
  #isWanted = false

  constructor(options: ProgramOptions) {
    this.#options = options
  }

  get isRunning(): boolean {
    return this.#child !== null
  }

  /** The program's output, across all restarts. */
  get output(): string {
    return existsSync(this.#options.log) ? readFileSync(this.#options.log, 'utf8') : ''
  }

  /** Whether the program is running or waiting to be restarted. */
  get isStarted(): boolean {
    return this.#isWanted
  }

  start(): void {
    this.#isWanted = true
    clearTimeout(this.#restart)
    if (this.#child !== null) return
    const {
      command: [file, ...args],
      log,
      killSignal = 'SIGKILL',
      ...options
    } = this.#options
    const output = openSync(log, 'a')
    // Start the child in its own process group, so that Ctrl-C in the terminal does not reach it. The child can then
    // finish its work before the results are checked.
    const child = spawn(file, args, {
      ...options,
      env: { ...process.env, ...options.env },
      detached: true,
      windowsHide: true,
      stdio: ['ignore', output, output],
    })
    closeSync(output)
    this.#child = child
    killWithThisProcess(child, killSignal)
    child.on('error', (error) => appendFileSync(log, `${error.message}\n`))
    child.once('close', (code, signal) => {
      appendFileSync(log, `The process exited with ${signal ?? code}.\n`)
      this.#child = null
      if (this.#isWanted) this.#restart = setTimeout(() => this.start(), RESTART_DELAY_MS)
    })
  }

  /** Stops the process and waits for it to exit. If it ignores the signal, it is killed after 20 s. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    this.#isWanted = false
    clearTimeout(this.#restart)
    const child = this.#child
    if (child === null) return
    const timeout = setTimeout(() => child.kill('SIGKILL'), STOP_TIMEOUT_MS)
    child.kill(signal)
    await new Promise((resolve) => child.once('close', resolve))
    clearTimeout(timeout)
  }
}

/**
 * Starts a watchdog shell that kills the child if this process dies. The shell waits for a line on standard input,
 * which we send when the child exits. If the input closes before that line arrives, the shell knows that this process
 * has died.
 */
function killWithThisProcess(child: ChildProcess, signal: NodeJS.Signals): void {
  if (process.platform === 'win32' || child.pid === undefined) return
  const script = `read -r _ || kill -s ${signal.replace('SIG', '')} ${child.pid}`
  const watchdog = spawn('/bin/sh', ['-c', script], { detached: true, stdio: ['pipe', 'ignore', 'ignore'] })
  // The write fails if the watchdog shell was killed, which is harmless.
  watchdog.stdin.on('error', () => undefined)
  child.once('exit', () => watchdog.stdin.end('\n'))
}

// Child processes: their logs, their restarts and their end.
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
  /** The file that receives its output. */
  readonly log: string
  /** The signal that ends it at once, with its own children. */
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

  /** What all of its runs have printed. */
  get output(): string {
    return existsSync(this.#options.log) ? readFileSync(this.#options.log, 'utf8') : ''
  }

  /** Whether it is running, or waits for its restart. */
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
    // In its own process group, it does not get the terminal's Ctrl-C, and can finish its work for the verdict.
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

  /** Resolves when it has exited. A process that ignores the signal is killed after 20 s. */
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

/** A shell waits for a line that says that the child has exited. If its input ends without one, this process has died. */
function killWithThisProcess(child: ChildProcess, signal: NodeJS.Signals): void {
  if (process.platform === 'win32' || child.pid === undefined) return
  const script = `read -r _ || kill -s ${signal.replace('SIG', '')} ${child.pid}`
  const watchdog = spawn('/bin/sh', ['-c', script], { detached: true, stdio: ['pipe', 'ignore', 'ignore'] })
  // The write fails if somebody has killed the shell, which then needs no line.
  watchdog.stdin.on('error', () => undefined)
  child.once('exit', () => watchdog.stdin.end('\n'))
}

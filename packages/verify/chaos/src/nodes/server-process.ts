import { MillraceError } from '@millrace/base'
import { currentSystem } from '@millrace/runtime'
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { isListening, KillableProcess } from './killable-process.ts'
import type { NodeAddress } from './properties.ts'

const START_TIMEOUT_MS = 120_000
/** The grace period of a shutdown before SIGKILL, as under systemd or Kubernetes. */
const STOP_TIMEOUT_MS = 60_000

/** What a server runs: any version of Millrace, or another system such as Apache Kafka. */
export interface NodeProgram {
  /** Additional lines for server.properties. */
  lines?(address: NodeAddress): readonly string[]
  /** Prepares the log directory for the first start. */
  prepare?(configFile: string): void
  command(configFile: string): readonly string[]
  /** The environment variables. Default: those of this process. */
  readonly env?: NodeJS.ProcessEnv
  /** How long a start may take. Default: two minutes. */
  readonly startTimeoutMs?: number
}

/** A line of Millrace's log. */
export interface LogLine {
  readonly level: string
  readonly time: string
  readonly node: number
  readonly event: string
  readonly [field: string]: unknown
}

export interface ServerOptions {
  /** The directory for the settings and the output. It is created if it is missing. */
  readonly directory: string
  readonly host?: string
  readonly port: number
  readonly program: NodeProgram
}

/** A server that is a process of this machine. Its files remain when it exits, and its output spans all restarts. */
export class ServerProcess extends KillableProcess {
  readonly id: number
  readonly host: string
  readonly logFile: string
  readonly errorFile: string
  /** The port for clients. It, the file, the program and the overrides may be changed for the next start. */
  port: number
  configFile: string
  program: NodeProgram
  /** Returns settings that take precedence over those in the file. Only Millrace takes them. */
  overrides: () => readonly string[] = () => []

  constructor(id: number, { directory, host = '127.0.0.1', port, program }: ServerOptions) {
    super()
    mkdirSync(directory, { recursive: true })
    this.id = id
    this.host = host
    this.port = port
    this.program = program
    this.configFile = join(directory, 'server.properties')
    this.logFile = join(directory, 'node.log')
    this.errorFile = join(directory, 'node.err')
  }

  /** Starts the process unless it is running. Resolves when it accepts clients. */
  async start(): Promise<void> {
    if (!this.running) this.launch()
    await this.listening()
  }

  /** Starts the process without waiting for it. Another `program` upgrades the server. */
  launch(program: NodeProgram = this.program): void {
    this.program = program
    // Millrace exits together with this process, because it stops when its IPC channel closes.
    const child = this.spawnWithFiles(this.command(), this.logFile, {
      errorFile: this.errorFile,
      ...currentSystem().background,
      env: program.env,
    })
    child.once('error', (error) => appendFileSync(this.errorFile, `${error.message}\n`))
  }

  async listening(timeoutMs: number = this.program.startTimeoutMs ?? START_TIMEOUT_MS): Promise<void> {
    if (await this.waitUntil(() => this.accepts(), timeoutMs)) return
    throw this.failure(
      this.running ? `did not accept clients within ${timeoutMs / 1000} s` : 'exited before it accepted clients',
    )
  }

  /** Waits until the process exits by itself, and returns its exit code. */
  async ended(timeoutMs = 30_000): Promise<number | null> {
    await this.waitUntil(async () => false, timeoutMs)
    if (this.running) throw this.failure(`was still running after ${timeoutMs / 1000} s`)
    return this.exitCode
  }

  async stop(): Promise<void> {
    // Resume first, because a paused process would not handle SIGTERM.
    await this.resume()
    const timer = setTimeout(() => void this.signal('SIGKILL'), STOP_TIMEOUT_MS)
    await this.kill('SIGTERM')
    clearTimeout(timer)
  }

  /** Returns the lines of standard output. */
  output(): string[] {
    return readText(this.logFile).split('\n').filter(Boolean)
  }

  /** Returns the parsed log from the line `from`. Throws if a line is not JSON. */
  lines(from = 0): LogLine[] {
    return this.output()
      .slice(from)
      .map((line) => JSON.parse(line) as LogLine)
  }

  errors(): string {
    return readText(this.errorFile)
  }

  /** The command that runs the server in the foreground. */
  protected command(): readonly string[] {
    return [...this.program.command(this.configFile), ...this.overrides().flatMap((line) => ['--override', line])]
  }

  protected override async signal(signal: NodeJS.Signals): Promise<void> {
    if (signal === 'SIGTERM' && !currentSystem().hasSignals) this.child?.send('shutdown', () => undefined)
    else this.child?.kill(signal)
  }

  protected accepts(): Promise<boolean> {
    return isListening(this.port, this.host)
  }

  private failure(what: string): MillraceError {
    return new MillraceError('IO_FAILED', `Node ${this.id} ${what}. ${this.errors()}`.trim(), {
      fix: `See its log: ${this.logFile}`,
    })
  }
}

function readText(file: string): string {
  return existsSync(file) ? readFileSync(file, 'utf8') : ''
}

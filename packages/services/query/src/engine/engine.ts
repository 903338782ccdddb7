import { MillraceError } from '@millrace/base'
import { type ChildProcess, fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { QueryLimitError, UndecodableError } from '../errors.ts'
import type { EngineResponse, RequestName, Requests } from './messages.ts'

const PROGRAM = fileURLToPath(new URL('../query-engine.js', import.meta.url))

export interface EngineOptions {
  readonly maxMemoryBytes: number
  /** Aborting kills the process at once, and rejects pending requests with the abort reason. */
  readonly signal: AbortSignal
}

interface PendingRequest {
  readonly resolve: (answer: never) => void
  readonly reject: (error: Error) => void
}

/** A process with an empty SQLite database in memory. */
export class Engine implements AsyncDisposable {
  private readonly child: ChildProcess
  private readonly options: EngineOptions
  private readonly waiting: PendingRequest[] = []
  private readonly ended: Promise<void>
  /**
   * Kills the child if it started. A child that failed to start has no pid, and killing it could signal other
   * processes.
   */
  private readonly kill = (): void => {
    if (this.child.pid !== undefined) this.child.kill('SIGKILL')
  }
  private failure: Error | null = null
  private output = ''

  constructor(options: EngineOptions) {
    options.signal.throwIfAborted()
    this.options = options
    this.child = fork(PROGRAM, [String(options.maxMemoryBytes)], {
      // The options and the environment of this process must not be exposed to users' statements.
      execArgv: ['--no-warnings', '--max-semi-space-size=4'],
      env: process.env['TZ'] === undefined ? {} : { TZ: process.env['TZ'] },
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    })
    this.child.stderr?.on('data', (chunk: Buffer) => (this.output = `${this.output}${chunk.toString()}`.slice(-2_000)))
    this.child.on('message', (answer: EngineResponse) => this.onResponse(answer))
    this.ended = new Promise((resolve) => {
      this.child.once('error', (error) => this.end(error, resolve))
      this.child.once('close', () => this.end(null, resolve))
    })
    options.signal.addEventListener('abort', this.kill, { once: true })
  }

  /** Rejects with `MillraceError` REQUEST_REFUSED if SQLite reports an error. */
  request<N extends RequestName>(name: N, payload: Requests[N]['ask']): Promise<Requests[N]['answer']> {
    return new Promise((resolve, reject) => {
      if (this.failure !== null) return reject(this.failure)
      this.waiting.push({ resolve, reject })
      // Ignore send errors. They mean that the child process has exited or failed to start, and its event handlers
      // report the actual cause.
      if (this.child.pid !== undefined) this.child.send({ name, ...payload }, () => {})
    })
  }

  private onResponse(answer: EngineResponse): void {
    const first = this.waiting.shift()
    if ('answer' in answer) first?.resolve(answer.answer as never)
    else if (answer.isUndecodable) first?.reject(new UndecodableError(answer.problem))
    else first?.reject(new MillraceError('REQUEST_REFUSED', answer.problem))
  }

  private end(error: Error | null, resolve: () => void): void {
    this.failure ??= this.reason(error)
    for (const { reject } of this.waiting.splice(0)) reject(this.failure)
    this.options.signal.removeEventListener('abort', this.kill)
    resolve()
  }

  private reason(error: Error | null): Error {
    const { signal, maxMemoryBytes } = this.options
    if (signal.aborted) return signal.reason as Error
    if (this.output.includes('OUT OF MEMORY'))
      return new QueryLimitError(
        'memory',
        `The query needs more than ${Math.round(maxMemoryBytes / 1e6)} MB of memory.`,
      )
    const why = error?.message ?? (this.output.trim() || 'it was killed')
    return new MillraceError('IO_FAILED', `The process that runs the query has exited: ${why}`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.kill()
    await this.ended
  }
}

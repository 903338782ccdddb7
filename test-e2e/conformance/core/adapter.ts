import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Login } from './secured-cluster.ts'
import { type Answer, APIS, type Arguments, type OperationName } from './operations.ts'

/** A running client under test. */
export interface Adapter {
  /** Runs an operation. Rejects with {@link ClientError} if the client reports an error or does not respond in time. */
  ask<O extends OperationName>(operation: O, args: Arguments<O>): Promise<Answer<O>>
  /** Stops the client and all processes that it started. */
  close(): Promise<void>
  /** Kills the client. Defined only for clients that run as one long-lived process. */
  crash?(): Promise<void>
}

/** The error of a client for a failed operation. */
export class ClientError extends Error {
  readonly operation: OperationName

  constructor(operation: OperationName, text: string) {
    super(`${operation} (${APIS[operation]}): ${text}`)
    this.name = 'ClientError'
    this.operation = operation
  }
}

/** The command to start an adapter. The bootstrap address is added as last argument. */
export interface Program {
  readonly command: string
  readonly args: readonly string[]
}

interface Waiting {
  readonly resolve: (answer: unknown) => void
  readonly reject: (error: Error) => void
  readonly operation: OperationName
}

interface AnswerLine {
  readonly id: number
  readonly result?: unknown
  readonly error?: string
}

const RESPONSE_MS = 40_000
const CLOSE_MS = 5_000
const STDERR_TAIL = 600

/** An adapter in any language, which reads commands from standard input and writes results to standard output. */
export class ProcessAdapter implements Adapter {
  private readonly child: ChildProcess
  private readonly waiting = new Map<number, Waiting>()
  private readonly gone: Promise<void>
  private errors = ''
  private next = 1

  /** Adapters read the credentials from environment variables: as JSON, and as a properties file for Java. */
  constructor(program: Program, bootstrap: string, login?: Login) {
    const variables =
      login === undefined ? {} : { CONFORMANCE_LOGIN: JSON.stringify(login), CONFORMANCE_PROPERTIES: login.properties }
    this.child = spawn(program.command, [...program.args, bootstrap], {
      stdio: ['pipe', 'pipe', 'pipe'],
      env: { ...process.env, ...variables },
    })
    this.gone = new Promise((resolve) => {
      this.child.once('close', (code) => this.ended(`the program exited with code ${code}: ${this.errors}`, resolve))
      this.child.once('error', (error) => this.ended(`cannot start the program: ${error.message}`, resolve))
    })
    this.child.stdin?.on('error', () => {})
    this.child.stderr?.on('data', (chunk: Buffer) => {
      this.errors = `${this.errors}${chunk.toString()}`.slice(-STDERR_TAIL)
    })
    if (this.child.stdout !== null) createInterface(this.child.stdout).on('line', (line) => this.line(line))
  }

  async ask<O extends OperationName>(operation: O, args: Arguments<O>): Promise<Answer<O>> {
    const id = this.next++
    const answer = new Promise<unknown>((resolve, reject) => {
      this.waiting.set(id, { resolve, reject, operation })
    })
    const late = setTimeout(
      () => this.waiting.get(id)?.reject(new ClientError(operation, `no response within ${RESPONSE_MS / 1000} s`)),
      RESPONSE_MS,
    )
    if (this.child.exitCode === null) this.child.stdin?.write(`${JSON.stringify({ id, operation, ...args })}\n`)
    else this.waiting.get(id)?.reject(new ClientError(operation, `the program has exited: ${this.errors}`))
    try {
      return (await answer) as Answer<O>
    } finally {
      clearTimeout(late)
      this.waiting.delete(id)
    }
  }

  async close(): Promise<void> {
    this.child.stdin?.end()
    const late = setTimeout(() => this.child.kill('SIGKILL'), CLOSE_MS)
    await this.gone
    clearTimeout(late)
  }

  async crash(): Promise<void> {
    this.child.kill('SIGKILL')
    await this.gone
  }

  private line(line: string): void {
    // Ignore other lines, because libraries may print to standard output too.
    if (!line.startsWith('{"id":')) return
    const { id, result, error } = JSON.parse(line) as AnswerLine
    const waiting = this.waiting.get(id)
    if (error === undefined) waiting?.resolve(result)
    else waiting?.reject(new ClientError(waiting.operation, error))
  }

  private ended(why: string, resolve: () => void): void {
    for (const { reject, operation } of this.waiting.values()) reject(new ClientError(operation, why))
    resolve()
  }
}

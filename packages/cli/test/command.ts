import { AsyncLocalStorage } from 'node:async_hooks'
import { EventEmitter, once } from 'node:events'
import { createReadStream, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough, Readable, Writable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { propertyText } from '@millrace/base'
import type { TestLogin } from '@millrace/testing'
import { runCommandLine } from '../src/command-line.ts'
import { type CommandProcess, withCommandProcess } from '../src/command-process.ts'

export const MAIN = fileURLToPath(new URL('../src/main.js', import.meta.url))

export interface Ended {
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

// Removes variables that change the output of commands. npm sets some of them when it runs the tests.
for (const name of ['MILLRACE_BOOTSTRAP', 'npm_package_name', 'npm_lifecycle_event']) delete process.env[name]

/** A file descriptor that stands in for a pipe when a command checks whether its input is a regular file. */
const NO_FILE = openSync('/dev/null', 'r')

/** A test cluster, or one of its users. */
type Login = Pick<TestLogin, 'connection' | 'clientProperties'>

const files = new Map<Login['clientProperties'], string>()
let filesDirectory: string | undefined

/** The path of a client properties file, which is removed when the process exits. */
export function propertiesFile({ clientProperties }: Login): string {
  const known = files.get(clientProperties)
  if (known !== undefined) return known
  if (filesDirectory === undefined) {
    const directory = (filesDirectory = mkdtempSync(join(tmpdir(), 'millrace-logins-')))
    process.on('exit', () => rmSync(directory, { recursive: true, force: true }))
  }
  const path = join(filesDirectory, `${files.size}.properties`)
  writeFileSync(
    path,
    Object.entries(clientProperties)
      .map(([key, value]) => `${key}=${propertyText(value)}\n`)
      .join(''),
  )
  files.set(clientProperties, path)
  return path
}

/** Returns the command-line arguments for connecting to a plain or secured test cluster. */
export function connectTo(login: Login): string[] {
  const { bootstrap, sasl } = login.connection
  return ['-b', bootstrap.join(), ...(sasl === undefined ? [] : ['--command-config', propertiesFile(login)])]
}

type Input = Readable & { readonly fd?: number }

interface CommandOptions {
  /** The command's standard input, which is empty by default. */
  readonly stdin?: Input
  /** The streams that are connected to a terminal. */
  readonly terminal?: readonly ('stdin' | 'stdout' | 'stderr')[]
}

/** Standard input: a pipe with these chunks, or a file. */
export function input(from: readonly (string | Buffer)[] | { readonly file: string }): Input {
  if ('file' in from) return createReadStream('', { fd: openSync(from.file, 'r') })
  const chunks = from.map((chunk) => (typeof chunk === 'string' ? Buffer.from(chunk) : chunk))
  return Readable.from(chunks, { objectMode: false })
}

/** Standard input: a pipe that stays open after this text. */
export function openInput(text: string): PassThrough {
  const pipe = new PassThrough()
  pipe.write(text)
  return pipe
}

class Output extends Writable {
  readonly isTTY: boolean
  readonly columns = 300
  private readonly chunks: Buffer[] = []

  constructor(isTTY: boolean) {
    super()
    this.isTTY = isTTY
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.chunks.push(Buffer.from(chunk))
    done()
    this.emit('written')
  }

  get bytes(): Buffer {
    return Buffer.concat(this.chunks)
  }

  get text(): string {
    return this.bytes.toString()
  }

  /** Resolves when the command has printed this text. */
  async until(text: string): Promise<void> {
    while (!this.text.includes(text)) await once(this, 'written')
  }
}

class Exit extends Error {}

/**
 * A command that runs inside the test process, with its own streams, signals and exit code. For server commands, use
 * `startProcess` instead.
 */
class Command implements CommandProcess {
  readonly stdin: CommandProcess['stdin']
  readonly stdout: Output
  readonly stderr: Output
  readonly ended: Promise<Ended>
  exitCode: CommandProcess['exitCode'] = 0
  private readonly signals = new EventEmitter()

  constructor(args: readonly string[], { stdin = input([]), terminal = [] }: CommandOptions) {
    this.stdin = Object.assign(stdin, { fd: stdin.fd ?? NO_FILE, isTTY: terminal.includes('stdin') })
    this.stdout = new Output(terminal.includes('stdout'))
    this.stderr = new Output(terminal.includes('stderr'))
    this.ended = withCommandProcess(this, () => this.run(args))
  }

  exit(code: number): never {
    this.exitCode = code
    throw new Exit()
  }

  on(signal: NodeJS.Signals, listener: (signal: NodeJS.Signals) => void): void {
    this.signals.on(signal, AsyncLocalStorage.bind(listener))
  }

  kill(signal: NodeJS.Signals): void {
    if (!this.signals.emit(signal, signal)) throw new Error(`The command does not handle ${signal}.`)
  }

  private async run(args: readonly string[]): Promise<Ended> {
    try {
      await runCommandLine([process.execPath, MAIN, ...args])
    } catch (error) {
      if (!(error instanceof Exit)) throw error
    } finally {
      this.stdin.destroy()
    }
    return { code: Number(this.exitCode), stdout: this.stdout.text, stderr: this.stderr.text }
  }
}

/**
 * Starts `millrace` in this process. Several commands may run at once; they share its environment and working
 * directory.
 */
export function start(args: readonly string[], options: CommandOptions = {}): Command {
  return new Command(args, options)
}

/** Runs `millrace` in this process and waits for it to finish. */
export function run(args: readonly string[], stdin: Input = input([])): Promise<Ended> {
  return start(args, { stdin }).ended
}

/** Runs a command of the manual or of a message, and confirms it if it asks, as its reader would on a terminal. */
export async function runConfirmed(args: readonly string[]): Promise<Ended> {
  const ended = await run(args)
  return ended.stderr.includes('no terminal to confirm') ? run([...args, '--yes']) : ended
}

/** The lines of JSON that a command printed. */
export function jsonLines<T = Record<string, unknown>>({ stdout }: Ended): T[] {
  return stdout
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as T)
}

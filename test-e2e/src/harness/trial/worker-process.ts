import { closeSync, existsSync, fstatSync, openSync, readSync } from 'node:fs'
import { KillableProcess } from '@millrace/chaos/process'
import { END_WITH_PARENT } from '../cluster/node-program.ts'

/** How long a supervisor waits before it restarts a program that has exited. */
const RESTART_MS = 1_000
/** How long a worker may take to stop. If it takes longer, it is killed, and counts as crashed. */
const STOP_MS = 20_000

export interface WorkerOptions {
  /** Whether the program calls `pauseOnRequest`. */
  readonly pausesItself?: boolean
  readonly mayCrash?: boolean
}

/** Returns the command that runs a Node.js program. It hides Node's warnings about the negative timeouts of kafkajs. */
export function nodeCommand(...args: readonly string[]): readonly string[] {
  return [process.execPath, '--no-warnings', '--import', END_WITH_PARENT, ...args]
}

/** A program that is restarted when it exits, as a supervisor does in production. */
export class WorkerProcess extends KillableProcess implements AsyncDisposable {
  readonly logFile: string
  readonly mayCrash: boolean
  /** How often the program exited unexpectedly. */
  crashes = 0
  private readonly command: readonly string[]
  private readonly pausesItself: boolean
  private readonly journalFile: string
  private readonly entries: unknown[] = []
  private journalBytes = 0
  private isWanted = false

  /** The names of the worker's files begin with `path`. */
  constructor(
    command: readonly string[],
    path: string,
    { pausesItself = false, mayCrash = false }: WorkerOptions = {},
  ) {
    super()
    this.command = command
    this.logFile = `${path}.log`
    this.journalFile = `${path}.jsonl`
    this.pausesItself = pausesItself
    this.mayCrash = mayCrash
  }

  async start(): Promise<void> {
    this.isWanted = true
    if (this.running) return
    const child = this.spawnWithFiles(this.command, this.logFile, {
      env: { ...process.env, JOURNAL: this.journalFile },
    })
    child.once('exit', () => {
      if (!this.isWanted) return
      this.crashes++
      setTimeout(() => void (this.isWanted && this.start()), RESTART_MS)
    })
  }

  override kill(signal: Parameters<KillableProcess['kill']>[0] = 'SIGKILL'): Promise<void> {
    if (signal === 'SIGKILL' || signal === 'SIGTERM') this.isWanted = false
    return super.kill(signal)
  }

  async stop(): Promise<void> {
    const wasRunning = this.running
    const late = setTimeout(() => this.killNow(), STOP_MS)
    await this.kill('SIGTERM')
    clearTimeout(late)
    if (wasRunning && (this.child?.signalCode === 'SIGKILL' || this.exitCode === 1)) this.crashes++
  }

  override async pause(): Promise<void> {
    await (this.pausesItself ? this.exchange({}, 'pauses') : super.pause())
  }

  /** Returns all entries that the program has written with `openJournal`, across restarts. */
  journal(): readonly unknown[] {
    if (!existsSync(this.journalFile)) return []
    const file = openSync(this.journalFile, 'r')
    const bytes = Buffer.alloc(fstatSync(file).size - this.journalBytes)
    readSync(file, bytes, { position: this.journalBytes })
    closeSync(file)
    const end = bytes.lastIndexOf('\n') + 1
    this.journalBytes += end
    for (const line of bytes.toString('utf8', 0, end).split('\n'))
      if (line.endsWith('}')) this.entries.push(JSON.parse(line))
    return this.entries
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill()
  }
}

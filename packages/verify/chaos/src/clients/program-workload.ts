import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { MillraceError } from '@millrace/base'
import type { Client } from '@millrace/client'
import { finalPositions, isAcknowledged, type Operation, valueText, Violation } from '@millrace/history-checker'
import { ProcessGroup } from '@millrace/testing/internal'
import type { Judgement } from '../types.ts'
import { type ClientContext, pauseUntil } from './client-context.ts'
import { type FinalRead, readProgramTopic } from './final-read.ts'
import { ProgramLines } from './program-lines.ts'
import { RecordedWorkload, type WorkloadOptions } from './recorded-workload.ts'
import { WRITES_TOPIC } from './topics.ts'

/** A user's workload: a shell command, or the path of a JavaScript or TypeScript module. */
export type Program = ({ readonly command: string } | { readonly module: string }) & {
  /** Further environment variables. */
  readonly env?: Readonly<Record<string, string>>
  /** Called with what the program prints to standard error. */
  readonly onLog?: (text: string) => void
}

/** How long a program may take to exit after SIGTERM. */
const STOP_MS = 30_000
/** How long a program may take to report its first acknowledgement, and how long that record may take to appear. */
const START_MS = 120_000
const APPEAR_MS = 30_000
const LOG_TAIL = 500

/** Runs a module as a program, so that neither its crashes nor its timers affect the harness. */
const MODULE_RUNNER = `globalThis.console = new console.Console(process.stderr)
const stopping = new AbortController()
process.on('SIGTERM', () => stopping.abort())
const { default: run } = await import(process.argv[1])
if (typeof run !== 'function') throw 'The default export of a workload must be a function.'
const report = (operation) => void process.stdout.write(JSON.stringify(operation) + '\\n')
await run({ bootstrap: process.env.KAFKA_BROKERS.split(','), topic: process.env.KAFKA_TOPIC, signal: stopping.signal, report })
process.stdout.write('', () => process.exit())`

/**
 * A user's program that writes to one topic, and prints its operations. It is judged by values alone, because its
 * lines may arrive late.
 */
export class ProgramWorkload extends RecordedWorkload {
  protected readonly topics = [WRITES_TOPIC]
  protected readonly work = [{ missing: 'No write was acknowledged', matches: isAcknowledged }]
  private readonly program: Program
  private readonly lines = new ProgramLines(this.recorder)
  private readonly failure = new AbortController()
  private process: ProcessGroup | null = null
  private watch: NodeJS.Timeout | undefined
  private log = ''

  constructor(program: Program, options: WorkloadOptions) {
    super(options)
    this.program = program
  }

  get failed(): AbortSignal {
    return this.failure.signal
  }

  protected async startClients(): Promise<void> {
    const brokers = this.cluster.bootstrap.join()
    const env = { KAFKA_BROKERS: brokers, KAFKA_BOOTSTRAP_SERVERS: brokers, KAFKA_TOPIC: this.names.real(WRITES_TOPIC) }
    const running = new ProcessGroup(toCommand(this.program), {
      cwd: undefined,
      env: { ...process.env, ...this.program.env, ...env },
      onOutput: (text, stream) => (stream === 'stdout' ? this.parse(text) : this.keepLog(text)),
    })
    this.process = running
    this.watch = setInterval(() => {
      if (running.ending !== null)
        this.failure.abort(new Error(`The workload ${running.ending} before the run ended. ${this.log}`.trim()))
    }, 100)
    const hasWritten = (): boolean => this.recorder.history.some(isAcknowledged)
    await pauseUntil(() => hasWritten() || this.cluster.signal.aborted, START_MS)
    if (hasWritten()) await this.once((client) => this.findRecord(client))
  }

  protected async stopClients(): Promise<void> {
    const { process: running } = this
    clearInterval(this.watch)
    running?.signal('SIGTERM')
    await pauseUntil(() => running?.ending !== null, STOP_MS)
    running?.kill()
  }

  protected readAll(context: ClientContext): Promise<FinalRead> {
    return readProgramTopic(context)
  }

  protected judge({ unread }: FinalRead): Judgement {
    const { history } = this.recorder
    const found = finalPositions(history)
    const unknown = this.failed.aborted ? [] : [...found.keys()].filter((value) => !this.lines.sends.has(value))
    const reasons = unknown
      .slice(0, 1)
      .map(
        (value) =>
          `No "send" line announced ${unknown.length} of the records in the topic, such as ${valueText(value.slice(0, 80))}. Print and flush that line before each send.`,
      )
    return { violations: unread.size === 0 ? checkReads(history, found, this.failed.aborted) : [], reasons }
  }

  /** Verifies before any fault that the program writes what it reports. Otherwise all its records would look lost. */
  private async findRecord(client: Client): Promise<void> {
    const topic = this.names.real(WRITES_TOPIC)
    const signal = AbortSignal.timeout(APPEAR_MS)
    const consumer = client.consumer({ assign: [{ topic, from: 'earliest' }], signal })
    for await (const { value } of consumer) if (this.lines.sends.has(Buffer.from(value ?? []).toString())) return
    throw new MillraceError(
      'CONFIG_INVALID',
      `The workload has reported acknowledged records, but before any fault the topic ${topic} has none of them.`,
      { fix: 'Write to KAFKA_TOPIC at KAFKA_BROKERS, and report the whole value of each record.' },
    )
  }

  private parse(text: string): void {
    try {
      if (!this.failed.aborted) this.lines.add(text)
    } catch (error) {
      this.failure.abort(error)
      this.process?.kill()
    }
  }

  private keepLog(text: string): void {
    this.log = (this.log + text).slice(-LOG_TAIL)
    this.program.onLog?.(text)
  }
}

function toCommand(program: Program): string | readonly string[] {
  if ('command' in program) return program.command
  const stripsTypes = process.features.typescript === false ? ['--experimental-strip-types'] : []
  const url = pathToFileURL(resolve(program.module)).href
  return [process.execPath, ...stripsTypes, '--input-type=module', '--eval', MODULE_RUNNER, url]
}

/**
 * Checks that the records that the program has read still exist, and that its consumers together skipped none between
 * the first and the last record that they read of a partition.
 */
function checkReads(
  history: readonly Operation[],
  found: ReturnType<typeof finalPositions>,
  hasDied: boolean,
): Violation[] {
  const polls = history.filter(({ kind, final }) => kind === 'poll' && final !== true)
  const read = new Map(polls.map((poll) => [poll.values[0]?.value as string, poll]))
  const ranges = new Map<string, { from: number; to: number }>()
  for (const value of read.keys()) {
    // If a record has several copies, it is not known which one was read.
    const [position, copy] = found.get(value) ?? []
    if (position === undefined || copy !== undefined) continue
    const { from = Infinity, to = -1 } = ranges.get(position.log) ?? {}
    ranges.set(position.log, { from: Math.min(from, position.offset), to: Math.max(to, position.offset) })
  }
  const vanished = [...read].filter(([value]) => !found.has(value))
  // A program that died may not have reported all that it has read.
  const skipped = [...(hasDied ? [] : found)].filter(
    ([value, positions]) =>
      !read.has(value) &&
      positions.some(
        ({ log, offset }) => offset > (ranges.get(log)?.from ?? Infinity) && offset < (ranges.get(log)?.to ?? -1),
      ),
  )
  const others = ({ length }: readonly unknown[]): string =>
    length > 1 ? `, and so were ${length - 1} other records` : ''
  return [
    ...vanished
      .slice(-1)
      .map(
        ([value, poll]) =>
          new Violation('vanished', `${valueText(value)} was read but is not in the final read${others(vanished)}`, [
            poll,
          ]),
      ),
    ...skipped
      .slice(0, 1)
      .map(
        ([value]) =>
          new Violation('poll-skip', `${valueText(value)} was skipped by the workload's consumers${others(skipped)}`),
      ),
  ]
}

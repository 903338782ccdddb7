import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { MillraceError } from '@millrace/base'
import { finalPositions, isAcknowledged, type Operation, valueText, Violation } from '@millrace/history-checker'
import { ProcessGroup } from '@millrace/testing/internal'
import type { Judgement, WorkloadContext } from '../types.ts'
import { pauseUntil } from './client-context.ts'
import type { FinalRead } from './final-read.ts'
import { ProgramLines } from './program-lines.ts'
import { type Profile, RecordedWorkload, type WorkloadOptions } from './recorded-workload.ts'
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
/** How long its first acknowledged record may take to appear. */
const APPEAR_MS = 30_000
const LOG_TAIL = 500

/** A program writes plain text at its own pace, and may use transactions. */
const PROFILE: Profile = {
  topics: [WRITES_TOPIC],
  groups: [],
  committedOnly: true,
  decode: (value) => Buffer.from(value ?? []).toString(),
  isPaced: false,
  work: [['No write was acknowledged', isAcknowledged]],
}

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
  protected readonly profile = PROFILE
  private readonly program: Program
  private readonly lines = new ProgramLines(this.recorder)
  private readonly failure = new AbortController()
  readonly failed: AbortSignal = this.failure.signal
  private process: ProcessGroup | null = null
  private log = ''

  constructor(program: Program, options: WorkloadOptions) {
    super(options)
    this.program = program
  }

  /** Verifies before any fault that the program writes what it reports. Otherwise all its records would look lost. */
  override async start(cluster: WorkloadContext): Promise<void> {
    await super.start(cluster)
    if (this.acknowledgedUs.length === 0) return
    await using client = this.connect('chaos')
    const topic = this.names.real(WRITES_TOPIC)
    const consumer = client.consumer({ assign: [{ topic, from: 'earliest' }], signal: AbortSignal.timeout(APPEAR_MS) })
    for await (const { value } of consumer) if (this.lines.sends.has(PROFILE.decode(value))) return
    throw new MillraceError(
      'CONFIG_INVALID',
      `The workload has reported acknowledged records, but before any fault the topic ${topic} has none of them.`,
      { fix: 'Write to KAFKA_TOPIC at KAFKA_BROKERS, and report the whole value of each record.' },
    )
  }

  protected startClients(): void {
    const brokers = this.cluster.bootstrap.join()
    const env = { KAFKA_BROKERS: brokers, KAFKA_BOOTSTRAP_SERVERS: brokers, KAFKA_TOPIC: this.names.real(WRITES_TOPIC) }
    const running = new ProcessGroup(toCommand(this.program), {
      cwd: undefined,
      env: { ...process.env, ...this.program.env, ...env },
      onOutput: (text, stream) => (stream === 'stdout' ? this.parse(text) : this.keepLog(text)),
    })
    this.process = running
    const { signal } = this.stopping
    void pauseUntil(() => signal.aborted || running.ending !== null).then(() => {
      if (!signal.aborted)
        this.failure.abort(new Error(`The workload ${running.ending} before the run ended. ${this.log}`.trim()))
    })
  }

  protected async stopClients(): Promise<void> {
    const { process: running } = this
    this.stopping.abort()
    running?.signal('SIGTERM')
    await pauseUntil(() => running?.ending !== null, STOP_MS)
    running?.kill()
  }

  protected judge({ unread }: FinalRead): Judgement {
    const { history } = this.recorder
    const found = finalPositions(history)
    const unknown = this.failed.aborted ? [] : [...found.keys()].filter((value) => !this.lines.sends.has(value))
    const example = valueText(unknown[0]?.slice(0, 80) ?? '')
    const reason = `No "send" line announced ${unknown.length} of the records in the topic, such as ${example}. Print and flush that line before each send.`
    const reasons = unknown.length === 0 ? [] : [reason]
    return { violations: unread.size === 0 ? checkReads(history, found, this.failed.aborted) : [], reasons }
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
  const vanished = [...read.keys()].filter((value) => !found.has(value))
  const isInside = ({ log, offset }: { readonly log: string; readonly offset: number }): boolean =>
    offset > (ranges.get(log)?.from ?? Infinity) && offset < (ranges.get(log)?.to ?? -1)
  // A program that died may not have reported all that it has read.
  const skipped = hasDied
    ? []
    : [...found.keys()].filter((value) => !read.has(value) && found.get(value)?.some(isInside))
  const report = (invariant: string, [value, ...others]: readonly string[], what: string): Violation[] => {
    if (value === undefined) return []
    const [poll, more] = [read.get(value), others.length === 0 ? '' : `, and so were ${others.length} other records`]
    return [new Violation(invariant, `${valueText(value)} ${what}${more}`, poll === undefined ? [] : [poll])]
  }
  return [
    ...report('vanished', vanished.toReversed(), 'was read but is not in the final read'),
    ...report('poll-skip', skipped, "was skipped by the workload's consumers"),
  ]
}

import { type Operation, valueText } from '@millrace/history-checker'
import type { Recorder } from './recorder.ts'
import { WRITES_TOPIC } from './topics.ts'

const MAX_LINE = 65_536
/** The limits of a program's output, which is kept in memory. */
const MAX_LINES = 2_000_000
const MAX_CHARACTERS = 256 * 1024 ** 2
const KINDS = ['send', 'ack', 'fail', 'read'] as const
const FORMAT = 'it must have one of "send", "ack", "fail" and "read", and may have "client", all with strings'

/** Turns the JSON lines of a user's program into a history. `docs/reference/chaos.md` describes the format. */
export class ProgramLines {
  /** The send of each value. */
  readonly sends = new Map<string, Operation>()
  private readonly recorder: Recorder
  private rest = ''
  private lines = 0
  private characters = 0

  constructor(recorder: Recorder) {
    this.recorder = recorder
  }

  /** Adds a piece of the output. Throws an error that names the first bad line. */
  add(text: string): void {
    const lines = (this.rest + text).split('\n')
    this.rest = lines.pop() as string
    // Do not wait for the end of a line that is too long already.
    if (this.rest.length > MAX_LINE) lines.push(this.rest)
    for (const line of lines) {
      this.lines++
      this.characters += line.length
      const problem = this.checkLimits(line) ?? this.record(line.trim())
      if (problem !== null)
        throw new Error(
          `Line ${this.lines} of the workload's output, ${valueText(line.slice(0, 80))}, is refused: ${problem}.`,
        )
    }
  }

  private checkLimits(line: string): string | null {
    if (line.length > MAX_LINE) return `it has more than ${MAX_LINE} characters`
    if (this.lines <= MAX_LINES && this.characters <= MAX_CHARACTERS) return null
    return `a run keeps at most ${MAX_LINES} lines and 256 MiB, so slow the workload down or shorten the run`
  }

  private record(line: string): string | null {
    if (line === '') return null
    let fields: Readonly<Record<string, unknown>>
    try {
      fields = { ...(JSON.parse(line) as object) }
    } catch {
      return 'it is not JSON; print other text to standard error'
    }
    const { client = 'workload', ...rest } = fields
    const kind = KINDS.find((name) => name in rest)
    const value = kind === undefined ? undefined : rest[kind]
    if (Object.keys(rest).length > 1 || typeof value !== 'string' || typeof client !== 'string') return FORMAT
    const operation = { client, topic: WRITES_TOPIC, partition: -1, values: [{ value, offset: -1 }] }
    const send = this.sends.get(value)
    if (kind === 'read') this.recorder.end(this.recorder.begin({ ...operation, kind: 'poll' }), 'ok')
    else if (kind === 'send') {
      if (send !== undefined) return 'this value was sent before, but values must be unique'
      this.sends.set(value, this.recorder.begin({ ...operation, kind, acks: -1 }))
    } else if (send === undefined) return 'no "send" line has announced this value'
    else if (send.outcome !== 'ok') this.recorder.end(send, kind === 'ack' ? 'ok' : 'info')
    return null
  }
}

import { ErrorCode, MillraceError, pluralize } from '@millrace/base'
import {
  ClosedError,
  KafkaError,
  type Producer,
  type ProducerRecord,
  SendAllError,
  type SentRecord,
} from '@millrace/client'
import type { LineChunk } from './input-lines.ts'
import { printError, displayName, writeOut } from './output.ts'
import { StatusLine } from './status-line.ts'

/** Reading pauses while this many bytes are unacknowledged. */
const MAX_UNACKNOWLEDGED_BYTES = 8 * 1024 * 1024
/** The approximate overhead of a record in memory. */
const RECORD_BYTES = 64
/** A notice is printed if no acknowledgement arrives for this long. */
const SILENCE_MS = 3_000
/** The maximum number of failed lines to list. If more fail, only the first is printed. */
const MAX_LINES_LISTED = 10

/** Errors that affect only one record, so sending continues after them. */
const RECORD_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.INVALID_RECORD,
  ErrorCode.INVALID_TIMESTAMP,
])

type Failure = Error & { readonly fix?: string | null }

/** The text to show for a `ClosedError`, whose own message is meant for programmers who use the client library. */
const ENDED = {
  message: 'no broker acknowledged it before the command was stopped; it may have been written',
  fix: 'Check that the brokers are running: millrace health.',
}

const TOO_LONG = new MillraceError('REQUEST_REFUSED', 'the line is longer than 100 MiB, which no broker accepts', {
  fix: 'Each line becomes one record. Check that the input has newlines.',
})

export interface LineProducerOptions {
  /** Converts a line to a record, or to null if it is blank. `number` is 1-based. An error fails only this line. */
  readonly record: (line: Buffer, number: number) => ProducerRecord | null
  /** Prints a line of JSON for each record. */
  readonly json: boolean
  /** Called when a failure has stopped the sending. */
  readonly stopped: () => void
}

interface Entry {
  readonly line: number
  /** The line's record, or the error from converting it. */
  readonly record: ProducerRecord | Error
}

/** Sends input lines as records and counts them. Results are reported in input order. */
export class LineProducer {
  private readonly producer: Producer
  private readonly options: LineProducerOptions
  private readonly status = new StatusLine()
  private readonly startedAt = performance.now()
  private written = 0
  private stopping = false
  private unacknowledgedBytes = 0
  private reported: Promise<void> = Promise.resolve()
  private onCapacity: () => void = () => undefined
  private silence: NodeJS.Timeout | undefined
  private linesRead = 0
  private failures = 0
  /** The line numbers of the first few records that were rejected or not acknowledged. */
  private readonly failedLines: number[] = []
  private failure: Error | null = null
  private readonly skipped: { records: number; first: number | null } = { records: 0, first: null }

  constructor(producer: Producer, options: LineProducerOptions) {
    this.producer = producer
    this.options = options
  }

  /** Sends the lines, and resolves when ready for more. After `stop`, lines are counted but not sent. */
  async add({ first, lines }: LineChunk): Promise<void> {
    const entries = lines.flatMap((line, at): readonly Entry[] => {
      const record = line?.length === 0 ? null : this.record(line, first + at)
      return record === null ? [] : [{ line: first + at, record }]
    })
    this.linesRead = first + lines.length - 1
    if (this.stopping) return this.skip(entries)
    const bytes = entries.reduce((sum, { record }) => sum + estimateSize(record), 0)
    if (this.unacknowledgedBytes === 0) this.watchSilence()
    this.unacknowledgedBytes += bytes
    const outcomes = this.send(entries)
    this.reported = this.reported.then(async () => {
      await this.report(entries, await outcomes)
      this.unacknowledgedBytes -= bytes
      this.watchSilence()
      this.onCapacity()
    })
    while (this.unacknowledgedBytes > MAX_UNACKNOWLEDGED_BYTES)
      await new Promise<void>((resolve) => (this.onCapacity = resolve))
  }

  private record(line: Buffer | null, number: number): ProducerRecord | Error | null {
    if (line === null) return TOO_LONG
    try {
      return this.options.record(line, number)
    } catch (error) {
      return error as Error
    }
  }

  stop(): void {
    this.stopping = true
  }

  /**
   * Waits for all acknowledgements and prints the totals. Returns null if all input was written, or else an error that
   * says which records were not. `readToEnd` says whether the whole input was read.
   */
  async end(readToEnd: boolean): Promise<MillraceError | null> {
    await this.producer.flush()
    await this.reported
    clearTimeout(this.silence)
    this.status.clear()
    printError(`${this.progress()}\n`)
    const notWritten = this.failures + this.skipped.records
    const unreadFrom = readToEnd ? null : this.linesRead + 1
    if (notWritten === 0 && unreadFrom === null) return null
    const firstNotWritten = this.failedLines[0] ?? this.skipped.first ?? unreadFrom
    if (this.options.json) await print([{ written: this.written, notWritten, firstNotWritten, unreadFrom }])
    return this.problem(notWritten, unreadFrom)
  }

  private problem(notWritten: number, unreadFrom: number | null): MillraceError {
    const { failure, failures, failedLines, skipped } = this
    const isEachNamed = notWritten === failures && failures <= MAX_LINES_LISTED
    const which = isEachNamed
      ? `input line${failures === 1 ? '' : 's'} ${failedLines.join(', ')}`
      : `the first is input line ${failedLines[0] ?? skipped.first}`
    const count = notWritten === 1 ? '1 record was' : `${notWritten} records were`
    const sentences = [
      ...(notWritten === 0 ? [] : [`${count} not written: ${which}.`]),
      ...(unreadFrom === null ? [] : [`The input was not read from line ${unreadFrom} on.`]),
    ]
    if (failure === null) return new MillraceError('REQUEST_REFUSED', sentences.join('\n'))
    const { message, fix } = failure instanceof ClosedError ? ENDED : (failure as Failure)
    return new MillraceError(
      'REQUEST_REFUSED',
      [...sentences, `Line ${failedLines[0]}: ${displayName(message)}`].join('\n'),
      {
        cause: failure,
        ...(typeof fix === 'string' ? { fix } : {}),
      },
    )
  }

  /** Sends the entries; returns one outcome for each. */
  private async send(entries: readonly Entry[]): Promise<readonly (SentRecord | Error)[]> {
    const records = entries.flatMap(({ record }) => (record instanceof Error ? [] : record))
    const sent = await this.producer.sendAll(records).catch((error: Error) => error)
    let next = 0
    return entries.map(({ record }) => {
      if (record instanceof Error) return record
      const at = next++
      if (sent instanceof SendAllError) return sent.outcomes[at] as SentRecord | Error
      return sent instanceof Error ? sent : (sent[at] as SentRecord)
    })
  }

  private async report(entries: readonly Entry[], outcomes: readonly (SentRecord | Error)[]): Promise<void> {
    const failuresBefore = this.failures
    const lines = outcomes.map((outcome, at) => {
      if (!(outcome instanceof Error)) return outcome
      const { line, record } = entries[at] as Entry
      this.failed(line, outcome, record === outcome || isRecordError(outcome))
      return { line, error: outcome.message }
    })
    this.written += outcomes.length - (this.failures - failuresBefore)
    this.status.show(() => this.progress())
    if (this.options.json) await print(lines)
  }

  private progress(): string {
    const seconds = (performance.now() - this.startedAt) / 1_000
    const rate = Math.round(this.written / Math.max(seconds, 0.001))
    return `${pluralize(this.written, 'record')} written in ${seconds.toFixed(1)} s (${rate} a second)`
  }

  private failed(line: number, error: Error, canContinue: boolean): void {
    this.failures++
    this.failure ??= error
    if (this.failedLines.length < MAX_LINES_LISTED) this.failedLines.push(line)
    if (this.stopping || canContinue) return
    this.stopping = true
    this.options.stopped()
  }

  private skip(entries: readonly Entry[]): void {
    this.skipped.records += entries.length
    this.skipped.first ??= entries[0]?.line ?? null
  }

  private watchSilence(): void {
    clearTimeout(this.silence)
    this.silence = setTimeout(() => {
      if (this.unacknowledgedBytes > 0)
        printError('No broker has acknowledged a record for 3 s. Retrying; press Ctrl-C to stop.\n')
    }, SILENCE_MS).unref()
  }
}

function isRecordError(error: Error): boolean {
  return error instanceof KafkaError && RECORD_ERRORS.has(error.code)
}

function estimateSize(record: ProducerRecord | Error): number {
  return RECORD_BYTES + (record instanceof Error ? 0 : (record.key?.length ?? 0) + (record.value?.length ?? 0))
}

function print(values: readonly unknown[]): Promise<void> {
  return writeOut(values.map((value) => `${JSON.stringify(value)}\n`).join(''))
}

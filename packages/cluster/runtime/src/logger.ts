import { pino } from 'pino'
import type { DestinationStream, Logger as Pino } from 'pino'
import { IoError, MillraceError, terminalText } from '@millrace/base'
import type { LogFields, Logger } from '@millrace/base'
import { LogOutput } from './log-output.ts'
import { PrettyLines } from './pretty-lines.ts'

/** The lowest level that is written. */
export type LogLevel = 'debug' | 'info' | 'warn' | 'error' | 'silent'

/** Options of {@link processLogger}. */
export interface LoggerOptions {
  readonly level?: LogLevel
  /** Write readable text instead of JSON. */
  readonly pretty?: boolean
  /** Receives each complete line; default: standard output. */
  readonly write?: (line: string) => void
}

/**
 * A logger that writes one JSON object per line to standard output, with `level`, `time` (ISO 8601), `event` and
 * the fields. It writes synchronously unless a pipe is full.
 */
export function processLogger(options: LoggerOptions = {}): Logger {
  const { write } = options
  const onDropped = (lines: number): void =>
    logger.warn({ lines }, 'log lines were dropped because standard output was not read; check the log collector')
  const out = write === undefined ? new LogOutput(onDropped) : { write }
  const stream = options.pretty === true ? new PrettyLines((line) => out.write(line)) : plainLines(out)
  const settings = {
    level: options.level ?? 'info',
    base: null,
    messageKey: 'event',
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: (label: string) => ({ level: label }), log: readableErrors },
  }
  const logger = new PinoLogger(pino(settings, stream))
  return logger
}

/** Escapes the terminal control characters that JSON serialization leaves unescaped. */
function plainLines(out: DestinationStream): DestinationStream {
  return { write: (line) => out.write(terminalText(line, '\n')) }
}

/**
 * Formats the errors among the log fields, because JSON would write them as `{}`. A disk or network error is logged as
 * its message only: a stack does not help an operator. Any other error is a bug, so its stack is logged too.
 */
function readableErrors(fields: Record<string, unknown>): Record<string, unknown> {
  let readable: Record<string, unknown> | null = null
  for (const name in fields) {
    const value = fields[name]
    if (!(value instanceof Error)) continue
    readable ??= { ...fields }
    readable[name] = operatingFailure(value) ?? pino.stdSerializers.err(value)
  }
  return readable ?? fields
}

function operatingFailure(error: Error): string | null {
  if (error instanceof MillraceError) return withFix(error)
  return error instanceof IoError ? error.message : null
}

function withFix({ message, fix }: MillraceError): string {
  if (fix === null) return message
  return /[.!?]$/.test(message) ? `${message} ${fix}` : `${message}; ${fix}`
}

class PinoLogger implements Logger {
  private readonly pino: Pino

  constructor(pino: Pino) {
    this.pino = pino
  }

  debug(fields: LogFields, event: string): void {
    this.pino.debug(fields, event)
  }

  info(fields: LogFields, event: string): void {
    this.pino.info(fields, event)
  }

  warn(fields: LogFields, event: string): void {
    this.pino.warn(fields, event)
  }

  error(fields: LogFields, event: string): void {
    this.pino.error(fields, event)
  }

  child(fields: LogFields): Logger {
    return new PinoLogger(this.pino.child(fields))
  }
}

import { logLevel } from './constants.ts'
import type { Untyped } from './types.ts'

export interface LoggerEntryContent {
  readonly message: string
  /** The time of the entry, in ISO 8601 format. */
  readonly timestamp: string
  [field: string]: Untyped
}

export interface LogEntry {
  level: logLevel
  /** The name of the level. */
  label: string
  namespace: string
  log: LoggerEntryContent
}

/** Creates the function that writes log entries. Called once for each `Kafka` instance. */
export type logCreator = (level: logLevel) => (entry: LogEntry) => void

export type Logger = Record<'debug' | 'info' | 'warn' | 'error', (message: string, fields?: object) => void> & {
  /** A logger whose entries have this namespace. */
  namespace: (name: string, level?: logLevel) => Logger
  /** Sets the level of all namespaces that have no level of their own. */
  setLogLevel: (level: logLevel) => void
}

const CONSOLE_METHODS: Readonly<Record<string, 'error' | 'warn' | 'info'>> = {
  ERROR: 'error',
  WARN: 'warn',
  INFO: 'info',
}

function writeToConsole({ namespace, label, log }: LogEntry): void {
  const message = namespace ? `[${namespace}] ${log.message}` : log.message
  // oxlint-disable-next-line no-console -- the default destination of the log
  console[CONSOLE_METHODS[label] ?? 'log'](JSON.stringify({ level: label, ...log, message }))
}

/** The default `logCreator`: one line of JSON for each entry. */
export const consoleLogCreator: logCreator = () => writeToConsole

function environmentLevel(): logLevel | undefined {
  return logLevel[process.env['KAFKAJS_LOG_LEVEL']?.toUpperCase() as keyof typeof logLevel]
}

/** Creates a root logger. `KAFKAJS_LOG_LEVEL` overrides `level`. */
export function createLogger(
  options: { level?: logLevel | undefined; logCreator?: logCreator | undefined } = {},
): Logger {
  let sharedLevel = environmentLevel() ?? options.level ?? logLevel.INFO
  const write = (options.logCreator ?? consoleLogCreator)(sharedLevel)
  const inNamespace = (namespace?: string, ownLevel?: logLevel): Logger => {
    const method = (label: keyof typeof logLevel) => (message: string, fields?: object) => {
      const level = logLevel[label]
      if (level > (ownLevel ?? sharedLevel)) return
      const log = { timestamp: new Date().toISOString(), logger: 'kafkajs', message, ...fields }
      write({ namespace: namespace as string, level, label, log })
    }
    return {
      debug: method('DEBUG'),
      info: method('INFO'),
      warn: method('WARN'),
      error: method('ERROR'),
      namespace: (name, level) => inNamespace(name, environmentLevel() ?? level),
      setLogLevel: (level) => void (sharedLevel = level),
    }
  }
  return inNamespace()
}

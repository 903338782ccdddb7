/** The log levels, most verbose first. */
export const LOG_LEVELS = ['debug', 'info', 'warn', 'error', 'off'] as const
export type LogLevel = (typeof LOG_LEVELS)[number]

/** The loggers of a node. A logger without its own level inherits it from `root`. */
export const LOGGERS = ['root', 'broker', 'controller', 'requests', 'services'] as const
export type LoggerName = (typeof LOGGERS)[number]

const OTHER_NAMES: ReadonlyMap<string, LogLevel> = new Map([
  ['trace', 'debug'],
  ['warning', 'warn'],
  ['fatal', 'error'],
])

/** Parses a log level case-insensitively, accepting Log4j's names too. Returns null for any other text. */
export function parseLogLevel(text: string): LogLevel | null {
  const name = text.trim().toLowerCase()
  return LOG_LEVELS.find((level) => level === name) ?? OTHER_NAMES.get(name) ?? null
}

import type { Logger } from '@millrace/base'
import { type LogLevel, processLogger } from '@millrace/runtime/logger'

export interface DevLogOptions {
  readonly verbose?: boolean | undefined
  readonly json?: boolean | undefined
}

/** With --json the log goes to standard error, because programs parse standard output. */
export function devLogger(
  { verbose, json }: DevLogOptions,
  level: LogLevel = verbose === true ? 'info' : 'warn',
): Logger {
  const write = (line: string): void => void process.stderr.write(line)
  return processLogger({ pretty: true, level, ...(json === true && { write }) })
}

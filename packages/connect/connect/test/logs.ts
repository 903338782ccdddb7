import type { Logger } from '../src/index.ts'

/** A logger that discards everything, or writes to standard error with CONNECT_LOG=1. */
export const LOG: Logger = process.env['CONNECT_LOG'] === undefined ? silent() : printed({})

function silent(): Logger {
  const ignore = (): void => undefined
  const log: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore, child: () => log }
  return log
}

function printed(always: object): Logger {
  const at =
    (level: string) =>
    (fields: object, event: string): void =>
      void process.stderr.write(`${performance.now().toFixed()} ${level} ${event} ${text({ ...always, ...fields })}\n`)
  const child = (fields: object): Logger => printed({ ...always, ...fields })
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error'), child }
}

function text(fields: object): string {
  return JSON.stringify(fields, (_, value: unknown) => (value instanceof Error ? value.stack : value))
}

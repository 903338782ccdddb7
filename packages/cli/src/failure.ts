import { MillraceError } from '@millrace/base'
import { CommanderError } from 'commander'
import { commandProcess } from './command-process.ts'
import { withProgramName } from './program-name.ts'
import { printError, displayName } from './output.ts'

/** An error for invalid arguments, which makes the process exit with code 2. */
export class UsageError extends MillraceError {
  constructor(message: string, fix: string) {
    super('CONFIG_INVALID', message, { fix })
  }
}

/** Wraps an error that needs another exit code, because 1 is a result of its command. */
export class ExitCodeError extends Error {
  readonly exitCode: number

  constructor(exitCode: number, cause: unknown) {
    super(`exit code ${exitCode}`, { cause })
    this.exitCode = exitCode
  }
}

/** Wraps the error of a command that failed partway. `done` is a sentence that describes the completed work. */
export function partlyDone(done: string, error: unknown): MillraceError {
  const { message, fix } = error as { message?: string; fix?: string | null }
  const problem = `${done} The rest failed: ${displayName(message ?? String(error))}`
  return new MillraceError('REQUEST_REFUSED', problem, { cause: error, ...(typeof fix === 'string' ? { fix } : {}) })
}

/** Prints an error and exits, with exit code 2 for wrong arguments, and by default 1 for all others. */
export function failWith(error: unknown): never {
  if (error instanceof CommanderError) commandProcess().exit(error.exitCode === 0 ? 0 : 2)
  const { cause, exitCode } = error instanceof ExitCodeError ? error : { cause: error, exitCode: 1 }
  report(cause)
  return commandProcess().exit(cause instanceof UsageError ? 2 : exitCode)
}

const CLIENT_ERROR_NAME = /^(?:Kafka|Batch|SendAll|Connection|Timeout|Protocol)Error$/

/** Prints the message of an error and what to do about it. */
export function report(error: unknown): void {
  const { name = '', message = String(error), fix } = error as { name?: string; message?: string; fix?: string | null }
  // Escape line breaks in client library errors. The library writes only single-line messages, so any line break came
  // from a server.
  printError(`${withProgramName(CLIENT_ERROR_NAME.test(name) ? displayName(message) : message)}\n`)
  if (typeof fix === 'string') printError(`${withProgramName(fix)}\n`)
  if (process.env['MILLRACE_STACK'] !== undefined && error instanceof Error) printError(`${error.stack}\n`)
}

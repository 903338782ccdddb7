import { once } from 'node:events'
import { terminalText } from '@millrace/base'
import { commandProcess } from './command-process.ts'
import { withProgramName } from './program-name.ts'

/**
 * Makes a name safe to print, as one line without control characters. Names are escaped even if the output is a pipe,
 * because `grep` or `head` may pass them on to a terminal.
 */
export function displayName(name: string): string {
  return terminalText(name)
}

/** Prints lines on standard output. */
export function print(text: string): void {
  commandProcess().stdout.write(terminalText(text, '\n\t'))
}

/** Prints lines on standard error. */
export function printError(text: string): void {
  commandProcess().stderr.write(terminalText(text, '\n\t'))
}

/** Prints one value as a line of JSON. */
export function printJson(value: unknown): void {
  commandProcess().stdout.write(`${JSON.stringify(value)}\n`)
}

/** Prints a message on standard error, where it cannot interfere with --json output. */
export function note(text: string): void {
  printError(`${withProgramName(text)}\n`)
}

/** The width to assume if the terminal does not report one. */
const DEFAULT_COLUMNS = 80

/**
 * Returns the text unchanged for a pipe or file. For a terminal, escapes all control characters except those in `kept`.
 */
export function exactText(text: string, kept = ''): string {
  return commandProcess().stdout.isTTY ? terminalText(text, kept) : text
}

/** Returns the terminal's width, or no limit if the output is not a terminal. */
export function terminalWidth(): number {
  const { isTTY, columns } = commandProcess().stdout
  if (!isTTY) return Number.POSITIVE_INFINITY
  // A container's terminal reports 0 columns if no window is attached.
  return columns > 0 ? columns : DEFAULT_COLUMNS
}

/**
 * Handles write errors on standard output. A closed pipe (`| head`) is not a failure, but a full disk is. In both cases
 * the command exits, unless it has work to finish besides printing (`outlivesReader`).
 */
export function watchReader({ outlivesReader }: { readonly outlivesReader: boolean }): void {
  let isReported = false
  commandProcess().stdout.on('error', (error: NodeJS.ErrnoException) => {
    const isReaderGone = error.code === 'EPIPE'
    // Report the error only once, because every later write can fail again.
    if (!isReaderGone && !isReported) printError(`Standard output cannot be written: ${error.message}\n`)
    isReported = true
    if (!outlivesReader) commandProcess().exit(isReaderGone ? 0 : 1)
    if (!isReaderGone) commandProcess().exitCode = 1
  })
}

/**
 * Writes to standard output with backpressure. Resolves even if the write fails, because `watchReader` handles errors.
 */
export async function writeOut(bytes: string | Uint8Array): Promise<void> {
  const { stdout } = commandProcess()
  if (stdout.errored !== null || stdout.write(bytes)) return
  await once(stdout, 'drain').catch(() => undefined)
}

/** Prints the outcome of a command: the value with `--json`, and otherwise the sentence. */
export function printResult({ json }: { readonly json?: boolean | undefined }, value: object, sentence: string): void {
  if (json === true) printJson(value)
  else print(`${sentence}\n`)
}

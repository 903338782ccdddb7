import { once } from 'node:events'
import { sum, terminalText } from '@millrace/base'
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

type Cell = string | number

/**
 * Prints a table with aligned columns and right-aligned numbers. On a terminal, long text is wrapped to fit. In a pipe
 * or file, each row stays on one line.
 */
export function printTable(titles: readonly string[], rows: readonly (readonly Cell[])[]): void {
  const cells = rows.map((row) => row.map((cell) => (typeof cell === 'string' ? displayName(cell) : cell)))
  print(`${tableLines(titles, cells, terminalWidth()).join('\n')}\n`)
}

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

/** The minimum width of a text column. */
const MIN_WIDTH = 8

/** Formats a table to fit `maxWidth`, unless that would make its columns too narrow. */
export function tableLines(
  titles: readonly string[],
  rows: readonly (readonly Cell[])[],
  maxWidth: number,
): readonly string[] {
  const widths = titles.map((title, at) => Math.max(title.length, ...rows.map((row) => String(row[at] ?? '').length)))
  const min = titles.map((title, at) => {
    const cells = rows.map((row) => row[at] ?? '')
    const numbers = cells.filter((cell) => /^\d*$/.test(String(cell))).map((cell) => String(cell).length)
    // Titles such as LOG-END-OFFSET can wrap at their hyphens.
    const words = title.split(/(?<=-)/).map((word) => word.length)
    return Math.max(...words, ...(numbers.length === cells.length ? numbers : [MIN_WIDTH]))
  })
  const fits = (between: number): boolean => sum(widths) + between * (titles.length - 1) <= maxWidth
  while (!fits(2)) {
    const spare = widths.map((width, at) => (width > (min[at] as number) ? width : 0))
    const widest = spare.indexOf(Math.max(...spare))
    if (spare[widest] === 0) break
    widths[widest] = (widths[widest] as number) - 1
  }
  return [titles, ...rows].flatMap((row) => rowLines(row, widths, ' '.repeat(fits(2) ? 2 : 1)))
}

function rowLines(row: readonly Cell[], widths: readonly number[], between: string): readonly string[] {
  const wrapped = widths.map((width, at) => wrapText(String(row[at] ?? ''), width))
  return Array.from({ length: Math.max(...wrapped.map((lines) => lines.length)) }, (_, line) =>
    wrapped
      .map((lines, at) => {
        const text = lines[line] ?? ''
        return typeof row[at] === 'number' ? text.padStart(widths[at] ?? 0) : text.padEnd(widths[at] ?? 0)
      })
      .join(between)
      .trimEnd(),
  )
}

/** Wraps text after any of the characters in `signs`, or mid-word if there is no such break. */
export function wrapText(text: string, maxWidth: number, signs = [' ', ',', '/', ':', ';', '-']): readonly string[] {
  const width = Math.max(1, maxWidth)
  const lines: string[] = []
  let rest = text
  while (rest.length > width) {
    const before = Math.max(...signs.map((sign) => rest.lastIndexOf(sign, width - 1))) + 1
    const end = before > width / 3 ? before : width
    lines.push(rest.slice(0, end).trimEnd())
    rest = rest.slice(end).trimStart()
  }
  return [...lines, rest]
}

/**
 * A table column. `width` is the minimum width, and may be omitted for the last column. With `grows`, the column widens
 * to fit its longest cell.
 */
export interface Column {
  readonly title: string
  readonly width?: number
  readonly grows?: boolean
}

/**
 * Formats a table exactly as Kafka's tools do, so that existing scripts can parse it. A missing value is shown as a
 * dash. The table wraps only on a terminal that is too narrow.
 */
export function kafkaLines(
  columns: readonly Column[],
  rows: readonly (readonly (string | number | null)[])[],
): readonly string[] {
  const texts = [
    columns.map(({ title }) => title),
    ...rows.map((row) => row.map((cell) => displayName(String(cell ?? '-')))),
  ]
  const widths = columns.map(({ width = 0, grows = false }, at) =>
    Math.max(width, ...(grows ? texts.map((row) => row[at]?.length ?? 0) : [])),
  )
  const lines = texts.map((row) => row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(' '))
  const [titles = [], ...cells] = texts
  const maxWidth = terminalWidth()
  return lines.some((line) => line.trimEnd().length > maxWidth) ? tableLines(titles, cells, maxWidth) : lines
}

/**
 * Draws a box around lines of text. A line that is too long for the terminal is wrapped. If the line has a label and a
 * value, the continuation is aligned with the value.
 */
export function box(texts: readonly string[], columns = terminalWidth()): string {
  const maxWidth = columns - 4
  const lines = texts.flatMap((text) => {
    const [start = ''] = /^\S+ {2,}/.exec(text) ?? []
    const [first = '', ...rest] = wrapText(text.slice(start.length), maxWidth - start.length, [' ', ',', '/'])
    return [start + first, ...rest.map((line) => ' '.repeat(start.length) + line)]
  })
  const width = Math.max(...lines.map((line) => line.length))
  const rule = '─'.repeat(width + 2)
  return [`╭${rule}╮`, ...lines.map((line) => `│ ${line.padEnd(width)} │`), `╰${rule}╯`].join('\n')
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

// Lays out text for a terminal: tables, boxes and wrapped lines.
import { sum } from '@millrace/base'
import measure from 'fast-string-truncated-width'
import { displayName, print, terminalWidth } from './output.ts'

type Cell = string | number

/**
 * Prints a table with aligned columns and right-aligned numbers. On a terminal, long text is wrapped to fit. In a pipe
 * or file, each row stays on one line.
 */
export function printTable(titles: readonly string[], rows: readonly (readonly Cell[])[]): void {
  const cells = rows.map((row) => row.map((cell) => (typeof cell === 'string' ? displayName(cell) : cell)))
  print(`${tableLines(titles, cells, terminalWidth()).join('\n')}\n`)
}

/** The minimum width of a text column. */
const MIN_WIDTH = 8

/** Formats a table to fit `maxWidth`, unless that would make its columns too narrow. */
export function tableLines(
  titles: readonly string[],
  rows: readonly (readonly Cell[])[],
  maxWidth: number,
): readonly string[] {
  const columns = titles.map((title, at) => ({ title, cells: rows.map((row) => row[at] ?? '') }))
  const widths = columns.map(({ title, cells }) => maxWidthOf([title, ...cells]))
  const min = columns.map(({ title, cells }) => {
    const isNumeric = cells.every((cell) => /^\d*$/.test(String(cell)))
    // Titles such as LOG-END-OFFSET can wrap at their hyphens.
    return Math.max(maxWidthOf(title.split(/(?<=-)/)), isNumeric ? maxWidthOf(cells) : MIN_WIDTH)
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
        const spaces = padding(text, widths[at] ?? 0)
        return typeof row[at] === 'number' ? spaces + text : text + spaces
      })
      .join(between)
      .trimEnd(),
  )
}

/** Wraps text after any of the characters in `signs`, or mid-word if there is no such break. */
export function wrapText(text: string, maxWidth: number, signs = [' ', ',', '/', ':', ';', '-']): readonly string[] {
  // Two columns fit any character.
  const limit = Math.max(2, maxWidth)
  const lines: string[] = []
  let rest = text
  for (let fit = measure(rest, { limit }); fit.truncated; fit = measure(rest, { limit })) {
    const before = Math.max(...signs.map((sign) => rest.lastIndexOf(sign, fit.index - 1))) + 1
    // The measured index can be inside a rare CJK character, which has two code units.
    const whole = rest.slice(0, fit.index).isWellFormed() ? fit.index : fit.index + 1
    const end = before > fit.index / 3 ? before : Math.max(1, whole)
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
  return lines.some((line) => widthOf(line.trimEnd()) > maxWidth) ? tableLines(titles, cells, maxWidth) : lines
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
  const width = maxWidthOf(lines)
  const rule = '─'.repeat(width + 2)
  return [`╭${rule}╮`, ...lines.map((line) => `│ ${line}${padding(line, width)} │`), `╰${rule}╯`].join('\n')
}

/** The number of terminal columns that a text takes. Most CJK characters and emoji take two. */
function widthOf(text: Cell): number {
  return measure(String(text)).width
}

function maxWidthOf(texts: readonly Cell[]): number {
  return texts.reduce<number>((max, text) => Math.max(max, widthOf(text)), 0)
}

/** The spaces that fill a text to `width`. */
function padding(text: string, width: number): string {
  return ' '.repeat(Math.max(0, width - widthOf(text)))
}

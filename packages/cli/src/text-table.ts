import { textLines } from '@millrace/base'

/** A row of a CSV file that has content. */
export interface TableRow {
  /** Counted from 1. */
  readonly line: number
  readonly text: string
  readonly cells: readonly string[]
}

/**
 * Parses a table as spreadsheets save it, without its empty rows and columns. The separator is the tab, the semicolon or the comma, whichever gives the most
 * rows with at least `minColumns`. A cell cannot span lines.
 */
export function parseTable(content: string, minColumns: number): readonly TableRow[] {
  const lines = textLines(content)
    .map((text, at) => ({ text, line: at + 1 }))
    .filter(({ text }) => /[^\s,;"]/.test(text) && !/^"?sep=.?"?$/i.test(text))
  const countComplete = (table: readonly TableRow[]): number =>
    table.filter(({ cells }) => cells.length >= minColumns).length
  const rows = ['\t', ';', ',']
    .map((separator) => lines.map((row) => ({ ...row, cells: splitCells(row.text, separator) })))
    .reduce((best, table) => (countComplete(table) > countComplete(best) ? table : best))
  const used = new Set(rows.flatMap(({ cells }) => cells.flatMap((cell, at) => (cell.trim() === '' ? [] : [at]))))
  return rows.map((row) => ({ ...row, cells: row.cells.filter((_, at) => used.has(at)) }))
}

function splitCells(line: string, separator: string): readonly string[] {
  const cell = new RegExp(`${separator}(?: *"((?:[^"]|"")*)" *(?=${separator}|$)|([^${separator}]*))`, 'g')
  return [...(separator + line).matchAll(cell)].map(([, quoted, plain = '']) => quoted?.replaceAll('""', '"') ?? plain)
}

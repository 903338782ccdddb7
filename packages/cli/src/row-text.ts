import { csvRows, jsonRows, type QueryRow, sqlText } from '@millrace/query'
import { exactText, shown, tableLines, terminalWidth } from './output.ts'

export type RowFormat = 'table' | 'json' | 'csv'

/** Turns the rows of a result into text, batch by batch. */
export type RowPrinter = (columns: readonly string[], rows: readonly QueryRow[]) => string

/** The titles of the columns come with the first rows, or with the end of an empty result. */
export function rowPrinter(format: RowFormat): RowPrinter {
  if (format === 'json') return jsonRows
  let isFirst = true
  return (columns, rows) => {
    const titles = isFirst ? columns : null
    if (format === 'table' && rows.length === 0) return ''
    isFirst = false
    return format === 'csv' ? csv(titles, rows) : table(columns, rows, titles === null)
  }
}

function csv(titles: readonly string[] | null, rows: readonly QueryRow[]): string {
  const cells = rows.map((row) => row.map((value) => (typeof value === 'string' ? exactText(value) : value)))
  return csvRows(titles?.map((title) => exactText(title)) ?? null, cells)
}

function table(columns: readonly string[], rows: readonly QueryRow[], isContinued: boolean): string {
  const cells = rows.map((row) =>
    row.map((value) => (typeof value === 'number' ? value : shown(sqlText(value).replaceAll(/[\r\n]+/g, ' ')))),
  )
  const titles = isContinued ? columns.map((name) => ' '.repeat(name.length)) : columns.map((name) => shown(name))
  const lines = tableLines(titles, cells, terminalWidth())
  return `${(isContinued ? lines.slice(1) : lines).join('\n')}\n`
}

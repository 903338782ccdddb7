import type { Cell } from 'write-excel-file/node'
import type { SqlValue } from '../engine/messages.ts'
import type { QueryResult } from './query.ts'
import { sqlText } from './row-text.ts'

/** Spreadsheets keep this many significant digits of a number. */
const MAX_DIGITS = 15
const MAX_CELL_CHARACTERS = 32_767

/**
 * Writes a result as an Excel workbook. Text stays text, and so does a number that a spreadsheet would round. A second
 * sheet has the lines of `about`, and the result's notes.
 */
export async function spreadsheet({ columns, rows, notes }: QueryResult, about: readonly string[]): Promise<Buffer> {
  const { default: writeExcelFile } = await import('write-excel-file/node')
  const isCut = rows.some((row) => row.some((value) => sqlText(value).length > MAX_CELL_CHARACTERS))
  const lines = [
    ...about,
    ...notes.map(({ message }) => message),
    ...(isCut ? [`Cells that end with … were cut at ${MAX_CELL_CHARACTERS} characters, which is Excel's limit.`] : []),
  ]
  return writeExcelFile([
    { sheet: 'Rows', stickyRowsCount: 1, data: [columns, ...rows].map((row) => row.map(toCell)) },
    { sheet: 'Notes', data: lines.map((line) => [toCell(line)]) },
  ]).toBuffer()
}

function toCell(value: SqlValue): Cell {
  if (value === null) return null
  if (typeof value === 'number' && Number.isFinite(value) && !losesDigits(value)) return { type: Number, value }
  const text = sqlText(value)
  const kept = text.length > MAX_CELL_CHARACTERS ? `${text.slice(0, MAX_CELL_CHARACTERS - 1).toWellFormed()}…` : text
  return { type: String, format: '@', value: showControls(kept) }
}

/** Replaces the control characters that XML forbids with their symbols, such as ␀. The library would drop them. */
function showControls(text: string): string {
  return text.replaceAll(/(?![\t\n\r])\p{Cc}/gu, (sign) =>
    sign < ' ' ? String.fromCharCode(0x2400 + sign.charCodeAt(0)) : sign,
  )
}

/** Whether a number is too long for a spreadsheet. Far decimal places, as those of 1 / 3, do not count. */
function losesDigits(value: number): boolean {
  return (
    Math.abs(value) >= 10 ** MAX_DIGITS || (Math.abs(value) >= 1e9 && Number(value.toPrecision(MAX_DIGITS)) !== value)
  )
}

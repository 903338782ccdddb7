import { pluralize, textLines } from '@millrace/base'
import type { NewOffset } from '@millrace/client'
import { UsageError } from '../../failure.ts'
import { note, displayName } from '../../output.ts'
import { readText } from '../../text-encoding.ts'

/** A non-empty row of a CSV file. */
interface TableRow {
  /** The 1-based line number. */
  readonly line: number
  readonly text: string
  readonly cells: readonly string[]
}

const COLUMNS = ['group', 'topic', 'partition', 'offset']

/**
 * Reads the offsets of this group from a file with lines `topic,partition,offset` or `group,topic,partition,offset`.
 */
export function readOffsets(file: string, groupId: string): readonly NewOffset[] {
  const rows = applyHeader(readRows(file))
  const hasGroups = rows[0]?.cells.length !== 3
  const offsets = new Map<string, NewOffset>()
  const others: string[] = []
  for (const { line, text, cells } of rows) {
    const origin = `--from-file: line ${line} of ${file}`
    // Extra cells come from unquoted commas, either in the group ID or in a number such as 1,234. To avoid misreading a
    // number, accept such a line only if the leading cells form the ID of the group being reset.
    const group = cells.slice(0, -3).join(',')
    const isOwn = hasGroups ? [group, group.trim()].includes(groupId) : cells.length === 3
    const isOther = hasGroups && cells.length === 4 && group.trim() !== ''
    const entry = parseOffset(cells.slice(-3))
    if (entry === null || !(isOwn || isOther))
      throw new UsageError(
        `${origin} has the wrong format: "${text.slice(0, 100)}"`,
        'Use the form topic,partition,offset in every line, or group,topic,partition,offset, with plain digits.',
      )
    const key = `topic ${entry.topic} partition ${entry.partition}`
    if (!isOwn) others.push(`line ${line}, of group ${displayName(group)}`)
    else if (offsets.has(key)) throw new UsageError(`${origin} repeats ${key}`, 'Give one offset for each partition.')
    else offsets.set(key, entry)
  }
  if (offsets.size === 0)
    throw new UsageError(
      `--from-file: ${file} has no line for group ${displayName(groupId)}`,
      rows.length === 0 ? 'Write the file with --dry-run --export.' : 'Check the first column, which has the group.',
    )
  if (others.length > 0) note(`Skipped ${pluralize(others.length, 'line')} of other groups. The first is ${others[0]}.`)
  return [...offsets.values()]
}

function readRows(file: string): readonly TableRow[] {
  try {
    return parseTable(readText(file), 3)
  } catch (error) {
    throw new UsageError(`--from-file: ${(error as Error).message}`, 'Specify a readable file.')
  }
}

/** If the first row is a header, removes it and puts the columns into the standard order. */
function applyHeader(rows: readonly TableRow[]): readonly TableRow[] {
  const titles =
    rows[0]?.cells.map((cell) =>
      cell
        .trim()
        .toLowerCase()
        .replace(/^new.?/, ''),
    ) ?? []
  const order = COLUMNS.slice(titles.length === 3 ? 1 : 0).map((name) => titles.indexOf(name))
  if (order.includes(-1)) return rows
  return rows.slice(1).map(({ cells, ...row }) => ({
    ...row,
    cells: cells.length === titles.length ? order.map((at) => cells[at] as string) : [],
  }))
}

function parseOffset(cells: readonly string[]): NewOffset | null {
  // Spreadsheets mark text with a leading apostrophe. It is safe to strip, because topic names cannot contain one.
  const [topic = '', partition = '', offset = ''] = cells.map((cell) => cell.trim().replace(/^'/, ''))
  const entry = { topic, partition: parseInteger(partition), offset: parseInteger(offset) }
  return topic === '' || Number.isNaN(entry.partition + entry.offset) ? null : entry
}

/** Parses an integer, allowing the digit grouping of spreadsheets: "1,234" or "1 234". */
function parseInteger(text: string): number {
  return /^(\d{1,15}|\d{1,3}([,\s'’]\d{3}){1,4})$/.test(text) ? Number(text.replaceAll(/\D/g, '')) : Number.NaN
}

/**
 * Parses a spreadsheet export, dropping empty rows and columns. The separator is a tab, semicolon or comma, whichever
 * yields the most rows with at least `minColumns` cells. A cell cannot span lines.
 */
function parseTable(content: string, minColumns: number): readonly TableRow[] {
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

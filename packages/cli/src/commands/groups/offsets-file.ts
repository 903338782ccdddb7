import { decodeText, pluralize, textLines } from '@millrace/base'
import type { NewOffset } from '@millrace/client'
import { parse } from 'csv-parse/sync'
import { UsageError } from '../../failure.ts'
import { note, displayName } from '../../output.ts'
import { readFile } from '../../text-files.ts'

/** A non-empty row of a CSV file. */
interface TableRow {
  /** The 1-based line number. */
  readonly line: number
  readonly text: string
  readonly cells: readonly string[]
}

/** Match the titles of the columns for the group, topic, partition and offset. */
const TITLES = [/group/i, /^topic$/i, /^partition$/i, /^(new.?)?offset$/i]
const FORM =
  'Use the form topic,partition,offset in every line, or group,topic,partition,offset, with plain digits. A file with a title or other columns needs a header row with these names.'

/**
 * Reads the offsets of this group from a file with lines `topic,partition,offset` or `group,topic,partition,offset`.
 */
export function readOffsets(file: string, groupId: string): readonly NewOffset[] {
  const rows = readFile(file, FORM, (bytes) => selectColumns(parseTable(decodeText(bytes))))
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
      throw new UsageError(`${origin} has the wrong format: "${text.slice(0, 100)}"`, FORM)
    const key = `topic ${entry.topic} partition ${entry.partition}`
    if (!isOwn) others.push(`line ${line}, of group ${displayName(group)}`)
    else if (offsets.has(key)) throw new UsageError(`${origin} repeats ${key}`, 'Give one offset for each partition.')
    else offsets.set(key, entry)
  }
  if (offsets.size === 0)
    throw new UsageError(
      `--from-file: ${file} has no line for group ${displayName(groupId)}`,
      rows.length === 0 ? 'Write the file with --dry-run --export.' : `Its first column is read as the group. ${FORM}`,
    )
  if (others.length > 0) note(`Skipped ${pluralize(others.length, 'line')} of other groups. The first is ${others[0]}.`)
  return [...offsets.values()]
}

/** Parses a spreadsheet export without its empty rows. The separator is the one that splits the most lines. */
function parseTable(content: string): readonly TableRow[] {
  const lines = textLines(content)
  const splitCount = (separator: string): number => lines.filter((line) => line.split(separator).length >= 3).length
  const delimiter = ['\t', ';', ','].reduce((best, other) => (splitCount(other) > splitCount(best) ? other : best))
  // Spaces before a quotation mark would make it part of the cell.
  const table = lines.join('\n').replaceAll(new RegExp(`(^|${delimiter}) +"`, 'gm'), '$1"')
  const rows = parse(table, { delimiter, relax_quotes: true, relax_column_count: true, info: true })
  return (rows as unknown as readonly { record: string[]; info: { lines: number } }[])
    .map(({ record, info }) => ({ line: info.lines, text: record.join(delimiter), cells: record }))
    .filter(({ text }) => /[^\s,;]/.test(text) && !/^sep=.?$/i.test(text))
}

/**
 * Keeps the columns of `TITLES`, in that order. A header row names them, and any title above it is dropped. Without a
 * header, they are the columns up to the last one with numbers.
 */
function selectColumns(rows: readonly TableRow[]): readonly TableRow[] {
  const named = ({ cells }: TableRow): number[][] =>
    TITLES.map((title) => cells.flatMap((cell, at) => (title.test(cell.trim()) ? at : [])))
  const header = rows.find((row) => named(row).every(({ length }, at) => length > 0 || at === 0))
  if (header === undefined) {
    const isUsed = (at: number, content: RegExp): boolean => rows.some(({ cells }) => content.test(cells[at] ?? ''))
    const all = [...Array(rows.reduce((most, { cells }) => Math.max(most, cells.length), 0)).keys()]
    const last = all.findLast((at) => isUsed(at, /^[\s']*[-+]?\d/)) ?? Infinity
    const used = all.filter((at) => at <= last && isUsed(at, /\S/))
    return rows.map((row) => ({ ...row, cells: row.cells.filter((_, at) => used.includes(at)) }))
  }
  const columns = named(header)
  const twice = columns.find(({ length }) => length > 1)?.map((at) => `"${header.cells[at]}"`)
  if (twice !== undefined) throw new Error(`line ${header.line} has both ${twice.join(' and ')}; remove one column`)
  const select = ({ cells }: TableRow): string[] => columns.flat().map((at) => cells[at] ?? '')
  const isTooLong = ({ cells }: TableRow): boolean => /\S/.test(cells.slice(header.cells.length).join(''))
  return rows
    .filter((row) => row.line > header.line || parseOffset(select(row).slice(-3)) !== null)
    .map((row) => ({ ...row, cells: isTooLong(row) ? [] : select(row) }))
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

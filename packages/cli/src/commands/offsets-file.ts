import { countOf } from '@millrace/base'
import type { NewOffset } from '@millrace/client'
import { UsageError } from '../failure.ts'
import { note, shown } from '../output.ts'
import { readText } from '../text-encoding.ts'
import { parseTable, type TableRow } from '../text-table.ts'

const COLUMNS = ['group', 'topic', 'partition', 'offset']

/** Reads the offsets of this group from a file with lines `topic,partition,offset` or `group,topic,partition,offset`. */
export function readOffsets(file: string, groupId: string): readonly NewOffset[] {
  const rows = applyHeader(readRows(file))
  const hasGroups = rows[0]?.cells.length !== 3
  const offsets = new Map<string, NewOffset>()
  const others: string[] = []
  for (const { line, text, cells } of rows) {
    const origin = `--from-file: line ${line} of ${file}`
    // The id of this group may have commas without quotation marks. Any other extra cell may be part of a number such as 1,234.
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
    if (!isOwn) others.push(`line ${line}, of group ${shown(group)}`)
    else if (offsets.has(key)) throw new UsageError(`${origin} repeats ${key}`, 'Give one offset for each partition.')
    else offsets.set(key, entry)
  }
  if (offsets.size === 0)
    throw new UsageError(
      `--from-file: ${file} has no line for group ${shown(groupId)}`,
      rows.length === 0 ? 'Write the file with --dry-run --export.' : 'Check the first column, which has the group.',
    )
  if (others.length > 0) note(`Skipped ${countOf(others.length, 'line')} of other groups. The first is ${others[0]}.`)
  return [...offsets.values()]
}

function readRows(file: string): readonly TableRow[] {
  try {
    return parseTable(readText(file), 3)
  } catch (error) {
    throw new UsageError(`--from-file: ${(error as Error).message}`, 'Specify a readable file.')
  }
}

/** If the first row names the columns, returns the other rows with their cells in the usual order. */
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
  // An apostrophe marks text for spreadsheets, and no topic name has one.
  const [topic = '', partition = '', offset = ''] = cells.map((cell) => cell.trim().replace(/^'/, ''))
  const entry = { topic, partition: parseInteger(partition), offset: parseInteger(offset) }
  return topic === '' || Number.isNaN(entry.partition + entry.offset) ? null : entry
}

/** Spreadsheets write 1234 as "1,234" or "1 234". */
function parseInteger(text: string): number {
  return /^(\d{1,15}|\d{1,3}([,\s'’]\d{3}){1,4})$/.test(text) ? Number(text.replaceAll(/\D/g, '')) : Number.NaN
}

import type { RowChange, RowValues } from '../binlog/rows.ts'
import { type MappedColumn, type TableMap, TYPE } from '../binlog/table-map.ts'
import type { TableShape } from './shape.ts'

/**
 * Columns that MariaDB appends to a table and that only the binlog shows: system versioning timestamps, and hashes for
 * unique keys on long text.
 */
const HASH = /^DB_ROW_HASH_\d+$/
const VALIDITY = ['row_start', 'row_end']

export interface VisibleMap {
  readonly map: TableMap
  /** The index of the row end column; null without system versioning. */
  readonly rowEnd: number | null
}

/** Removes the hidden columns from a table map. `known` is the table's known structure, if any. */
export function visibleMap(map: TableMap, known: TableShape | null): VisibleMap {
  const isHidden = (column: MappedColumn, at: number): boolean => {
    const { name } = column
    if (name === null) return known !== null && at >= known.columns.length && isOfHiddenType(column)
    // A system versioning column is not hidden if the table declares it explicitly.
    return (
      HASH.test(name) || (VALIDITY.includes(name) && known?.columns.some((declared) => declared.name === name) !== true)
    )
  }
  const count = map.columns.findLastIndex((column, at) => !isHidden(column, at)) + 1
  const rowEnd = map.columns.findLastIndex(({ type }, at) => at >= count && type === TYPE.timestamp)
  if (count === map.columns.length || count === 0) return { map, rowEnd: null }
  const key = map.key === null ? null : map.key.filter((at) => at < count)
  return { map: { ...map, columns: map.columns.slice(0, count), key }, rowEnd: rowEnd < 0 ? null : rowEnd }
}

function isOfHiddenType({ type, meta, isOptional }: MappedColumn): boolean {
  return type === TYPE.longlong || (type === TYPE.timestamp && meta === 6 && !isOptional)
}

/** In a system-versioned table, a row is current if its row end is at least the maximum 31-bit timestamp. */
const VALID_MICROS = (2 ** 31 - 1) * 1_000_000

/**
 * Filters out the history rows of a system-versioned table, which the binlog also contains. Returns null if only
 * history rows changed.
 */
export function currentChange({ before, after }: RowChange, rowEnd: number | null): RowChange | null {
  if (rowEnd === null) return { before, after }
  const current = (row: RowValues | null): RowValues | null =>
    row !== null && Number(row[rowEnd]) >= VALID_MICROS ? row : null
  const change = { before: current(before), after: current(after) }
  return change.before === null && change.after === null ? null : change
}

const SEQUENCE = [...Array.from({ length: 6 }, () => TYPE.longlong), TYPE.tiny, TYPE.longlong].join()

/** Whether the table map describes a MariaDB sequence, which is stored as a table. */
export function isSequence({ columns }: TableMap, known: TableShape | null): boolean {
  if (known !== null || columns.map(({ type }) => type).join() !== SEQUENCE) return false
  return columns[0]?.name === null || columns[0]?.name === 'next_not_cached_value'
}

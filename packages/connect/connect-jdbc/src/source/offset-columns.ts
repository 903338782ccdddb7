import { type Column, SetupError } from '../database/database.ts'
import { isIncrementingMode, isTimestampMode, type SourceConfig } from './source-config.ts'

/** The columns that identify new rows. */
export interface OffsetColumns {
  readonly number: Column | null
  readonly times: readonly Column[]
}

/**
 * Finds the incrementing and timestamp columns that `mode` requires. Throws if they are missing, or nullable when that
 * is not allowed.
 */
export function findOffsetColumns(columns: readonly Column[], config: SourceConfig, table: string): OffsetColumns {
  const named = (name: string, key: string): Column => {
    const found =
      columns.find((column) => column.name === name) ??
      columns.find((column) => column.name.toLowerCase() === name.toLowerCase())
    if (found === undefined) throw new SetupError(`${table} has no column ${name}, which ${key} names.`)
    return found
  }
  const number = isIncrementingMode(config) ? incrementingColumn(columns, config, { table, named }) : null
  const times = isTimestampMode(config)
    ? config['timestamp.column.name'].map((name) => named(name, 'timestamp.column.name'))
    : []
  return { number, times }
}

function incrementingColumn(
  columns: readonly Column[],
  config: SourceConfig,
  { table, named }: { readonly table: string; readonly named: (name: string, key: string) => Column },
): Column {
  const name = config['incrementing.column.name']
  const column = name === '' ? columns.find(({ isAutomatic }) => isAutomatic) : named(name, 'incrementing.column.name')
  if (column === undefined)
    throw new SetupError(`${table} has no auto-increment column. Name one in incrementing.column.name.`)
  // Accept an empty type, because SQLite does not know the types of expressions.
  if (column.kind !== 'integer' && column.kind !== 'decimal' && column.type !== '')
    throw new SetupError(
      `The column ${column.name} of ${table} has the type ${column.type}, but incrementing columns must be integers.`,
    )
  return column
}

/** Explains why a table's rows could be missed, unless the settings accept that. Returns null if none can be. */
export function missedRowsProblem(columns: OffsetColumns, config: SourceConfig, table: string): string | null {
  const { number, times } = columns
  if (number?.hasCachedSequence === true && times.length === 0 && config['open.transactions.wait'])
    return `The sequence of the column ${number.name} of ${table} has a CACHE, so a session can insert numbers that the source has already passed. Alter it to CACHE 1, or set open.transactions.wait=false if only one session inserts.`
  const time = times.every(({ isOptional }) => isOptional) ? times[0] : undefined
  const column = number?.isOptional === true ? number : time
  if (column === undefined || !config['validate.non.null']) return null
  return `The column ${column.name} of ${table} may be null, and rows with null there would never be read. Make it NOT NULL, or set validate.non.null=false.`
}

// Builds the queries on a table's offset columns, and parses their rows.
import { type Column, type Database, fromSql, type ReadValue, type Selection, selectSql } from '../database/database.ts'
import { dateTimeText } from '../times.ts'
import { isSameRow, type Landmark, rowDigest } from './landmarks.ts'
import type { OffsetColumns } from './offset-columns.ts'
import type { Position } from './position.ts'
import { toInstant } from './row-schema.ts'
import type { SourceConfig } from './source-config.ts'
import type { RowFinder } from './table-check.ts'

/** A row, with its incrementing value and timestamp in the database's text format. */
export interface Row {
  readonly values: readonly ReadValue[]
  readonly number: string | null
  readonly time: string | null
}

/** A table's structure at the time of one query. */
export interface Version {
  readonly columns: readonly Column[]
  readonly offsetColumns: OffsetColumns
}

export const NO_ROWS = '1 = 0'
const TEXT: Column = { name: '', kind: 'text', type: 'text', isOptional: true, isAutomatic: false }

/** Builds the SQL expressions for the offset columns, and a SELECT that returns them after the table's columns. */
export function buildExpressions(database: Database, selection: Selection, { columns, offsetColumns }: Version) {
  const number = offsetColumns.number === null ? null : database.quote(offsetColumns.number.name)
  const times = offsetColumns.times.map((column) => database.timeExpression(column))
  const time = times.length > 1 ? `COALESCE(${times.join()})` : (times[0] ?? null)
  const order = [time, number].flatMap((expression) => expression ?? [])
  // The aliases must not shadow the columns that the conditions refer to.
  const selected = [...columns.map((column) => selectSql(database, column)), ...order].map(
    (expression, at) => `${expression} AS millrace_${at}`,
  )
  return { number, time, order, select: `SELECT ${selected.join()} FROM ${fromSql(database, selection)}` }
}

export function positionAt({ number, time }: Pick<Row, 'number' | 'time'>, zone: string): Position {
  return { number, time: time === null ? null : toInstant(time, zone) }
}

export function toLandmark({ number, time, values }: Row, columns: readonly Column[]): Landmark {
  return { number, time, digest: rowDigest(columns, values) }
}

export function toRow(values: readonly ReadValue[], width: number, { number, times }: OffsetColumns): Row {
  const more = values.slice(width) as readonly (string | null)[]
  const time = times.length > 0 ? (more[0] ?? null) : null
  return { values: values.slice(0, width), time, number: number === null ? null : (more.at(-1) ?? null) }
}

/** Returns the time zone for timestamp comparisons. It is UTC for columns that have a time zone. */
export function comparisonZone({ times: [first] }: OffsetColumns, config: SourceConfig): string {
  return first?.kind === 'instant' ? 'UTC' : config['db.timezone']
}

/** Returns the conditions that select the rows after a position. */
export function conditionsAfter(
  last: Position,
  { number, time }: { readonly number: string | null; readonly time: string | null },
  zone: string,
): readonly string[] {
  const after = last.time === null ? null : `'${dateTimeText(last.time, zone)}'`
  if (number !== null && last.number !== null && time !== null && after !== null)
    return [`(${time} > ${after} OR (${time} = ${after} AND ${number} > ${last.number}))`]
  if (time !== null) return after === null ? [] : [`${time} > ${after}`]
  if (number === null) return []
  return [last.number === null ? `${number} IS NOT NULL` : `${number} > ${last.number}`]
}

/** Looks up landmarks. `unread` selects the rows after the position, and is null at the beginning of the table. */
export function rowFinder(
  database: Database,
  selection: Selection,
  { columns, offsetColumns, unread }: Version & { readonly unread: readonly string[] | null },
): RowFinder {
  const { number, time, order, select } = buildExpressions(database, selection, { columns, offsetColumns })
  const find = async (rest: string, isWanted: (one: Landmark) => boolean = () => true): Promise<Landmark | null> => {
    const landmark = (values: readonly ReadValue[]): Landmark =>
      toLandmark(toRow(values, columns.length, offsetColumns), columns)
    let found: Landmark | null = null
    // Read all pages, because aborting a query would close a MySQL connection.
    for await (const page of database.read({ sql: `${select} ${rest}`, columns, pageRows: 100 }))
      found ??= page.map(landmark).find(isWanted) ?? null
    return found
  }
  const text = (value: string | null): string | null => (value === null ? null : database.defaultSql(value, TEXT))
  return {
    edge: async (end, among, skipped = 0) => {
      const excluded = among === 'read' ? unread : []
      if (excluded === null) return null
      const conditions = [
        ...order.map((column) => `${column} IS NOT NULL`),
        ...excluded.map((condition) => `NOT (${condition})`),
      ]
      const sorted = order.map((column) => (end === 'last' ? `${column} DESC` : column))
      return find(`WHERE ${conditions.join(' AND ')} ORDER BY ${sorted.join()} LIMIT 1 OFFSET ${skipped}`)
    },
    has: async (landmark) => {
      const conditions = [
        ...(number === null || landmark.number === null ? [] : [`${number} = ${landmark.number}`]),
        ...(time === null || landmark.time === null ? [] : [`${time} = ${text(landmark.time)}`]),
      ]
      const isSame = ({ digest }: Landmark): boolean => isSameRow(digest, landmark.digest)
      return (await find(`WHERE ${conditions.join(' AND ') || NO_ROWS}`, isSame)) !== null
    },
  }
}

import type { ChangeEvents, Column, Table } from '@millrace/cdc'
import type { Client } from 'pg'
import type { PostgresConfig } from '../config.ts'
import { type ColumnType, columnType, type PostgresType } from './column-types.ts'
import { parseDefault } from './defaults.ts'
import { type CatalogKey, readKeys } from './table-keys.ts'

/** A column as a Relation message describes it. */
export interface LoggedColumn {
  readonly name: string
  /** Whether the column is part of the replica identity. */
  readonly isIdentity: boolean
  readonly typeId: number
  readonly modifier: number
  /** The name of the column's custom type, from a Type message. For a domain, this is the name of the base type. */
  readonly typeName?: string | undefined
}

/**
 * A table as described by a Relation message, which is sent before the table's first change and after each schema
 * change.
 */
export interface LoggedTable {
  readonly id: number
  readonly path: readonly [string, string]
  /** The replica identity: `d` the primary key, `i` an index, `f` all columns, `n` nothing. */
  readonly identity: string
  readonly columns: readonly LoggedColumn[]
}

/** A table's key as of the last streamed position. */
export interface EarlierKey {
  readonly columns: readonly string[]
  /** The transaction that is currently being streamed. */
  readonly transaction: number
  /** Whether this is the table's first Relation message on this connection. */
  readonly isFirst: boolean
}

/** A table with all the information needed to decode its rows. */
export interface ReadableTable extends Table {
  /** The column types, in column order. */
  readonly types: readonly ColumnType[]
  /**
   * Whether two rows can share a key within a transaction. Set only if the WAL also has the old values of changed rows.
   */
  readonly hasDeferrableKey?: boolean
}

/** The SQL condition for tables that can be published and are not system tables. */
export const IS_USER_TABLE = "relpersistence = 'p' AND nspname !~ '^pg_' AND nspname <> 'information_schema'"

/** Selects the qualified names of the tables that a table is a partition of, or inherits from. It takes no lock. */
export const ANCESTORS = (id: string): string => `ARRAY(WITH RECURSIVE up (id) AS (
    SELECT inhparent FROM pg_inherits WHERE inhrelid = ${id} UNION SELECT inhparent FROM pg_inherits JOIN up ON inhrelid = id)
  SELECT (SELECT s.nspname || '.' || a.relname FROM pg_class a JOIN pg_namespace s ON s.oid = a.relnamespace WHERE a.oid = id) FROM up)`

interface ColumnRow {
  readonly ancestors: readonly string[]
  readonly name: string
  readonly number: number
  /** Whether every Relation message that has a later column has this one too. */
  readonly isAlwaysLogged: boolean
  readonly type: number
  readonly required: boolean
  readonly generated: boolean
  readonly default: string | null
}

/**
 * Selects a table's columns. `pg_get_expr` gets 0 instead of the table's OID, which is not needed to format defaults.
 * With the OID, the function would wait for a migration's lock on the table, and that migration may itself be waiting
 * for the connector's snapshot. A dropped column is included while the slot `$2` may have changes that contain it.
 */
const COLUMNS = `
  SELECT attname AS name, atttypid AS type, attnotnull AS required, attgenerated <> '' AS generated,
    CASE attgenerated WHEN '' THEN pg_get_expr(adbin, 0) END AS default, attnum AS number,
    ${ANCESTORS('$1')} AS ancestors,
    NOT attisdropped AND attgenerated = '' AND NOT EXISTS
      (SELECT FROM pg_publication_rel r WHERE prrelid = $1 AND to_jsonb(r) ->> 'prattrs' IS NOT NULL) AS "isAlwaysLogged"
  FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
  WHERE attrelid = $1 AND attnum > 0 AND NOT (attisdropped AND EXISTS
    (SELECT FROM pg_replication_slots WHERE slot_name = $2 AND age(pg_attribute.xmin) > age(catalog_xmin)))
  ORDER BY attnum`

/**
 * Selects types, with the base type of each domain and the element type of each array. Types such as `int2vector` do
 * not count as arrays, because their text format differs.
 */
const TYPES = `
  WITH RECURSIVE needed AS (
    SELECT oid, typname, typdelim, typinput, typelem, typbasetype, typtypmod FROM pg_type WHERE oid = ANY ($1)
    UNION
    SELECT t.oid, t.typname, t.typdelim, t.typinput, t.typelem, t.typbasetype, t.typtypmod
    FROM pg_type t JOIN needed ON t.oid = needed.typbasetype OR t.oid = needed.typelem
  )
  SELECT oid AS id, typname AS name, typbasetype AS base, typtypmod AS modifier, typdelim AS delimiter,
    CASE WHEN typinput = 'array_in'::regproc THEN typelem ELSE 0::oid END AS element,
    (SELECT array_agg(enumlabel::text ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = needed.oid) AS labels
  FROM needed`

interface TypeRow {
  readonly id: number
  readonly name: string
  readonly base: number
  readonly modifier: number
  readonly element: number
  /** The delimiter between values of the type in an array. */
  readonly delimiter: string
  readonly labels: readonly string[] | null
}

/**
 * Completes a Relation message from the current catalog: nullability, defaults and the order of the key columns. A
 * column that has changed since the message is treated as nullable, without a default.
 */
export async function readableTable(
  sql: Client,
  { config, events }: { readonly config: PostgresConfig; readonly events: Pick<ChangeEvents, 'hasExactTypes'> },
  logged: LoggedTable,
  earlier?: EarlierKey,
): Promise<ReadableTable> {
  const intervals = config['interval.handling.mode'] ?? (events.hasExactTypes ? 'string' : 'numeric')
  const typed = { ...config, 'interval.handling.mode': intervals }
  const [columns, keys, types] = [
    await sql.query<ColumnRow>(COLUMNS, [logged.id, config['slot.name']]),
    await readKeys(sql, [logged.id]),
    await sql.query<TypeRow>(TYPES, [logged.columns.map(({ typeId }) => typeId)]),
  ]
  const typesById = new Map(types.rows.map((row) => [row.id, row]))
  const generated = columns.rows.filter((row) => row.generated).map(({ name }) => name)
  const now = { key: keys.get(logged.id), generated, isGone: columns.rows.length === 0 }
  const known = new Map(columns.rows.map((row) => [row.name, row]))
  const key = resolveKey(logged, now, earlier)
  const numbers = columnNumbers(logged, columns.rows)
  const made = logged.columns.map((column) => {
    const row = known.get(column.name)
    const same = row?.type === column.typeId ? row : undefined
    const { type, modifier } = resolveType(typesById, column)
    const own = columnType(typed, type, modifier)
    return { type: own, column: toColumn(column.name, type, own, { now: same, isKey: key.includes(column.name) }) }
  })
  const hasDeferrableKey = logged.identity === 'f' && now.key?.isDeferrable === true
  return {
    id: logged.id,
    path: logged.path,
    ancestors: columns.rows[0]?.ancestors ?? [],
    key,
    hasDeferrableKey,
    columns: made.map(({ column }, at) => ({ ...column, numbers: numbers(at) })),
    types: made.map(({ type }) => type),
  }
}

/**
 * Returns the range of the `attnum` of a logged column. A Relation message has no numbers, but lists its columns in
 * their order. If that leaves a choice, the column that has the name now is taken.
 */
function columnNumbers(
  { columns }: LoggedTable,
  rows: readonly ColumnRow[],
): (at: number) => NonNullable<Column['numbers']> {
  const alwaysLogged = rows.flatMap(({ isAlwaysLogged }, at) => (isAlwaysLogged ? at : []))
  return (at) => {
    const last = Math.min(alwaysLogged[at] ?? Infinity, rows.length - columns.length + at)
    const candidates = rows.slice(at, Math.max(0, last + 1))
    const named = candidates.find(({ name }) => name === columns[at]?.name)
    // A dropped table has left no rows in the catalog.
    return [(named ?? candidates[0])?.number ?? at + 1, (named ?? candidates.at(-1))?.number ?? Infinity]
  }
}

interface Known {
  readonly now: ColumnRow | undefined
  readonly isKey: boolean
}

function toColumn(name: string, type: PostgresType, own: ColumnType, { now, isKey }: Known): Column {
  const given = now?.default === undefined || now.default === null ? undefined : parseDefault(now.default, type, own)
  const isOptional = !isKey && now?.required !== true
  const schema = Object.freeze({
    ...own.schema,
    ...(isOptional && { optional: true }),
    ...(given !== undefined && { default: given }),
  })
  const { length, scale } = own
  return {
    name,
    schema,
    type: { name: type.name, ...(length !== undefined && { length }), ...(scale !== undefined && { scale }) },
  }
}

/**
 * Whether the Relation message identifies the key columns. With REPLICA IDENTITY FULL, the message flags every column,
 * so the key cannot be derived from it.
 */
export function marksKey({ identity, columns }: LoggedTable): boolean {
  return (identity === 'd' || identity === 'i') && columns.some(({ isIdentity }) => isIdentity)
}

interface Present {
  readonly key: CatalogKey | undefined
  /** The names of the generated columns. */
  readonly generated: readonly string[]
  /** The table was dropped. */
  readonly isGone: boolean
}

/** Determines a table's key columns. If the Relation message identifies them, the catalog supplies only their order. */
function resolveKey(table: LoggedTable, present: Present, earlier: EarlierKey | undefined): readonly string[] {
  const now = present.key?.columns ?? []
  const names = new Set(table.columns.map(({ name }) => name))
  if (marksKey(table)) {
    const marked = table.columns.filter(({ isIdentity }) => isIdentity).map(({ name }) => name)
    const published = now.filter((name) => names.has(name) || !present.generated.includes(name))
    const isSame = marked.length === published.length && marked.every((name) => published.includes(name))
    if (!isSame) return marked
    // If the key has generated columns that are not published, treat the table as keyless, because the remaining key
    // columns are not unique.
    return published.length === now.length ? now : []
  }
  // Pick a key whose columns all appear in the message, because a key column may have been renamed since.
  const keys = earlier === undefined ? [now] : isValid(earlier, present) ? [earlier.columns] : [now, earlier.columns]
  return keys.find((key) => key.every((name) => names.has(name))) ?? []
}

/**
 * Whether the key stored in the offset still applied when this transaction ran. If so, it takes precedence over the
 * current key in the catalog. Transaction IDs are compared with 32-bit wraparound.
 */
function isValid({ transaction, isFirst }: EarlierKey, { key, isGone }: Present): boolean {
  if (isGone || key === undefined) return isGone || isFirst
  // If this transaction changed the key, only its first Relation message can predate that change.
  if (key.since === transaction) return isFirst
  return key.since !== null && ((transaction - key.since) | 0) < 0
}

function resolveType(
  types: ReadonlyMap<number, TypeRow>,
  column: Pick<LoggedColumn, 'typeId' | 'modifier' | 'typeName'>,
): { readonly type: PostgresType; readonly modifier: number } {
  const row = types.get(column.typeId)
  // The type has been dropped since the change was logged.
  if (row === undefined) return { type: { name: column.typeName ?? 'text' }, modifier: -1 }
  if (row.base !== 0) return resolveType(types, { typeId: row.base, modifier: row.modifier })
  if (row.element === 0) {
    const type = { name: row.name, ...(row.labels !== null && { labels: row.labels }) }
    return { type, modifier: column.modifier }
  }
  const element = resolveType(types, { typeId: row.element, modifier: column.modifier })
  const delimiter = types.get(row.element)?.delimiter ?? ','
  return { type: { name: row.name, element: element.type, delimiter }, modifier: element.modifier }
}

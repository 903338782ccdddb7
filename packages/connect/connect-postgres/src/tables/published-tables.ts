import { type Client, DatabaseError, escapeIdentifier, escapeLiteral } from 'pg'
import type { LoggedTable } from './catalog.ts'
import { HAS_IDENTITY } from './replica-identity.ts'

/** A table in a publication. */
export interface PublishedTable {
  readonly id: number
  readonly path: readonly [string, string]
  readonly isPartitioned: boolean
  /** The attribute numbers of the published columns, which survive renames. Null if all columns are published. */
  readonly columns: readonly number[] | null
  /** The row filter: only rows for which it is true are published. */
  readonly condition: string | null
}

/** Returns the tables of the publications, sorted by name, or only the table with the given OID. */
export async function publishedTables(
  sql: Client,
  { names }: { readonly names: readonly string[] },
  id: number | null = null,
): Promise<readonly PublishedTable[]> {
  // Column lists and row filters exist since PostgreSQL 15.
  const { rows } = await sql.query<PublishedTable>(
    `SELECT DISTINCT ON (schemaname, tablename) c.oid AS id, ARRAY[schemaname, tablename]::text[] AS path,
       relkind = 'p' AS "isPartitioned",
       (SELECT array_agg(attnum) FROM pg_attribute WHERE attrelid = c.oid AND to_jsonb(t) -> 'attnames' ? attname) AS columns,
       to_jsonb(t) ->> 'rowfilter' AS condition
     FROM pg_publication_tables t JOIN pg_namespace ON nspname = schemaname
     JOIN pg_class c ON relnamespace = pg_namespace.oid AND relname = tablename
     WHERE pubname = ANY ($1) AND ($2::oid IS NULL OR c.oid = $2) ORDER BY schemaname, tablename`,
    [names, id],
  )
  return rows
}

interface ColumnRow {
  readonly name: string
  readonly number: number
  readonly type: number
  readonly modifier: number
  readonly identity: string
  readonly marked: boolean
  readonly generated: boolean
}

/**
 * Selects a table's columns. Since version 18, PostgreSQL can publish generated columns, and lists them among the
 * published ones.
 */
const COLUMNS = `
  SELECT attname AS name, attnum AS number, atttypid AS type, atttypmod AS modifier, relreplident AS identity, attgenerated <> '' AS generated,
    coalesce(attnum = ANY ((indkey::smallint[])[:indnkeyatts - 1]), false) AS marked
  FROM pg_attribute JOIN pg_class ON pg_class.oid = attrelid
  LEFT JOIN pg_index ON indrelid = attrelid AND CASE relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END
  WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped
    AND (attgenerated = '' OR current_setting('server_version_num')::integer >= 180000)
  ORDER BY attnum`

/**
 * Describes a table exactly as a Relation message would describe it now. This gives a row the same key in snapshots as
 * in the stream.
 */
export async function describeTable(sql: Client, { id, path, columns }: PublishedTable): Promise<LoggedTable> {
  const { rows } = await sql.query<ColumnRow>(COLUMNS, [id])
  return {
    id,
    path,
    identity: rows[0]?.identity ?? 'n',
    columns: rows
      .filter(({ number, generated }) => columns?.includes(number) ?? !generated)
      .map(({ name, type, modifier, marked }) => ({ name, typeId: type, modifier, isIdentity: marked })),
  }
}

/** The FROM clause that reads the published rows. */
export function fromClause(table: Pick<PublishedTable, 'path' | 'isPartitioned'>): string {
  return `${table.isPartitioned ? '' : 'ONLY '}${qualifiedName(table)}`
}

const OTHER_TABLE = 'another table has the name'

/**
 * Returns the WHERE clause that selects the published rows. The clause includes a guard that fails the query during
 * planning if the table's name now refers to another table. Locking the table cannot rule that out, because its schema
 * can still be renamed.
 */
export function whereClause(table: PublishedTable): string {
  const isSame = `${escapeLiteral(qualifiedName(table))}::regclass::oid = ${table.id}::oid`
  const guard = `(CASE WHEN ${isSame} THEN 'true' ELSE '${OTHER_TABLE}' END)::boolean`
  return table.condition === null ? guard : `${guard} AND (${table.condition})`
}

/** Whether a query with {@link whereClause} failed because the table's name now refers to another table. */
export function isOfOtherTable(error: unknown): boolean {
  return error instanceof DatabaseError && error.message.includes(OTHER_TABLE)
}

/** Whether the table still has this name in the current catalog, regardless of the connection's snapshot. */
export async function hasName(sql: Client, table: Pick<PublishedTable, 'id' | 'path'>): Promise<boolean> {
  const { rows } = await sql.query<{ id: number | null }>('SELECT to_regclass($1)::oid AS id', [qualifiedName(table)])
  return rows[0]?.id === table.id
}

/**
 * Selects the leaf partitions of a table. Unlike `pg_partition_tree`, it waits for no lock and respects the
 * transaction's snapshot.
 */
export function leafPartitionsSql(id: string): string {
  return `WITH RECURSIVE tree (id) AS (
      SELECT inhrelid FROM pg_inherits WHERE inhparent = ${id} UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id)
    SELECT id FROM tree JOIN pg_class leaf ON leaf.oid = id WHERE leaf.relispartition AND leaf.relkind = 'r' ORDER BY id`
}

export function qualifiedName({ path }: Pick<PublishedTable, 'path'>): string {
  return path.map((name) => escapeIdentifier(name)).join('.')
}

/**
 * Whether all changes of the table `c` can be published. A partitioned table also needs a primary key, which future
 * partitions will inherit.
 */
export const IS_WHOLE = `CASE relkind WHEN 'r' THEN ${HAS_IDENTITY('c')} ELSE
  EXISTS (SELECT 1 FROM pg_index WHERE indrelid = c.oid AND indisprimary AND indimmediate) AND NOT EXISTS
    (SELECT 1 FROM pg_class part WHERE part.oid IN (${leafPartitionsSql('c.oid')}) AND NOT ${HAS_IDENTITY('part')}) END`

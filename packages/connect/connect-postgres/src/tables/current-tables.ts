import type { Client } from 'pg'
import type { Horizon } from '../replication/position.ts'
import { queryWithTimeout } from '../server/connection.ts'
import { IS_USER_TABLE } from './catalog.ts'
import { HAS_IDENTITY } from './replica-identity.ts'

/** A table's current state in the catalog. */
export interface CurrentTable {
  readonly id: number
  readonly path: readonly [string, string]
  readonly isPartitioned: boolean
  /** Whether the table's changes are published under its own name. */
  readonly isPublished: boolean
  /** Whether the table has a replica identity, so that publishing it would not break updates and deletes. */
  readonly hasIdentity: boolean
  /**
   * Whether the table was recently renamed, moved or attached. If so, it may have rows that were not streamed under
   * this name.
   */
  readonly isMoved: boolean
  /** The partitions whose changes are published under this table's name. */
  readonly partitions: readonly Partition[]
}

/**
 * Identifies a partition by its OID and the transactions that attached it, such as `16390.812`. A reattached partition
 * counts as new, because it may have changed while detached.
 */
export type Partition = string

const PARTITIONS = (id: string): string => `WITH RECURSIVE tree (id, attached) AS (
    SELECT inhrelid, xmin::text FROM pg_inherits WHERE inhparent = ${id}
    UNION SELECT inhrelid, attached || '.' || pg_inherits.xmin::text FROM pg_inherits JOIN tree ON inhparent = id)
  SELECT id || '.' || attached AS partition FROM tree JOIN pg_class leaf ON leaf.oid = id
  WHERE leaf.relispartition AND leaf.relkind = 'r' ORDER BY id`

/** An SQL condition that is true if a catalog row was written since the horizon `$1`. */
const IS_RECENT = (row: string): string => `age(${row}.xmin) BETWEEN 0 AND age($1::text::xid)`

/**
 * Joins the `pg_attribute` row of one of the table's system columns. That row is never updated, so its `xmin` and
 * `cmin` identify the command that created the table.
 */
const CREATION = 'JOIN pg_attribute creation ON creation.attrelid = c.oid AND creation.attnum = -1'

/**
 * Whether a partition was attached rather than created with `PARTITION OF`. Only `ATTACH PARTITION` rewrites the
 * catalog rows of all columns, so this checks that no column still has its original row.
 */
const WAS_ATTACHED = `NOT EXISTS (SELECT 1 FROM pg_attribute a
  WHERE a.attrelid = c.oid AND a.attnum > 0 AND a.xmin = creation.xmin AND a.cmin = creation.cmin)`

/**
 * Whether a table was recently renamed, moved or attached. Renames and moves are detected through the table's row type,
 * which other DDL leaves alone. A schema rename is detected only if the schema has no grants, because GRANT changes the
 * same catalog row.
 */
const IS_MOVED = `coalesce(
  EXISTS (SELECT 1 FROM pg_type t WHERE t.oid = reltype AND NOT t.xmin = creation.xmin AND ${IS_RECENT('t')})
  OR (nspacl IS NULL AND age(n.xmin) < age(creation.xmin) AND ${IS_RECENT('n')})
  OR (relispartition AND EXISTS (SELECT 1 FROM pg_inherits i WHERE inhrelid = c.oid AND ${IS_RECENT('i')}) AND ${WAS_ATTACHED}), false)`

const FROM = `FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace ${CREATION}`

const TABLES = `
  SELECT c.oid AS id, ARRAY[nspname, relname]::text[] AS path, relkind = 'p' AS "isPartitioned",
    (nspname, relname) IN (SELECT schemaname, tablename FROM pg_publication_tables WHERE pubname = ANY ($2)) AS "isPublished",
    ${HAS_IDENTITY('c')} AS "hasIdentity", ${IS_MOVED} AS "isMoved",
    CASE relkind WHEN 'p' THEN ARRAY(${PARTITIONS('c.oid')}) ELSE '{}' END AS partitions
  ${FROM} WHERE relkind IN ('r', 'p') AND ${IS_USER_TABLE} ORDER BY nspname, relname`

/** The horizon at the slot's current position. */
export async function slotHorizon(sql: Client, slot: string): Promise<Horizon> {
  const text = 'SELECT catalog_xmin::text::float8 AS horizon FROM pg_replication_slots WHERE slot_name = $1'
  return (await sql.query<{ horizon: Horizon }>(queryWithTimeout(text, [slot]))).rows[0]?.horizon ?? null
}

/** All tables of the database. */
export async function currentTables(
  sql: Client,
  horizon: Horizon,
  publications: readonly string[],
): Promise<readonly CurrentTable[]> {
  return (await sql.query<CurrentTable>(queryWithTimeout(TABLES, [horizon, publications]))).rows
}

/**
 * The OIDs of the tables that were created before a transaction, or of all tables if it is null. The query waits for no
 * table lock.
 */
export async function tablesBefore(sql: Client, transaction: number | null): Promise<ReadonlySet<number>> {
  const text = `SELECT c.oid AS id ${FROM}
    WHERE relkind IN ('r', 'p') AND (age(creation.xmin) BETWEEN 0 AND age($1::text::xid)) IS NOT TRUE`
  const { rows } = await sql.query<{ id: number }>(queryWithTimeout(text, [transaction && transaction % 2 ** 32]))
  return new Set(rows.map(({ id }) => id))
}

/** Whether a table was recently renamed or moved to `path`. */
export async function wasMovedTo(
  sql: Client,
  horizon: Horizon,
  { id, path }: Pick<CurrentTable, 'id' | 'path'>,
): Promise<boolean> {
  const text = `SELECT 1 ${FROM} WHERE c.oid = $2 AND nspname = $3 AND relname = $4 AND ${IS_MOVED}`
  return (await sql.query(queryWithTimeout(text, [horizon, id, ...path]))).rowCount === 1
}

/** Returns the given partitions that were attached from standalone tables and are not empty. */
export async function nonEmptyPartitions(
  sql: Client,
  partitions: readonly Partition[],
): Promise<ReadonlySet<Partition>> {
  if (partitions.length === 0) return new Set()
  // Check the ancestors too, because attaching a partitioned table also brings the rows of its partitions.
  const text = `SELECT partition FROM unnest($1::text[]) AS partition, CAST(split_part(partition, '.', 1) AS oid) AS leaf
    WHERE pg_relation_size(leaf) > 0 AND EXISTS
    (SELECT 1 ${FROM} WHERE c.oid IN (SELECT relid FROM pg_partition_ancestors(leaf)) AND relispartition AND ${WAS_ATTACHED})`
  const { rows } = await sql.query<{ partition: Partition }>(queryWithTimeout(text, [partitions]))
  return new Set(rows.map(({ partition }) => partition))
}

/** The partitions of a table, as the connection sees them. */
export async function listPartitions(sql: Client, id: number): Promise<readonly Partition[]> {
  const { rows } = await sql.query<{ partition: Partition }>(queryWithTimeout(PARTITIONS('$1::oid'), [id]))
  return rows.map(({ partition }) => partition)
}

import type { Client } from 'pg'
import type { Publications } from '../publications/own-publications.ts'
import type { Horizon, Position } from '../replication/position.ts'
import { queryWithTimeout } from '../server/connection.ts'
import { IS_USER_TABLE } from './catalog.ts'
import { HAS_IDENTITY } from './replica-identity.ts'

/** What the catalog tells about the past of a table. */
export interface Origin {
  readonly id: number
  readonly path: readonly [string, string]
  /** Whether the table seems to have been renamed, moved or attached recently. A change of owner looks the same. */
  readonly isMoved: boolean
  /** Whether the publication is FOR ALL TABLES, so that the stream shows a table's changes under any name. */
  readonly isAlwaysPublished: boolean
  /** The IDs of the catalog rows through which the table is published, except those of its creation. */
  readonly entries: readonly number[]
}

/** A table's current state in the catalog. */
export interface CurrentTable extends Origin {
  readonly isPartitioned: boolean
  readonly isPartition: boolean
  /** False for a partition that is published under the name of an ancestor. */
  readonly hasTopic: boolean
  /** Whether the table's changes are published under its own name. */
  readonly isPublished: boolean
  /** Whether the table has a replica identity, so that publishing it would not break updates and deletes. */
  readonly hasIdentity: boolean
  /** The partitions whose changes are published under this table's name. */
  readonly partitions: readonly Partition[]
}

/**
 * Identifies a partition by its OID and the transactions that attached it, such as `16390.812`. A reattached partition
 * counts as new, because it may have changed while detached. One that only the stream has shown has just its OID.
 */
export type Partition = string

/** Queries stop seeing a partition as soon as DETACH CONCURRENTLY begins. The column exists since PostgreSQL 14. */
const IS_ATTACHED = `(to_jsonb(i) ->> 'inhdetachpending')::boolean IS NOT TRUE`

const PARTITIONS = (id: string): string => `WITH RECURSIVE tree (id, attached) AS (
    SELECT inhrelid, xmin::text FROM pg_inherits i WHERE inhparent = ${id} AND ${IS_ATTACHED}
    UNION SELECT inhrelid, attached || '.' || i.xmin::text FROM pg_inherits i JOIN tree ON inhparent = id
    WHERE ${IS_ATTACHED})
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

const PUBLICATIONS = 'ARRAY(SELECT oid FROM pg_publication WHERE pubname = ANY ($2))'
const FIRST_PUBLICATION = 'ARRAY(SELECT oid FROM pg_publication WHERE pubname = ($2::name[])[1])'
const LINEAGE =
  'CASE WHEN relispartition THEN ARRAY(SELECT relid::oid FROM pg_partition_ancestors(c.oid)) ELSE ARRAY[c.oid] END'

/**
 * Selects the entries for a table or its ancestors in the publications `$2`. PostgreSQL replaces an entry when the row
 * filter or column list changes.
 */
const TABLE_ENTRIES = (
  publications: string,
): string => `SELECT unnest(ARRAY(SELECT r.oid::bigint FROM pg_publication_rel r
    WHERE prrelid = up AND prpubid = ANY (${publications})
      AND NOT r.xmin = (SELECT xmin FROM pg_attribute WHERE attrelid = up AND attnum = -1)))
  FROM unnest(${LINEAGE}) up`

/**
 * Selects the entry for a table's schema, which exists since PostgreSQL 15. If a transaction has moved the table into
 * the schema, the number depends on that transaction too, and is negative to keep it apart from OIDs.
 */
const SCHEMA_ENTRIES = `SELECT (SELECT CASE WHEN d.xmin = creation.xmin THEN s.oid::bigint
      ELSE -s.oid::bigint - d.xmin::text::bigint END
    FROM pg_depend d WHERE classid = c.tableoid AND objid = c.oid AND refclassid = n.tableoid)
  FROM pg_publication_namespace s WHERE pnnspid = relnamespace AND pnpubid = ANY (${PUBLICATIONS})`

/** The columns of `Origin`. Of the connector's own publications, only the one that publishes deletes counts. */
async function originColumns(sql: Client, { own }: Publications): Promise<string> {
  const text = "SELECT FROM pg_class WHERE oid = to_regclass('pg_catalog.pg_publication_namespace')"
  const hasSchemas = own === null && (await sql.query(queryWithTimeout(text))).rowCount === 1
  const entries = `ARRAY(${TABLE_ENTRIES(own === null ? PUBLICATIONS : FIRST_PUBLICATION)}
    ${hasSchemas ? `UNION ALL ${SCHEMA_ENTRIES}` : ''})`
  return `c.oid AS id, ARRAY[nspname, relname]::text[] AS path, ${IS_MOVED} AS "isMoved", ${entries}::float8[] AS entries,
    EXISTS (SELECT FROM pg_publication WHERE pubname = ANY ($2) AND puballtables) AS "isAlwaysPublished"`
}

const TABLES = (origin: string): string => `
  WITH published AS (SELECT c.oid FROM pg_publication_tables JOIN pg_namespace n ON nspname = schemaname
    JOIN pg_class c ON relnamespace = n.oid AND relname = tablename WHERE pubname = ANY ($2))
  SELECT ${origin}, relkind = 'p' AS "isPartitioned", relispartition AS "isPartition",
    c.oid IN (TABLE published) AS "isPublished", ${HAS_IDENTITY('c')} AS "hasIdentity",
    NOT EXISTS (SELECT FROM unnest(${LINEAGE}) up WHERE up <> c.oid AND up IN (TABLE published)) AS "hasTopic",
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
  publications: Publications,
): Promise<readonly CurrentTable[]> {
  const text = TABLES(await originColumns(sql, publications))
  return (await sql.query<CurrentTable>(queryWithTimeout(text, [horizon, publications.names]))).rows
}

interface EstimateOptions {
  readonly publications: Publications
  readonly isPublisher: boolean
  /** The OIDs of the tables that the offset's topics follow. */
  readonly followed: readonly number[]
}

/**
 * Estimates the known tables for an offset that does not list them: all but those that were created since its
 * transaction, were never moved and have no topic. Entries that a user has added since count as unknown. No query waits
 * for a table lock.
 */
export async function tablesBefore(
  sql: Client,
  { horizon = null, transaction }: Position,
  { publications, isPublisher, followed }: EstimateOptions,
): Promise<readonly Origin[]> {
  const text = `SELECT ${await originColumns(sql, publications)} ${FROM} WHERE relkind IN ('r', 'p') AND ${IS_USER_TABLE}
    AND ((age(creation.xmin) BETWEEN 0 AND age($3::text::xid)) IS NOT TRUE OR c.oid = ANY ($4) OR ${IS_MOVED})`
  const since = transaction && transaction % 2 ** 32
  const { rows } = await sql.query<Origin>(queryWithTimeout(text, [horizon, publications.names, since, followed]))
  if (isPublisher) return rows
  const recent = `SELECT oid AS id FROM pg_publication_rel r WHERE ${IS_RECENT('r')}`
  const added = new Set((await sql.query<{ id: number }>(queryWithTimeout(recent, [since]))).rows.map(({ id }) => id))
  return rows.map((table) => ({ ...table, entries: table.entries.filter((entry) => !added.has(entry)) }))
}

/** Returns the origin of a table, or null if it was dropped. */
export async function originOf(
  sql: Client,
  id: number,
  { horizon, publications }: { readonly horizon: Horizon; readonly publications: Publications },
): Promise<Origin | null> {
  const text = `SELECT ${await originColumns(sql, publications)} ${FROM} WHERE c.oid = $3`
  return (await sql.query<Origin>(queryWithTimeout(text, [horizon, publications.names, id]))).rows[0] ?? null
}

/** Whether all entries of a table are newer than a streamed transaction, which an earlier entry must have published. */
export async function isRepublished(
  sql: Client,
  id: number,
  { transaction, publications }: { readonly transaction: number; readonly publications: Publications },
): Promise<boolean> {
  const text = `SELECT FROM pg_class c, unnest(${LINEAGE}) up, pg_publication_rel r
    WHERE c.oid = $3 AND prrelid = up AND prpubid = ANY (${PUBLICATIONS})
    HAVING bool_and(${IS_RECENT('r')} AND NOT r.xmin = $1::text::xid)`
  return (await sql.query(queryWithTimeout(text, [transaction, publications.names, id]))).rowCount === 1
}

/** Returns the OIDs of the given tables that may have rows. */
export async function withRows(sql: Client, ids: readonly number[]): Promise<ReadonlySet<number>> {
  const text = `SELECT oid AS id FROM pg_class WHERE oid = ANY ($1) AND (relkind = 'p' OR pg_relation_size(oid) > 0)`
  const rows = ids.length === 0 ? [] : (await sql.query<{ id: number }>(queryWithTimeout(text, [ids]))).rows
  return new Set(rows.map(({ id }) => id))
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

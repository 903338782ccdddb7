import type { Client } from 'pg'
import { queryWithTimeout } from '../server/connection.ts'
import { type NamedTable, packJson, unpackJson } from './topic-tables.ts'

/** A table's data file, its tablespace, and the number of the last column that was added with a constant default. */
type FileState = readonly [file: number, tablespace: number, filledColumn: number]

/** The states by OID. Tables and partitions that are as they were created are left out, to keep offsets small. */
type FileStates = Readonly<Record<number, FileState>>

interface Stored {
  readonly files: FileStates
  /** The tables that the stream has truncated since `files` was read. That explains their new files. */
  readonly truncated: readonly number[]
}

export interface FileFindings {
  readonly files: FileStates
  /** The tables whose rows were replaced or changed by DDL. */
  readonly changed: readonly NamedTable[]
}

const FILES = `
  SELECT oid AS id, ARRAY[relfilenode, reltablespace, coalesce(filled, 0)::oid] AS state FROM pg_class
  LEFT JOIN (SELECT attrelid, max(attnum) AS filled FROM pg_attribute WHERE atthasmissing GROUP BY 1) a
    ON attrelid = oid
  WHERE relkind = 'r' AND (relfilenode <> oid OR reltablespace <> 0 OR filled IS NOT NULL)`

/**
 * Describes the transaction that gave a table its file. Later DDL often updates the table's catalog row, but rarely
 * those of all its indexes. The columns up to `$2` prove nothing: VACUUM FULL updates those added with a default.
 */
const REWRITE = `
  SELECT c.oid::regclass::text AS name, rewrite.id::text AS transaction, reltuples AS "rowEstimate",
    pg_relation_size(c.oid) > 0 AS "hasPages",
    EXISTS (SELECT FROM pg_attribute a WHERE attrelid = c.oid AND attnum > $2 AND a.xmin = rewrite.id)
      AS "hasAlteredColumn",
    has_table_privilege(c.oid, 'SELECT') AND has_schema_privilege(relnamespace, 'USAGE')
      AND NOT row_security_active(c.oid) AS "isReadable"
  FROM pg_class c, (SELECT xmin AS id FROM pg_class
    WHERE oid = ANY (ARRAY(SELECT indexrelid FROM pg_index WHERE indrelid = $1::oid) || $1::oid)
    ORDER BY age(xmin) DESC LIMIT 1) rewrite
  WHERE c.oid = $1::oid`

interface Rewrite {
  readonly name: string
  readonly transaction: string
  /** Until the next ANALYZE, this is -1 after TRUNCATE, and 0 after VACUUM FULL of an empty table. */
  readonly rowEstimate: number
  readonly hasPages: boolean
  readonly hasAlteredColumn: boolean
  readonly isReadable: boolean
}

const SAMPLE = (table: string): string => `
  SELECT bool_or(id = $1::text::xid) AS "hasRewritten",
    bool_or(age(id) NOT BETWEEN 0 AND age($1::text::xid)) AS "hasOlder"
  FROM (SELECT xmin AS id FROM ONLY ${table} LIMIT 1000) sample`

/**
 * Notices DDL that changes rows without a trace in the stream: a column with a default, a conversion of values,
 * SET UNLOGGED, or the truncation of one partition. All but a constant default give the table a new file. So do
 * VACUUM FULL and CLUSTER, but their rows keep the IDs of the transactions that wrote them.
 */
export class TableFiles {
  /** The serialized state. It is null until the first search after an offset of Debezium or an earlier release. */
  text: string | null
  private stored: Stored | null
  /** The tables that were truncated after the last search began, so that it may have seen their former files. */
  private readonly justTruncated = new Set<number>()

  constructor(text: string | null) {
    this.text = text
    this.stored = text === null ? null : (unpackJson(text) as Stored)
  }

  /** Returns the serialized state of tables as the connection sees them. */
  static async textOf(sql: Client, tables: readonly NamedTable[]): Promise<string> {
    return packJson({ files: await readStates(sql, tables), truncated: [] } satisfies Stored)
  }

  onTruncate(id: number): void {
    const { stored } = this
    this.justTruncated.add(id)
    if (stored?.truncated.includes(id) === false) this.store({ ...stored, truncated: [...stored.truncated, id] })
  }

  /** Compares the catalog with the stored state. Returns null if they agree. */
  async find(sql: Client, tables: readonly NamedTable[]): Promise<FileFindings | null> {
    const { stored } = this
    this.justTruncated.clear()
    const files = await readStates(sql, tables)
    if (stored === null) return { files, changed: [] }
    if (JSON.stringify({ files, truncated: [] }) === JSON.stringify(stored)) return null
    const changed = new Set<NamedTable>()
    for (const table of tables)
      for (const id of storageIds(table)) {
        const [before = [id, 0, 0] as const, now] = [stored.files[id], files[id]]
        if (now === undefined || changed.has(table)) continue
        if (await hasChangedRows(sql, id, { before, now, isPartition: id !== table.id })) changed.add(table)
      }
    return { files, changed: [...changed] }
  }

  /** Stores findings once streaming has passed them. Returns the tables whose changes the stream did not explain. */
  apply({ files, changed }: FileFindings): readonly NamedTable[] {
    const truncated = new Set(this.stored?.truncated)
    this.store({ files, truncated: [...this.justTruncated] })
    return changed.filter(({ id }) => !truncated.has(id))
  }

  private store(stored: Stored): void {
    this.stored = stored
    this.text = packJson(stored)
  }
}

function storageIds({ id, partitions }: NamedTable): readonly number[] {
  return [id, ...partitions.map((partition) => Number.parseInt(partition, 10))]
}

async function readStates(sql: Client, tables: readonly NamedTable[]): Promise<FileStates> {
  const ids = new Set(tables.flatMap(storageIds))
  const { rows } = await sql.query<{ id: number; state: FileState }>(queryWithTimeout(FILES))
  return Object.fromEntries(rows.filter(({ id }) => ids.has(id)).map(({ id, state }) => [id, state]))
}

async function hasChangedRows(
  sql: Client,
  id: number,
  { before, now, isPartition }: { readonly before: FileState; readonly now: FileState; readonly isPartition: boolean },
): Promise<boolean> {
  const [[oldFile, oldTablespace, oldColumn], [file, tablespace, column]] = [before, now]
  const isFilled = column > oldColumn
  if (!isFilled && (file === oldFile || file === id || tablespace !== oldTablespace)) return false
  const [rewrite] = (await sql.query<Rewrite>(queryWithTimeout(REWRITE, [id, oldColumn]))).rows
  if (rewrite === undefined) return false
  const { name, transaction, rowEstimate, hasPages, hasAlteredColumn, isReadable } = rewrite
  if (isFilled || (hasAlteredColumn && !(isReadable && hasPages))) return hasPages
  if (!isReadable) return isPartition && rowEstimate < 0
  const { rows } = await sql.query<{ hasRewritten: boolean | null; hasOlder: boolean | null }>(
    queryWithTimeout(SAMPLE(name), [transaction]),
  )
  return rows[0]?.hasRewritten === true || (isPartition && rows[0]?.hasOlder !== true && rowEstimate !== 0)
}

import type { Client } from 'pg'
import type { Horizon } from '../replication/position.ts'
import { queryWithTimeout } from '../server/connection.ts'
import { type NamedTable, packJson, partitionId, unpackJson } from './topic-tables.ts'

/** A table's data file, its tablespace, and the number of the last column that was added with a constant default. */
type FileState = readonly [file: number, tablespace: number, filledColumn: number]

interface Catalog {
  /** The states by OID. Tables and partitions that are as they were created are left out, to keep offsets small. */
  readonly files: Readonly<Record<number, FileState>>
  /** The hashes of each table's column names, in order. Dropped columns keep theirs. Earlier releases have none. */
  readonly columns?: Readonly<Record<number, string>>
}

/** A moment at which a table was empty: its number of columns then, and the transaction if it was a truncation. */
type Emptied = readonly [columns: number, truncation: number | null]

interface Stored extends Catalog {
  /** The tables that the stream has truncated since `files` was read, in the offsets of earlier releases. */
  readonly truncated: readonly number[]
  /** The tables that the stream has shown empty since `files` was read. Earlier DDL has changed none of their rows. */
  readonly emptied?: Readonly<Record<number, Emptied>>
}

/** What DDL has done to the rows in one file of a table. */
interface FileChange {
  readonly table: NamedTable
  /** The number of a new column that has a constant default or the name of a dropped column, or 0. */
  readonly filledColumn: number
  /** The transaction that has written the rows to a new file, or null. */
  readonly rewrite: number | null
  /** Whether a new file may have other rows than the former one. */
  readonly isReplaced: boolean
}

export interface FileFindings extends Catalog {
  readonly changes: readonly FileChange[]
}

const FILES = `
  SELECT oid AS id, ARRAY[relfilenode, reltablespace, coalesce(filled, 0)::oid] AS state FROM pg_class
  LEFT JOIN (SELECT attrelid, max(attnum) AS filled FROM pg_attribute WHERE atthasmissing GROUP BY 1) a
    ON attrelid = oid
  WHERE relkind = 'r' AND (relfilenode <> oid OR reltablespace <> 0 OR filled IS NOT NULL)`

const HASH = /.{3}/g
const DROPPED = '---'
const COLUMNS = `
  SELECT attrelid AS id, string_agg(CASE WHEN attisdropped THEN '${DROPPED}'
    ELSE lpad(to_hex(hashtext(attname::text) & 4095), 3, '0') END, '' ORDER BY attnum) AS hashes
  FROM pg_attribute WHERE attrelid = ANY ($1) AND attnum > 0 GROUP BY 1 ORDER BY 1`

/**
 * Describes the transaction that gave a table its file. Later DDL often updates the table's catalog row, but rarely
 * those of all its indexes. The columns up to `$2` prove nothing: VACUUM FULL updates those added with a default.
 */
const REWRITE = `
  SELECT c.oid::regclass::text AS name, rewrite.id::text AS transaction, reltuples AS "rowEstimate",
    pg_relation_size(c.oid) > 0 AS "hasPages",
    (SELECT coalesce(max(attnum), 0) FROM pg_attribute a WHERE attrelid = c.oid AND attnum > $2 AND a.xmin = rewrite.id)
      AS "alteredColumn",
    ARRAY(SELECT a.xmin::text FROM pg_attribute a JOIN pg_attribute creation USING (attrelid)
      WHERE attrelid = c.oid AND creation.attnum = -1 AND a.attnum BETWEEN 1 AND $3 AND NOT a.attisdropped
        AND NOT a.xmin = creation.xmin AND age(a.xmin) BETWEEN 0 AND age($4::text::xid)) AS alterations,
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
  /** The last column that the transaction has changed, or 0. */
  readonly alteredColumn: number
  /** The recent transactions that have altered one of the first `$3` columns. A later VACUUM FULL leaves this trace. */
  readonly alterations: readonly string[]
  readonly isReadable: boolean
}

const SAMPLE = (table: string): string => `
  SELECT max(id::text) FILTER (WHERE id = $1::text::xid OR id::text = ANY ($2)) AS writer,
    bool_or(age(id) NOT BETWEEN 0 AND age($1::text::xid)) AS "hasOlder"
  FROM (SELECT xmin AS id FROM ONLY ${table} LIMIT 1000) sample`

/**
 * Notices DDL that changes rows without a trace in the stream: a column with a default or the name of a dropped one, a
 * conversion of values, SET UNLOGGED, or the truncation of one partition. All but the new columns give the table a new
 * file. So do VACUUM FULL and CLUSTER, but their rows keep the IDs of the transactions that wrote them.
 */
export class TableFiles {
  /** The serialized state. It is null until the first search after an offset of Debezium or an earlier release. */
  text: string | null
  private stored: Stored | null
  /** The tables that were empty after the last search began, so that it may have seen their former files. */
  private justEmptied: Record<number, Emptied> = {}

  constructor(text: string | null) {
    this.text = text
    this.stored = text === null ? null : (unpackJson(text) as Stored)
  }

  /**
   * Returns the serialized state after a snapshot, as its connection sees the tables. A table whose topic is not
   * truncated keeps its former files, so that the next search still notices rows that DDL has removed.
   */
  async afterSnapshot(sql: Client, tables: readonly NamedTable[], truncated: readonly NamedTable[]): Promise<string> {
    const { files: former = {}, columns: seen = {}, emptied } = this.stored ?? {}
    const { files: current, columns } = await readCatalog(sql, tables)
    const files = { ...current }
    for (const table of tables.filter((one) => one.id in seen && !truncated.includes(one)))
      for (const id of storageIds(table).filter((one) => one in current)) {
        const [file, tablespace] = former[id] ?? [id, 0]
        files[id] = [file, tablespace, current[id]?.[2] ?? 0]
      }
    return packJson({ files, columns, truncated: [], ...(emptied && { emptied }) } satisfies Stored)
  }

  onEmpty(id: number, emptied: Emptied): void {
    const { stored } = this
    this.justEmptied[id] = emptied
    if (stored !== null) this.store({ ...stored, emptied: { ...stored.emptied, [id]: emptied } })
  }

  /** Compares the catalog with the stored state. Returns null if they agree. */
  async find(sql: Client, tables: readonly NamedTable[], horizon: Horizon): Promise<FileFindings | null> {
    const { stored } = this
    this.justEmptied = {}
    const { files, columns: current } = await readCatalog(sql, tables)
    const columns = { ...current }
    const changes: FileChange[] = []
    for (const table of stored === null ? [] : tables) {
      const [seen = '', now = ''] = [stored?.columns?.[table.id], current[table.id]]
      const { hashes, reusedColumn } = compareColumns(seen, now)
      columns[table.id] = hashes
      const knownColumns = seen.match(HASH)?.length ?? null
      for (const id of storageIds(table)) {
        const [before = [id, 0, 0] as const, after = [id, 0, 0] as const] = [stored?.files[id], files[id]]
        const change = await findChange(sql, id, { table, before, after, reusedColumn, knownColumns, horizon })
        if (change !== null) changes.push(change)
      }
    }
    const isSame = JSON.stringify({ files, columns, truncated: [] }) === JSON.stringify(stored)
    return isSame ? null : { files, columns, changes }
  }

  /**
   * Stores findings once streaming has passed them. Returns the tables whose changes the stream did not explain, each
   * with the reason why its topic is not whole.
   */
  apply({ changes, ...catalog }: FileFindings): ReadonlyMap<NamedTable, 'altered' | 'missed'> {
    const { truncated = [], emptied = {} } = this.stored ?? {}
    const reasons = new Map<NamedTable, 'altered' | 'missed'>()
    for (const { table, filledColumn, rewrite, isReplaced } of changes) {
      const [columns = 0, truncation = null] = emptied[table.id] ?? []
      if (truncated.includes(table.id)) continue
      if (truncation === null ? isReplaced : (rewrite ?? truncation) !== truncation) reasons.set(table, 'missed')
      else if (filledColumn > columns && !reasons.has(table)) reasons.set(table, 'altered')
    }
    const hasEmptied = Object.keys(this.justEmptied).length > 0
    this.store({ ...catalog, truncated: [], ...(hasEmptied && { emptied: { ...this.justEmptied } }) })
    return reasons
  }

  private store(stored: Stored): void {
    this.stored = stored
    this.text = packJson(stored)
  }
}

function storageIds({ id, partitions }: NamedTable): readonly number[] {
  return [id, ...partitions.map(partitionId)]
}

async function readCatalog(sql: Client, tables: readonly NamedTable[]): Promise<Required<Catalog>> {
  const ids = new Set(tables.flatMap(storageIds))
  const files = await sql.query<{ id: number; state: FileState }>(queryWithTimeout(FILES))
  const columns = await sql.query<{ id: number; hashes: string }>(
    queryWithTimeout(COLUMNS, [tables.map(({ id }) => id)]),
  )
  return {
    files: Object.fromEntries(files.rows.filter(({ id }) => ids.has(id)).map(({ id, state }) => [id, state])),
    columns: Object.fromEntries(columns.rows.map(({ id, hashes }) => [id, hashes])),
  }
}

/** Gives dropped columns their former hashes, and finds the last new column that has the name of one of them. */
function compareColumns(seen: string, now: string): { readonly hashes: string; readonly reusedColumn: number } {
  if (seen === now) return { hashes: now, reusedColumn: 0 }
  const before: readonly string[] = seen.match(HASH) ?? []
  const after: readonly string[] = now.match(HASH) ?? []
  const dropped = before.filter((hash, at) => hash !== DROPPED && after[at] === DROPPED)
  return {
    hashes: after.map((hash, at) => (hash === DROPPED ? (before[at] ?? hash) : hash)).join(''),
    reusedColumn: after.findLastIndex((hash, at) => hash !== before[at] && dropped.includes(hash)) + 1,
  }
}

interface Comparison {
  readonly table: NamedTable
  readonly before: FileState
  readonly after: FileState
  readonly reusedColumn: number
  /** How many columns the table had at the last search, or null if that is not recorded. */
  readonly knownColumns: number | null
  readonly horizon: Horizon
}

async function findChange(sql: Client, id: number, comparison: Comparison): Promise<FileChange | null> {
  const { table, before, after, reusedColumn, knownColumns, horizon } = comparison
  const [[oldFile, oldTablespace, oldColumn], [file, tablespace, column]] = [before, after]
  const hasNewFile = file !== oldFile && file !== id && tablespace === oldTablespace
  const newColumn = Math.max(column > oldColumn ? column : 0, reusedColumn)
  if (newColumn === 0 && !hasNewFile) return null
  const values = [id, oldColumn, knownColumns ?? 0, horizon]
  const [found] = (await sql.query<Rewrite>(queryWithTimeout(REWRITE, values))).rows
  if (found === undefined) return null
  const { name, transaction, rowEstimate, hasPages, alteredColumn, alterations, isReadable } = found
  // A rewrite copies the default of a new column into the rows, and updates that column's catalog row.
  const copiedColumn = hasNewFile && alteredColumn > (knownColumns ?? Infinity) ? alteredColumn : 0
  const filledColumn = hasPages ? Math.max(newColumn, copiedColumn) : 0
  const filled = { table, filledColumn, rewrite: null, isReplaced: false }
  const isPartition = id !== table.id
  if (!hasNewFile) return filled
  if (alteredColumn > 0 && !(isReadable && hasPages))
    return { ...filled, rewrite: Number(transaction), isReplaced: hasPages }
  if (!isReadable) return { ...filled, isReplaced: isPartition && rowEstimate < 0 }
  const { rows } = await sql.query<{ writer: string | null; hasOlder: boolean | null }>(
    queryWithTimeout(SAMPLE(name), [transaction, alterations]),
  )
  const { writer = null, hasOlder = null } = rows[0] ?? {}
  if (writer !== null) return { ...filled, rewrite: Number(writer), isReplaced: true }
  return { ...filled, isReplaced: isPartition && hasOlder !== true && rowEstimate !== 0 }
}

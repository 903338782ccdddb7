import type { Client } from 'pg'
import type { Horizon } from '../replication/position.ts'
import { queryWithTimeout } from '../server/connection.ts'
import { isMissing } from '../server/errors.ts'
import { unlessLocked } from '../server/locks.ts'
import { type ColumnNames, countColumns, currentNames, findReused, renameEffect, withNames } from './column-names.ts'
import { keyNumbers } from './table-keys.ts'
import { type NamedTable, packJson, partitionId, unpackJson } from './topic-tables.ts'

/** A table's data file, its tablespace, and the number of the last column that was added with a constant default. */
type FileState = readonly [file: number, tablespace: number, filledColumn: number]

interface Catalog {
  /** The states by OID. Tables and partitions that are as they were created are left out, to keep offsets small. */
  readonly files: Readonly<Record<number, FileState>>
  /** Absent in the offsets of earlier releases. */
  readonly columns?: ColumnNames
  /** The column numbers of each table's record key, unless it is the first column. Absent before version 0.5. */
  readonly keys?: Readonly<Record<number, string>>
}

/** A moment at which a table was empty or read: its number of columns then, and the transaction of a truncation. */
type Emptied = readonly [columns: number, truncation: number | null]

interface Stored extends Catalog {
  /** The tables that the stream has truncated since `files` was read, in the offsets of earlier releases. */
  readonly truncated: readonly number[]
  /** The tables that the stream has shown empty since `files` was read. Earlier DDL has changed none of their rows. */
  readonly emptied?: Readonly<Record<number, Emptied>>
  /** The new tables that have had no rows so far. */
  readonly unused?: readonly number[]
  /** The column names that the stream has shown since `columns` was read, if they differ. */
  readonly logged?: ColumnNames
}

/** What DDL has done to the rows in one file of a table. */
interface FileChange {
  /** The number of a new column that has a constant default, or 0. */
  readonly filledColumn: number
  /** The transaction that has written the rows to a new file, or null. */
  readonly rewrite: number | null
  /** Whether a new file may have other rows than the former one. */
  readonly isReplaced: boolean
}

type FileReason = 'altered' | 'missed' | 'rekeyed'

export interface FileFindings extends Required<Catalog> {
  readonly tables: readonly NamedTable[]
  readonly changes: readonly (FileChange & { readonly table: NamedTable })[]
}

const FILES = `
  SELECT oid AS id, ARRAY[relfilenode, reltablespace, coalesce(filled, 0)::oid] AS state FROM pg_class
  LEFT JOIN (SELECT attrelid, max(attnum) AS filled FROM pg_attribute WHERE atthasmissing GROUP BY 1) a
    ON attrelid = oid
  WHERE relkind = 'r' AND (relfilenode <> oid OR reltablespace <> 0 OR filled IS NOT NULL)`

const IS_TRUNCATED = `EXISTS (SELECT FROM pg_class next WHERE next.relfilenode::bigint = c.relfilenode::bigint + 1
  AND next.oid = ANY (ARRAY(SELECT indexrelid FROM pg_index WHERE indrelid = c.oid) || c.reltoastrelid))`

/** Selects the oldest transaction that has written the catalog row of the table `c` or of one of its indexes. */
const FILE_WRITER = `SELECT xmin AS id FROM pg_class
  WHERE oid = ANY (ARRAY(SELECT indexrelid FROM pg_index WHERE indrelid = c.oid) || c.oid)
  ORDER BY age(xmin) DESC LIMIT 1`

/**
 * Describes the transaction that gave a table its file. Later DDL often updates the table's catalog row, but rarely
 * those of all its indexes. The columns up to `$2` prove nothing: VACUUM FULL updates those added with a default.
 */
const REWRITE = `
  SELECT c.oid::regclass::text AS name, rewrite.id::text AS transaction, reltuples AS "rowEstimate",
    pg_relation_size(c.oid) > 0 AS "hasPages", pg_stat_get_tuples_inserted(c.oid) > 0 AS "hasInserts",
    (SELECT coalesce(max(attnum), 0) FROM pg_attribute a WHERE attrelid = c.oid AND attnum > $2 AND a.xmin = rewrite.id)
      AS "alteredColumn",
    ${IS_TRUNCATED} AS "isTruncated",
    has_table_privilege(c.oid, 'SELECT') AND has_schema_privilege(relnamespace, 'USAGE')
      AND NOT row_security_active(c.oid) AS "isReadable"
  FROM pg_class c, LATERAL (${FILE_WRITER}) rewrite
  WHERE c.oid = $1::oid`

interface Rewrite {
  readonly name: string
  readonly transaction: string
  /** Until the next ANALYZE, this is -1 after TRUNCATE, and 0 after VACUUM FULL of an empty table. */
  readonly rowEstimate: number
  readonly hasPages: boolean
  /** Whether the statistics have counted an insert. Neither TRUNCATE nor VACUUM FULL resets that count. */
  readonly hasInserts: boolean
  /** The last column that the transaction has changed, or 0. */
  readonly alteredColumn: number
  /**
   * Whether the next file number belongs to the table too. Only TRUNCATE does that: VACUUM FULL and CLUSTER spend the
   * next two numbers on the row types of their temporary table.
   */
  readonly isTruncated: boolean
  readonly isReadable: boolean
}

const SAMPLE = (table: string): string => `
  SELECT bool_or(id = $1::text::xid) AS "isRewritten",
    bool_or(age(id) NOT BETWEEN 0 AND greatest(age($1::text::xid), age($2::text::xid))) AS "hasOlder"
  FROM (SELECT xmin AS id FROM ONLY ${table} LIMIT 1000) sample`

/**
 * Notices DDL that changes rows without a trace in the stream: a column with a default or a new name, a conversion of
 * values, SET UNLOGGED, or the truncation of one partition. All but the changes of columns give the table a new file.
 * So do VACUUM FULL and CLUSTER, but their rows keep the IDs of the transactions that wrote them.
 */
export class TableFiles {
  /** The serialized state. It is null until the first search after an offset of Debezium or an earlier release. */
  text: string | null
  private stored: Stored | null
  private readonly unused: Set<number>
  /** The tables that were empty after the last search began, so that it may have seen their former files. */
  private justEmptied: Record<number, Emptied> = {}
  private justLogged: Record<number, string> = {}

  constructor(text: string | null) {
    this.text = text
    this.stored = text === null ? null : (unpackJson(text) as Stored)
    const { unused = [], ...rest } = this.stored ?? { files: {}, truncated: [] }
    this.unused = new Set(unused)
    this.stored &&= rest
  }

  /**
   * Returns the serialized state after a snapshot, as its connection sees the tables. A table whose topic is not
   * truncated keeps its former files, so that the next search still notices rows that DDL has removed.
   */
  async afterSnapshot(sql: Client, tables: readonly NamedTable[], truncated: readonly NamedTable[]): Promise<string> {
    const { files: former = {}, columns: seen = {}, emptied } = this.stored ?? {}
    const { files: current, columns, keys } = await readCatalog(sql, tables)
    const files = { ...current }
    for (const table of tables.filter((one) => one.id in seen && !truncated.includes(one)))
      for (const id of storageIds(table).filter((one) => one in current)) {
        const [file, tablespace] = former[id] ?? [id, 0]
        files[id] = [file, tablespace, current[id]?.[2] ?? 0]
      }
    const kept = tables.filter((one) => one.id in seen && !truncated.includes(one)).map(({ id }) => id)
    const formerKeys = this.stored?.keys ?? keys
    const merged = Object.fromEntries(tables.map(({ id }) => [id, (kept.includes(id) ? formerKeys : keys)[id]]))
    return packJson({
      files,
      columns,
      keys: merged as typeof keys,
      truncated: [],
      ...(emptied && { emptied }),
    } satisfies Stored)
  }

  /** Called before a table's rows are read. They have the defaults of its first `columns` columns. */
  onRead(id: number, columns: number): void {
    this.unused.delete(id)
    this.onEmpty(id, [columns, this.stored?.emptied?.[id]?.[1] ?? null])
  }

  /** Records that a table has had no rows so far. */
  setUnused(id: number): void {
    if (this.stored === null) return
    this.unused.add(id)
    this.store(this.stored)
  }

  /** Called for each streamed change, with the table's number of columns. */
  onChange(id: number, columns: number): void {
    if (this.unused.delete(id)) this.onEmpty(id, [columns, null])
  }

  onEmpty(id: number, emptied: Emptied): void {
    const { stored } = this
    this.justEmptied[id] = emptied
    if (stored !== null) this.store({ ...stored, emptied: { ...stored.emptied, [id]: emptied } })
  }

  /** Records the column names of a Relation message. Returns a reason if an earlier message had other names. */
  onDescribed(id: number, hashes: string): FileReason | null {
    const { stored } = this
    if (stored === null) return null
    const [seen, logged] = [stored.columns?.[id] ?? '', stored.logged?.[id] ?? '']
    if (withNames(hashes, seen) !== seen) {
      this.justLogged[id] = withNames(hashes, logged)
      this.store({ ...stored, logged: { ...stored.logged, ...this.justLogged } })
    }
    return renameEffect(hashes, logged, stored.keys?.[id])
  }

  /** Compares the catalog with the stored state. Returns null if they agree. */
  async find(sql: Client, tables: readonly NamedTable[], horizon: Horizon): Promise<FileFindings | null> {
    const { stored } = this
    this.justEmptied = {}
    this.justLogged = {}
    const { files, columns, keys } = await readCatalog(sql, tables)
    if (stored === null) return { tables, files, columns, keys, changes: [] }
    if (JSON.stringify({ files, columns: this.named(columns), keys, truncated: [] }) === JSON.stringify(stored))
      return null
    const changes: FileFindings['changes'][number][] = []
    for (const table of tables)
      for (const id of storageIds(table)) {
        const [before = [id, 0, 0] as const, after = [id, 0, 0] as const] = [stored.files[id], files[id]]
        const knownColumns = countColumns(stored.columns?.[table.id] ?? '') || null
        const change = await findChange(sql, id, { isPartition: id !== table.id, before, after, knownColumns, horizon })
        if (change !== null) changes.push({ ...change, table })
      }
    return { tables, files, columns, keys, changes }
  }

  /**
   * Stores findings once streaming has passed them. Returns the tables whose changes the stream did not explain, each
   * with the reason why its topic is not whole.
   */
  apply({ tables, files, columns, keys, changes }: FileFindings): ReadonlyMap<NamedTable, FileReason> {
    const { truncated = [], emptied = {}, columns: seen = {}, logged = {} } = this.stored ?? {}
    const reasons = new Map<NamedTable, FileReason>()
    const formerKeys = this.stored?.keys ?? keys
    for (const table of tables) {
      const { id } = table
      const [now, former] = [columns[id] ?? '', { seen: seen[id] ?? '', logged: logged[id] ?? '' }]
      const effects = Object.values(former).map((names) => renameEffect(now, names, keys[id]))
      if (id in seen && formerKeys[id] !== keys[id]) effects.push('rekeyed')
      const effect = this.unused.has(id) ? null : (effects.find((one) => one === 'rekeyed') ?? effects.find(Boolean))
      if (effect || findReused(now, former) > 0) reasons.set(table, effect ?? 'altered')
    }
    for (const { table, filledColumn, rewrite, isReplaced } of changes) {
      const [count = 0, truncation = null] = emptied[table.id] ?? []
      if (truncated.includes(table.id) || reasons.get(table) === 'rekeyed') continue
      if (truncation === null ? isReplaced : (rewrite ?? truncation) !== truncation) reasons.set(table, 'missed')
      else if (filledColumn > count && !reasons.has(table)) reasons.set(table, 'altered')
    }
    const intact = new Set(tables.filter((table) => !reasons.has(table)).map(({ id }) => id))
    for (const id of this.unused) if (!intact.has(id)) this.unused.delete(id)
    const newer = Object.entries({ emptied: { ...this.justEmptied }, logged: { ...this.justLogged } })
    const kept = Object.fromEntries(newer.filter(([, byTable]) => Object.keys(byTable).length > 0))
    this.store({ files, columns: this.named(columns), keys, truncated: [], ...kept })
    return reasons
  }

  /** Gives dropped columns the names that they had. */
  private named(columns: ColumnNames): ColumnNames {
    const { columns: seen = {}, logged = {} } = this.stored ?? {}
    const entries = Object.entries(columns).map(([key, now]) => {
      const id = Number(key)
      return [id, now === seen[id] ? now : withNames(withNames(now, logged[id] ?? ''), seen[id] ?? '')] as const
    })
    return Object.fromEntries(entries)
  }

  private store(stored: Stored): void {
    this.stored = stored
    this.text = packJson(this.unused.size === 0 ? stored : { ...stored, unused: [...this.unused] })
  }
}

/** Returns the OIDs of the partitions that may have been truncated since a horizon. */
export async function truncatedSince(sql: Client, horizon: Horizon): Promise<ReadonlySet<number>> {
  const text = `SELECT c.oid AS id, relfilenode AS file, relnatts AS columns FROM pg_class c, LATERAL (${FILE_WRITER}) rewrite
    WHERE relispartition AND relkind = 'r' AND relfilenode <> c.oid AND age(rewrite.id) BETWEEN 0 AND age($1::text::xid)`
  const { rows } = await sql.query<{ id: number; file: number; columns: number }>(queryWithTimeout(text, [horizon]))
  const truncated = new Set<number>()
  for (const { id, file, columns } of rows) {
    // All columns count as known, because only removed rows matter. A partition that cannot be examined is suspect.
    const [before, after] = [[id, 0, columns] as const, [file, 0, columns] as const]
    const comparison = { isPartition: true, before, after, knownColumns: null, horizon }
    const change = await unlessLocked(sql, () => findChange(sql, id, comparison)).catch((error: unknown) => {
      if (isMissing(error)) return null
      throw error
    })
    if (change?.isReplaced !== false) truncated.add(id)
  }
  return truncated
}

function storageIds({ id, partitions }: NamedTable): readonly number[] {
  return [id, ...partitions.map(partitionId)]
}

async function readCatalog(sql: Client, tables: readonly NamedTable[]): Promise<Required<Catalog>> {
  const ids = new Set(tables.flatMap(storageIds))
  const files = await sql.query<{ id: number; state: FileState }>(queryWithTimeout(FILES))
  return {
    files: Object.fromEntries(files.rows.filter(({ id }) => ids.has(id)).map(({ id, state }) => [id, state])),
    columns: await currentNames(
      sql,
      tables.map(({ id }) => id),
    ),
    keys: await keyNumbers(
      sql,
      tables.map(({ id }) => id),
    ),
  }
}

interface Comparison {
  readonly isPartition: boolean
  readonly before: FileState
  readonly after: FileState
  /** How many columns the table had at the last search, or null if that is not recorded. */
  readonly knownColumns: number | null
  readonly horizon: Horizon
}

async function findChange(sql: Client, id: number, comparison: Comparison): Promise<FileChange | null> {
  const { isPartition, before, after, knownColumns, horizon } = comparison
  const [[oldFile, oldTablespace, oldColumn], [file, tablespace, column]] = [before, after]
  const hasNewFile = file !== oldFile && file !== id && tablespace === oldTablespace
  const newColumn = column > oldColumn ? column : 0
  if (newColumn === 0 && !hasNewFile) return null
  const [found] = (await sql.query<Rewrite>(queryWithTimeout(REWRITE, [id, oldColumn]))).rows
  if (found === undefined) return null
  const { name, transaction, rowEstimate, hasPages, alteredColumn, isTruncated, isReadable } = found
  // A rewrite copies the default of a new column into the rows, and updates that column's catalog row.
  const copiedColumn = hasNewFile && alteredColumn > (knownColumns ?? Infinity) ? alteredColumn : 0
  const filledColumn = hasPages ? Math.max(newColumn, copiedColumn) : 0
  const filled = { filledColumn, rewrite: null, isReplaced: false }
  if (!hasNewFile) return filled
  // A file may be empty because of a truncation before the rewrite.
  if (alteredColumn > 0 && !(isReadable && hasPages))
    return { ...filled, rewrite: Number(transaction), isReplaced: hasPages || found.hasInserts }
  // A truncation of the whole table explains only the files that its own transaction has created.
  const emptied = { ...filled, rewrite: Number(transaction), isReplaced: true }
  if (!isReadable) return isPartition && (isTruncated || rowEstimate < 0) ? emptied : filled
  const { rows } = await sql.query<{ isRewritten: boolean | null; hasOlder: boolean | null }>(
    queryWithTimeout(SAMPLE(name), [transaction, horizon]),
  )
  if (rows[0]?.isRewritten === true) return emptied
  if (isTruncated) return isPartition ? emptied : filled
  // VACUUM FULL erases the traces of a truncation or rewrite, so only a row from before the last search rules them out.
  return rows[0]?.hasOlder !== true && (hasPages || found.hasInserts || rowEstimate !== 0) ? emptied : filled
}

import { isDeepStrictEqual } from 'node:util'
import {
  type Chunk,
  chunkColumns,
  type ChunkPage,
  type ChunkRequest,
  ChunkRows,
  type ChunkSource,
  type DescribedTable,
  type IncrementalSnapshot,
  type RowKey,
  selectOverride,
  type Signal,
  type TableEvents,
  TableLocked,
} from '@millrace/cdc'
import { type Client, DatabaseError, escapeIdentifier } from 'pg'
import { parseLsn } from '../replication/position.ts'
import { RowReader, textReader } from '../replication/rows.ts'
import { queryWithTimeout } from '../server/connection.ts'
import { batchBytes, CopyReader } from '../server/copy-reader.ts'
import { awaitResponse } from '../server/errors.ts'
import { isLocked } from '../server/locks.ts'
import { holdsLock, unseenTransactions } from '../server/visibility.ts'
import type { StartDeps } from '../start.ts'
import { type LoggedTable, type ReadableTable, readableTable } from '../tables/catalog.ts'
import {
  describeTable,
  hasName,
  isOfOtherTable,
  type PublishedTable,
  publishedTables,
  fromClause,
} from '../tables/published-tables.ts'
import { ChunkQuery } from './chunk-query.ts'
import { ALL_ROWS } from './snapshot.ts'

/** A table as it was when its last chunk was read. */
interface OpenTable {
  readonly published: PublishedTable
  readonly shape: Shape
  readonly table: ReadableTable
  readonly events: TableEvents
}

/** The catalog state that determines which columns and rows of a table are read. */
interface Shape {
  /** The table with all its columns, published or not. */
  readonly table: LoggedTable
  /** A token that changes whenever the publications or their entries for this table change, or it gets a column. */
  readonly publications: unknown
}

interface ChunkDeps extends Pick<StartDeps, 'context' | 'events' | 'publications' | 'sql'> {
  /**
   * The IDs of transactions that may have committed before the stream's start position, and so may never appear in the
   * stream.
   */
  readonly earlier?: readonly number[]
}

/**
 * Selects the versions (`xmin`) of the catalog rows for a table's publications. The result changes whenever those
 * publications change. This is much faster than querying `pg_publication_tables`, which first lists all tables. The
 * count of columns reveals one that was dropped and added again, which has another number.
 */
const PUBLICATION_VERSIONS = `
  SELECT xmin::text FROM pg_publication WHERE pubname = ANY ($1)
  UNION ALL SELECT relnatts::text FROM pg_class WHERE oid = $2
  UNION ALL SELECT xmin::text FROM pg_publication_rel WHERE prrelid = $2 ORDER BY 1`

const READ_ONLY = '25006'
const TAB = 0x09
const WAIT_MS = 1_000
const LOCK_MS = 200

/** The database access of incremental snapshots: writes to the signaling table, and reads chunks of rows. */
export class PostgresChunks implements ChunkSource {
  private readonly deps: ChunkDeps
  private readonly signals: string
  private open: OpenTable | null = null
  /** The ID of the most recently written watermarks, and an LSN after them. */
  private written: { readonly id: string; readonly lsn: number } | null = null

  constructor(deps: ChunkDeps) {
    this.deps = deps
    this.signals = (deps.events.signals.path ?? []).map((name) => escapeIdentifier(name)).join('.')
  }

  async insertSignal({ id, type, data }: Signal): Promise<void> {
    await this.write(`INSERT INTO ${this.signals} VALUES ($1, $2, $3)`, [id, type, data])
  }

  async deleteSignal(id: string): Promise<void> {
    await this.write(`DELETE FROM ${this.signals} WHERE id = $1`, [id])
  }

  private async write(statement: string, values: unknown[]): Promise<void> {
    await awaitResponse(this.deps.sql.query(statement, values)).catch((error: unknown) => {
      throw error instanceof DatabaseError && error.code === READ_ONLY ? new TableLocked(error.message) : error
    })
  }

  /**
   * Detects watermarks that will never arrive, because the signaling table was not published when they were written.
   * `committed` is the LSN that streaming has reached.
   */
  async checkWatermarks(snapshot: IncrementalSnapshot, committed: number): Promise<void> {
    const id = snapshot.pendingWindowId
    if (id === null) return
    if (this.written?.id !== id) {
      const text = 'SELECT pg_current_wal_insert_lsn()::text AS lsn'
      const { rows } = await this.deps.sql.query<{ lsn: string }>(queryWithTimeout(text))
      this.written = { id, lsn: parseLsn(rows[0]?.lsn ?? '') }
    }
    if (committed >= this.written.lsn) snapshot.missWatermarks()
  }

  describe(name: string): Promise<DescribedTable> {
    return awaitResponse(this.unlessLocked((sql) => this.openTable(sql, name)))
  }

  readChunk(request: ChunkRequest): Promise<Chunk | null> {
    return awaitResponse(this.unlessLocked((sql) => this.read(sql, request)))
  }

  private async unlessLocked<Result>(read: (sql: Client) => Promise<Result>): Promise<Result> {
    const { sql } = this.deps
    await sql.query(`BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = ${LOCK_MS}; ${ALL_ROWS}`)
    try {
      return await read(sql)
    } catch (error) {
      throw isLocked(error) || isOfOtherTable(error) ? new TableLocked() : error
    } finally {
      await sql.query('ROLLBACK')
    }
  }

  private async read(sql: Client, request: ChunkRequest): Promise<Chunk | null> {
    const open = await this.openTable(sql, request.table.name)
    const { table, events, published } = open
    const { order, identity } = chunkColumns(table, events, request.table)
    const override = request.withOverride === true ? selectOverride(this.deps.context.properties, published.path) : null
    const query = new ChunkQuery({ ...published, override }, order, request)
    const { earlier: transactions = [] } = this.deps
    if (await holdsLock(sql, { transactions, table: published.id, mode: 'RowExclusiveLock' })) throw new TableLocked()
    const mayLack = await unseenTransactions(sql)
    const until = request.until ?? (await highestKey(sql, query))
    if (until === null) return null
    const size = request.size ?? this.deps.context.config['incremental.snapshot.chunk.size']
    const names = table.columns.map(({ name }) => name)
    const page = await this.readRows(sql, query.rows(names, until, size), { open, keys: order.length, size })
    return page && { ...page, path: table.path, events, identity, until, mayMiss: mayLack }
  }

  /**
   * Locks the table that currently has this name. The previous result is reused until the table changes, so that the
   * records of all chunks share the same schema objects.
   */
  private async openTable(sql: Client, name: string): Promise<OpenTable> {
    const { context, events } = this.deps
    const known = this.open?.published.path.join('.') === name && (await this.isSame(sql, this.open)) ? this.open : null
    const { published, shape } = known ?? (await this.lockTable(sql, name))
    const table = await readableTable(sql, { config: context.config, events }, await describeTable(sql, published))
    if (known !== null && isDeepStrictEqual([table.key, table.columns], [known.table.key, known.table.columns]))
      return known
    this.open = { published, shape, table, events: events.table(table) }
    return this.open
  }

  private async isSame(sql: Client, { published, shape }: OpenTable): Promise<boolean> {
    return (await lock(sql, published)) && isDeepStrictEqual(await this.readShape(sql, published), shape)
  }

  private async readShape(sql: Client, table: PublishedTable): Promise<Shape> {
    const { rows } = await sql.query(PUBLICATION_VERSIONS, [this.deps.publications.names, table.id])
    return { table: await describeTable(sql, { ...table, columns: null }), publications: rows }
  }

  private async lockTable(sql: Client, name: string): Promise<Pick<OpenTable, 'published' | 'shape'>> {
    const { publications } = this.deps
    const found = (await publishedTables(sql, publications)).find(({ path }) => path.join('.') === name)
    if (found === undefined) throw new Error(`${name} is not in the publication ${publications.names.join(' or ')}`)
    // The table may have been altered or replaced before the lock was granted.
    if (!(await lock(sql, found))) throw new TableLocked()
    // The table lock does not stop the publications from changing. Read their version (in `shape`) before their
    // content, so that the next chunk detects a change between the two queries.
    const shape = await this.readShape(sql, found)
    const [published] = await publishedTables(sql, publications, found.id)
    if (published === undefined) throw new TableLocked()
    return { published, shape }
  }

  private async readRows(
    sql: Client,
    statement: string,
    { open, keys, size }: { readonly open: OpenTable; readonly keys: number; readonly size: number },
  ): Promise<ChunkPage | null> {
    const rows = new ChunkRows(this.deps.context.bufferBytes)
    const values = new RowReader(open.table, open.events, '')
    const keyReader = textReader(Array.from({ length: keys }, (_, at) => String(at)))
    const copy = new CopyReader(statement, batchBytes(this.deps.context))
    sql.query(copy)
    for (let chunks = await copy.next(WAIT_MS); chunks !== null; chunks = await copy.next(WAIT_MS))
      for (const { bytes, start, ends } of chunks) {
        let from = start
        for (const end of ends) {
          const key = Object.values(keyReader.readCopyLine(bytes, from, end)) as string[]
          const valuesAt = afterTabs(bytes, from, keys)
          rows.add(key, end - from, () => values.readCopyLine(bytes, valuesAt, end))
          from = end
        }
      }
    return rows.page(size)
  }
}

/** Locks a table against DDL until the transaction ends. Returns false if it was renamed or dropped. */
async function lock(sql: Client, table: PublishedTable): Promise<boolean> {
  if (!(await hasName(sql, table))) return false
  await sql.query(`LOCK TABLE ${fromClause(table)} IN ACCESS SHARE MODE`)
  return hasName(sql, table)
}

async function highestKey(sql: Client, query: ChunkQuery): Promise<RowKey | null> {
  const { rows } = await sql.query<string[]>({ text: query.maxKey(), rowMode: 'array' })
  return rows[0] ?? null
}

/** Returns the offset in a COPY line after skipping `count` tab-separated values. */
function afterTabs(bytes: Buffer, start: number, count: number): number {
  let at = start
  for (let left = count; left > 0; at++) if (bytes[at] === TAB) left--
  return at
}

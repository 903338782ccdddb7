import { isDeepStrictEqual } from 'node:util'
import {
  type ChangeEvents,
  type Chunk,
  chunkColumns,
  type ChunkRequest,
  ChunkRows,
  type ChunkSource,
  type DescribedTable,
  selectOverride,
  type RowKey,
  type Signal,
  TableLocked,
} from '@millrace/cdc'
import type { SourceContext } from '@millrace/connect'
import type { MySqlConfig } from '../config.ts'
import type { Cell, Database } from '../server/connection.ts'
import { errorCode } from '../server/errors.ts'
import { awaitEarlierCommits, beginReadCommitted } from '../server/visibility.ts'
import { type CapturedTable, capturedTable, toRow } from '../tables/captured-table.ts'
import { lockMetadata, describeOrder, quotedName, readTables } from '../tables/catalog.ts'
import { parsePath } from '../tables/schema-history.ts'
import { ChunkQuery } from './chunk-query.ts'

export interface ChunkDeps {
  readonly context: SourceContext<MySqlConfig>
  readonly events: ChangeEvents
  readonly database: Database
}

/** The lock timeout. It is short because streaming is blocked while a chunk waits for its table. */
const LOCK_SECONDS = 1
/**
 * The errors for conflicts with other sessions, after which the chunk is retried. Any other error makes the snapshot
 * skip the rest of the table.
 */
const RETRIABLE: ReadonlySet<string> = new Set(['ER_LOCK_WAIT_TIMEOUT', 'ER_LOCK_DEADLOCK', 'ER_TABLE_DEF_CHANGED'])

/** The errors of a server that is read-only, as a primary is during a switchover. */
const READ_ONLY: ReadonlySet<string> = new Set(['ER_OPTION_PREVENTS_STATEMENT', 'ER_READ_ONLY_MODE'])

/** The database access of incremental snapshots: writes to the signaling table, and reads chunks of rows. */
export class MySqlChunks<Deps extends ChunkDeps = ChunkDeps> implements ChunkSource {
  protected readonly deps: Deps
  private readonly signals: string
  /**
   * The table definition used for the last chunk. It is reused until the table changes, so that the records of all
   * chunks share the same schema objects.
   */
  private table: CapturedTable | null = null

  constructor(deps: Deps) {
    this.deps = deps
    this.signals = quotedName(deps.events.signals.path ?? [])
  }

  async insertSignal({ id, type, data }: Signal): Promise<void> {
    await this.write(`INSERT INTO ${this.signals} VALUES (?, ?, ?)`, [id, type, data])
    // Wait until earlier commits are visible, because a chunk must include all changes that precede its low watermark
    // in the binlog.
    await awaitEarlierCommits(this.deps.database, this.deps.context)
  }

  async deleteSignal(id: string): Promise<void> {
    await this.write(`DELETE FROM ${this.signals} WHERE id = ?`, [id])
  }

  private async write(statement: string, values: readonly (string | null)[]): Promise<void> {
    await this.deps.database.rows(statement, values).catch((error: unknown) => {
      const isTemporary = READ_ONLY.has(errorCode(error)) || RETRIABLE.has(errorCode(error))
      throw isTemporary ? new TableLocked((error as Error).message) : error
    })
  }

  async describe(name: string): Promise<DescribedTable> {
    const { path, shape, events, values } = await this.openTable(name)
    return { table: { path, columns: values.map(({ column }) => column), key: shape.key }, events }
  }

  /**
   * Reads a chunk under a lock, so that the table cannot be altered or swapped between reading its columns and its
   * rows.
   */
  async readChunk(request: ChunkRequest): Promise<Chunk | null> {
    const { database } = this.deps
    await database.run(`SET @millrace_wait = @@lock_wait_timeout, lock_wait_timeout = ${LOCK_SECONDS}`)
    await beginReadCommitted(database)
    try {
      await lockMetadata(database, parsePath(request.table.name))
      return await this.heldChunk(request)
    } catch (error) {
      throw RETRIABLE.has(errorCode(error)) ? new TableLocked((error as Error).message) : error
    } finally {
      await database.run('COMMIT')
      await database.run('SET lock_wait_timeout = @millrace_wait')
    }
  }

  private async heldChunk(request: ChunkRequest): Promise<Chunk | null> {
    const table = await this.openTable(request.table.name)
    const { path, shape, events, values } = table
    const described = { path, columns: values.map(({ column }) => column), key: shape.key }
    const { order, identity } = chunkColumns(described, events, request.table)
    const ordered = await describeOrder(this.deps.database, path, order)
    const rest = (request.order ?? ordered) === ordered ? request : { ...request, after: null, until: null }
    const from = request.withOverride === true ? selectOverride(this.deps.context.properties, path) : null
    const query = new ChunkQuery({ path, columns: shape.columns, from }, order, rest)
    const until = rest.until ?? (await this.highestKey(query))
    if (until === null) return null
    const size = request.size ?? this.deps.context.config['incremental.snapshot.chunk.size']
    const page = (await this.readRows(table, query.rows(until, size), order.length)).page(size)
    return page && { ...page, path, events, identity, until, order: ordered }
  }

  private async openTable(name: string): Promise<CapturedTable> {
    const [now] = await readTables(this.deps.database, parsePath(name))
    if (now === undefined) throw new Error(`the table ${name} does not exist`)
    const { table } = this
    const isSame =
      table !== null && isDeepStrictEqual(table.path, now.path) && isDeepStrictEqual(table.shape, now.shape)
    if (isSame) return table
    const { context, events } = this.deps
    this.table = capturedTable(now.path, now.shape, { config: context.config, events })
    return this.table
  }

  private async highestKey(query: ChunkQuery): Promise<RowKey | null> {
    let key: RowKey | null = null
    for await (const cells of this.deps.database.stream(query.maxKey())) key = toRowKey(cells)
    return key
  }

  private async readRows(table: CapturedTable, statement: string, keys: number): Promise<ChunkRows> {
    const rows = new ChunkRows(this.deps.context.bufferBytes)
    const parse = (cell: Cell, at: number): unknown => (cell === null ? null : table.values[at]?.parse(cell))
    for await (const cells of this.deps.database.stream(statement)) {
      const bytes = cells.reduce((sum, cell) => sum + (cell?.length ?? 0), 0)
      rows.add(toRowKey(cells.slice(0, keys)), bytes, () => toRow(table, cells.slice(keys).map(parse)))
    }
    return rows
  }
}

function toRowKey(cells: readonly Cell[]): RowKey {
  return cells.map((cell) => cell?.toString('utf8') ?? '')
}

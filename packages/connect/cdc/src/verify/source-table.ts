import { toChunks } from '@millrace/base'
import {
  type Data,
  type OpenSourceTable,
  pause,
  type SourceRecord,
  type SourceRow,
  type SourceTable,
} from '@millrace/connect'
import { type ChunkSource, type DescribedTable, TableLocked } from '../chunks.ts'
import type { Chunk, ChunkRequest } from '../incremental-snapshot.ts'
import { zeroValue } from '../rows.ts'
import type { TableEvents } from '../table-events.ts'
import type { Change, Row, Table } from '../types.ts'

/** The database-specific operations needed to verify topics against their source tables. */
export interface VerifiedDatabase {
  readonly chunks: ChunkSource
  readonly signal: AbortSignal
  /** The `source` field of records that have no log position. */
  source(path: Table['path']): Row
}

const FIRST_ROWS = 64
const MAX_ROWS = 2_048
/** The records of a small batch die in the young generation, where garbage collection is cheap. */
const BATCH_ROWS = 32
const LOCKED_MS = 1_000
const LOCKED_ATTEMPTS = 60
const NO_KEY = 'it has no primary key'
const NO_POSITION = { sourcePartition: {}, sourceOffset: {}, previousOffset: {} } as const

/** Creates a source table for verification. It uses the incremental snapshot mechanism to read rows. */
export function sourceTable(name: string, database: VerifiedDatabase): SourceTable {
  return { name, open: () => VerifiedTable.open(name, database) }
}

class VerifiedTable implements OpenSourceTable {
  private readonly name: string
  private readonly database: VerifiedDatabase
  private readonly table: Table
  private readonly events: TableEvents
  private readonly source: Row
  private row: Row

  private constructor(name: string, database: VerifiedDatabase, { table, events }: DescribedTable) {
    this.name = name
    this.database = database
    this.table = table
    this.events = events
    this.source = database.source(table.path)
    const neutral = table.columns.map((column) => [column.name, zeroValue(column.schema, column.type.scale)] as const)
    this.row = Object.fromEntries(neutral)
  }

  static async open(name: string, database: VerifiedDatabase): Promise<VerifiedTable> {
    const described = await whenUnlocked(database, (chunks) => chunks.describe(name))
    const table = new VerifiedTable(name, database, described)
    // Without a primary key, no sample row can be read. Open the table anyway, because its records may still have keys
    // and share a topic with another table that is being verified. Calling `rows` on it will throw.
    if (described.table.key.length === 0) return table
    const first = await table.chunk({ after: null, until: null, size: 1 })
    table.row = first?.rows[0]?.row ?? table.row
    return table
  }

  get example(): SourceRecord {
    if (this.events.keyColumns.length === 0) throw new Error(NO_KEY)
    return this.toRecord(this.events, this.row)
  }

  deletion(key?: Data): readonly SourceRecord[] {
    return this.events.removal(key ?? (this.example.key as Data), { source: this.source, ...NO_POSITION })
  }

  async *rows(): AsyncGenerator<readonly SourceRow[]> {
    if (this.table.key.length === 0) throw new Error(NO_KEY)
    let chunk = await this.chunk({ after: null, until: null, size: FIRST_ROWS })
    while (chunk !== null) {
      const { events, rows, until, isLast } = chunk
      for (const batch of toChunks(rows, BATCH_ROWS))
        yield batch.map(({ key, row }) => ({ record: this.toRecord(events, row), place: JSON.stringify(key) }))
      // Request at most twice as many rows as the last chunk held. Rows beyond the memory limit would be transferred
      // and then discarded.
      const size = Math.min(MAX_ROWS, 2 * rows.length)
      chunk = isLast ? null : await this.chunk({ after: rows.at(-1)?.key ?? null, until, size })
    }
  }

  /** Converts a row to a snapshot record. Its timestamps are 0, because long numbers make JSON slow to parse. */
  private toRecord(events: TableEvents, after: Row): SourceRecord {
    const change: Change = { operation: 'r', before: null, after, source: this.source, ...NO_POSITION }
    const [record] = events.records(change)
    if (record === undefined) throw new Error('skipped.operations skips snapshot rows')
    Object.assign(record.value.value as object, { ts_ms: 0, ts_us: 0, ts_ns: 0 })
    return record
  }

  private async chunk(range: Omit<ChunkRequest, 'table'>): Promise<Chunk | null> {
    const table = { name: this.name, filter: null, surrogateKey: null, signal: null }
    const chunk = await whenUnlocked(this.database, (chunks) => chunks.readChunk({ table, ...range }))
    // Fail on conversion errors, because a skipped row would look deleted.
    if (chunk?.errors?.length) throw chunk.errors[0]
    return chunk
  }
}

async function whenUnlocked<Result>(
  { chunks, signal }: VerifiedDatabase,
  read: (chunks: ChunkSource) => Promise<Result>,
): Promise<Result> {
  for (let attempt = 0; attempt < LOCKED_ATTEMPTS; attempt++)
    try {
      return await read(chunks)
    } catch (error) {
      if (!(error instanceof TableLocked)) throw error
      await pause(LOCKED_MS, { signal })
    }
  throw new Error('it stayed locked for more than a minute')
}

import { randomUUID } from 'node:crypto'
import {
  type Data,
  encodeValue,
  type KeyWatch,
  type OpenSourceTable,
  pause,
  type SourceRecord,
  type SourceRow,
  type SourceTable,
} from '@millrace/connect'
import type { ChangeEvents } from '../change-events.ts'
import { type ChunkSource, TableLocked } from '../chunks.ts'
import type { Chunk, ChunkRequest, RowKey } from '../incremental-snapshot.ts'
import { type DescribedTable, END_WATCH, REMOVE_KEYS, WATCH_KEYS } from '../removals.ts'
import { zeroValue } from '../rows.ts'
import type { TableStates } from '../table-states.ts'
import type { TableEvents } from '../table-events.ts'
import type { Change, Row, Table } from '../types.ts'

/** The database-specific operations needed to verify topics against their source tables. */
export interface VerifiedDatabase {
  readonly chunks: ChunkSource
  readonly signal: AbortSignal
  /** The marks that were committed before the comparison began. */
  readonly states: Pick<TableStates<unknown>, 'repairSignal'>
  /** The `source` field of records that have no log position. */
  source(path: Table['path']): Row
  /** An SQL condition for the rows with these primary keys. */
  among(table: Table, keys: readonly RowKey[]): string
}

const FIRST_ROWS = 64
const MAX_ROWS = 2_048
const LOCKED_MS = 1_000
const LOCKED_ATTEMPTS = 60
/** The maximum length of a signal's data. Debezium's manual defines the `data` column with 2,048 characters. */
const SIGNAL_LENGTH = 2_000
const NO_KEY = 'it has no primary key'
const NO_POSITION = { sourcePartition: {}, sourceOffset: {}, previousOffset: {} } as const

/** Why a source cannot repair its topics; null if it can. */
export function findRepairProblem({ signals }: ChangeEvents): string | null {
  if (signals.path !== null) return null
  return 'Nothing was repaired: the connector has no signaling table. Create one, and set signal.data.collection.'
}

/** Creates a source table for verification. It uses the incremental snapshot mechanism to read and repair rows. */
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
    const values = this.keyValues(key ?? this.example.key)
    const own = Object.fromEntries(this.events.keyColumns.map(({ name }, at) => [name, values[at]]))
    const before = { ...this.row, ...own }
    return this.events.records({ operation: 'd', before, after: null, source: this.source, ...NO_POSITION })
  }

  async *rows(): AsyncGenerator<readonly SourceRow[]> {
    if (this.table.key.length === 0) throw new Error(NO_KEY)
    let chunk = await this.chunk({ after: null, until: null, size: FIRST_ROWS })
    while (chunk !== null) {
      const { events, rows, until, isLast } = chunk
      yield rows.map(({ key, row }) => ({ record: this.toRecord(events, row), place: JSON.stringify(key) }))
      // Request at most twice as many rows as the last chunk held. Rows beyond the memory limit would be transferred
      // and then discarded.
      const size = Math.min(MAX_ROWS, 2 * rows.length)
      chunk = isLast ? null : await this.chunk({ after: rows.at(-1)?.key ?? null, until, size })
    }
  }

  async reread(locators: readonly string[] | null): Promise<void> {
    const { name } = this
    const pattern = name.replaceAll(/[^\w]/g, (sign) => (sign < '\u007F' ? `\\${sign}` : sign))
    const request = { 'data-collections': [pattern] }
    if (locators === null) return void (await this.send('execute-snapshot', JSON.stringify(request)))
    const keys = locators.map((place) => JSON.parse(place) as RowKey)
    await this.sendInBatches('execute-snapshot', keys, (part) => {
      const filter = this.database.among(this.table, part)
      return JSON.stringify({ ...request, 'additional-conditions': [{ 'data-collection': pattern, filter }] })
    })
  }

  async confirm(): Promise<void> {
    const signal = this.database.states.repairSignal(this.name)
    if (signal !== null) await this.database.chunks.insertSignal(signal)
  }

  async watch(): Promise<KeyWatch> {
    const columns = this.events.keyColumns
    const watch = await this.send(
      WATCH_KEYS,
      JSON.stringify({ table: this.name, columns: columns.map(({ name }) => name) }),
    )
    const textOf = (key: Data): string =>
      `[${this.keyValues(key)
        .map((value, at) => encodeValue(columns[at]?.schema ?? null, value))
        .join()}]`
    return {
      remove: (keys) =>
        this.sendInBatches(REMOVE_KEYS, keys.map(textOf), (part) => `{"watch":"${watch}","keys":[${part.join()}]}`),
      end: async () => void (await this.send(END_WATCH, JSON.stringify({ watch }))),
    }
  }

  private keyValues(key: Data | undefined): readonly unknown[] {
    return (key?.schema?.fields ?? []).map(({ name }) => (key?.value as Row | undefined)?.[name])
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

  private async send(type: string, data: string): Promise<string> {
    const id = randomUUID()
    await this.database.chunks.insertSignal({ id, type, data })
    return id
  }

  /** Sends the items as signals, halving the list until each signal is short enough. */
  private async sendInBatches<Item>(
    type: string,
    items: readonly Item[],
    dataOf: (part: readonly Item[]) => string,
  ): Promise<void> {
    if (items.length === 0) return
    const data = dataOf(items)
    if (data.length <= SIGNAL_LENGTH || items.length === 1) return void (await this.send(type, data))
    const half = items.length >> 1
    for (const part of [items.slice(0, half), items.slice(half)]) await this.sendInBatches(type, part, dataOf)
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

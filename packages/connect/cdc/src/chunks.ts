import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { isRetriable } from '@millrace/base'
import type { Logger } from '@millrace/connect'
import type { EventConfig } from './config.ts'
import type { Chunk, ChunkRequest, IncrementalSnapshot } from './incremental-snapshot.ts'
import { type Signal, type TableToRead, WINDOW_CLOSE, WINDOW_OPEN } from './signals.ts'
import type { TableEvents } from './table-events.ts'
import type { Table } from './types.ts'

/** The current structure of a table, and the converter for its records. */
export interface DescribedTable {
  readonly table: Table
  readonly events: TableEvents
}

/**
 * The database-specific operations of an incremental snapshot. If one throws a `retriable` error, the connection is
 * closed. After any other error, the snapshot skips the table.
 */
export interface ChunkSource {
  /** Inserts a row into the signaling table, in its own transaction. */
  insertSignal(signal: Signal): Promise<void>
  deleteSignal(id: string): Promise<void>
  /** The current structure of a table. */
  describe(name: string): Promise<DescribedTable>
  /**
   * The next rows in their current state; null if there are none. Rejects with `TableLocked` instead of blocking for
   * long.
   */
  readChunk(request: ChunkRequest): Promise<Chunk | null>
}

/**
 * Thrown when a table is locked, or the server is read-only. The read is retried later, because waiting would block
 * streaming.
 */
export class TableLocked extends Error {}

export interface ChunkOptions {
  readonly config: EventConfig
  readonly log: Logger
}

/** The backoff before rereading a chunk whose query could not yet see all logged changes. */
const TOO_EARLY_MS = 50
const LOCKED_MS = 5_000

/**
 * Reads the next chunk of an incremental snapshot, if a chunk is due. A watermark is written to the signaling table
 * before and after the read. The caller must not read the database log meanwhile.
 */
export async function readNextChunk(
  snapshot: IncrementalSnapshot,
  source: ChunkSource,
  { config, log }: ChunkOptions,
): Promise<void> {
  const { table } = snapshot
  if (snapshot.request === null || performance.now() < snapshot.notBefore) return
  if (snapshot.wasTooEarly) await sleep(TOO_EARLY_MS)
  try {
    await readWindow(snapshot, source, config)
  } catch (error) {
    if (isRetriable(error)) throw error
    if (error instanceof TableLocked) {
      log.info({ table, reason: error.message }, 'the incremental snapshot is waiting for a locked table')
      return snapshot.postpone(LOCKED_MS)
    }
    log.warn({ table, reason: (error as Error).message }, 'the incremental snapshot skips a table')
    snapshot.skip()
  }
}

async function readWindow(snapshot: IncrementalSnapshot, source: ChunkSource, config: EventConfig): Promise<void> {
  const id = randomUUID()
  const window = { openWindowTimestamp: new Date().toISOString() }
  await source.insertSignal({ id: `${id}-open`, type: WINDOW_OPEN, data: JSON.stringify(window) })
  // If a table has no rows left, try the next table without writing new watermarks.
  try {
    for (let next = snapshot.request; next !== null; next = snapshot.request) {
      const chunk = await source.readChunk(next)
      if (chunk === null) snapshot.finish()
      else snapshot.fill(id, chunk)
    }
  } catch (error) {
    // Ignore a failure to delete the signal. The delete only keeps the signaling table small, and the user may lack the
    // privilege. The next statement will detect a lost connection.
    if (error instanceof TableLocked) await source.deleteSignal(`${id}-open`).catch(() => undefined)
    throw error
  }
  if (config['incremental.snapshot.watermarking.strategy'] === 'insert_delete') return source.deleteSignal(`${id}-open`)
  const closed = { ...window, closeWindowTimestamp: new Date().toISOString() }
  await source.insertSignal({ id: `${id}-close`, type: WINDOW_CLOSE, data: JSON.stringify(closed) })
}

/**
 * Returns the columns by which to sort a table's chunks, and the columns that identify a row in change events. Throws
 * an explanatory error if the table has no usable key.
 */
export function chunkColumns(
  table: Table,
  { columns }: TableEvents,
  { name, surrogateKey }: TableToRead,
): { readonly order: readonly string[]; readonly identity: readonly string[] } {
  const order = surrogateKey === null ? table.key : [surrogateKey]
  const identity = table.key.length > 0 ? table.key : order
  if (order.length === 0)
    throw new Error(`${name} has no primary key. Set the signal's surrogate-key to a column with unique values.`)
  const missing = [...order, ...identity].find((column) => !columns.has(column))
  if (missing !== undefined) throw new Error(`the connector does not capture the column ${missing} of ${name}`)
  return { order, identity }
}

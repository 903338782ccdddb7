import { type ChangeEvents, selectOverride, type Row, type TableStates } from '@millrace/cdc'
import type { Database } from '../server/connection.ts'
import { errorCode } from '../server/errors.ts'
import { beginReadCommitted } from '../server/visibility.ts'
import type { Path } from '../statements/alter-table.ts'
import { type CapturedTable, capturedTable, toRow } from '../tables/captured-table.ts'
import { type CurrentTable, lockMetadata, quotedName, readTables } from '../tables/catalog.ts'
import { selectList } from './columns.ts'
import type { ViewDeps } from './view.ts'

export interface RowsDeps extends ViewDeps {
  readonly events: ChangeEvents
  readonly states: TableStates
  /** A connection outside of any transaction, which sees the tables as they are now. */
  readonly catalog: Database
}

export interface TableRow {
  readonly table: CapturedTable
  readonly row: Row
}

const BATCH = 1_000
const BATCH_BYTES = 1 << 20

/**
 * Reads a table's rows in batches, as the snapshot transaction sees them. DDL may have run since that transaction
 * began:
 * - If the server rebuilt the table, the transaction cannot read it, so the current rows are read instead.
 * - If the table was dropped, there are no rows.
 * - If another table took its name, rows may be missing. They are read when streaming reaches that statement.
 *
 * Reading the current rows is safe, because streaming replays all changes since the transaction began. Without
 * a key, however, consumers cannot tell that a replayed row is one that they already have.
 */
export async function* tableRows(
  database: Database,
  path: Path,
  deps: RowsDeps,
): AsyncGenerator<readonly TableRow[], void, void> {
  // Rolling back to this savepoint releases the table's metadata lock, so that the table can be altered while later
  // tables are read.
  await database.run('SAVEPOINT millrace')
  let isRejected = false
  try {
    yield* heldRows(database, path, deps)
  } catch (error) {
    if (errorCode(error) === 'ER_BAD_FIELD_ERROR') throw missingColumnsError(path, error as Error)
    if (errorCode(error) !== 'ER_TABLE_DEF_CHANGED') throw error
    isRejected = true
  }
  await database.run('ROLLBACK TO SAVEPOINT millrace')
  if (!isRejected) return
  deps.context.log.info({ table: path.join('.') }, 'the snapshot reads an altered table')
  await using now = await deps.connect()
  await beginReadCommitted(now)
  yield* heldRows(now, path, deps)
  const [table] = await readTables(deps.catalog, path)
  if (table !== undefined) markIfKeyless(table, deps)
}

/** Called when a topic may get rows that it already has. Only a record key lets consumers notice that. */
export function markIfKeyless({ path, shape }: CurrentTable, { context, events, states }: RowsDeps): void {
  if (shape.key.length > 0) return
  const { keyColumns } = capturedTable(path, shape, { config: context.config, events }).events
  if (keyColumns.length === 0) states.mark(path.join('.'), 'doubled')
}

function missingColumnsError(path: Path, cause: Error): Error {
  const setting = `snapshot.select.statement.overrides.${path.join('.')}`
  return new Error(`${setting} must select all columns that the table has now, as SELECT * does: ${cause.message}`, {
    cause,
  })
}

/**
 * Locks a table against DDL, then reads its columns and rows. The lock keeps the columns from changing before the rows
 * are read.
 */
async function* heldRows(
  database: Database,
  path: Path,
  { context, events, catalog }: RowsDeps,
): AsyncGenerator<readonly TableRow[], void, void> {
  const [now] = (await lockMetadata(database, path)) ? await readTables(catalog, path) : []
  if (now === undefined) return
  const table = capturedTable(path, now.shape, { config: context.config, events })
  const from = selectOverride(context.properties, path) ?? quotedName(path)
  let batch: TableRow[] = []
  let bytes = 0
  for await (const cells of database.stream(`SELECT ${selectList(now.shape.columns)} FROM ${from}`)) {
    const raw = cells.map((cell, column) => (cell === null ? null : table.values[column]?.parse(cell)))
    try {
      batch.push({ table, row: toRow(table, raw) })
    } catch (error) {
      events.failed(error, {
        sourcePartition: { server: context.config['topic.prefix'] },
        sourceOffset: { table: path.join('.') },
      })
    }
    for (const cell of cells) bytes += cell?.length ?? 0
    if (batch.length < BATCH && bytes < BATCH_BYTES) continue
    yield batch
    batch = []
    bytes = 0
  }
  if (batch.length > 0) yield batch
}

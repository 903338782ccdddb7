import { decodeValue, type Logger, parseExactly } from '@millrace/connect'
import type { Signal } from './signals.ts'
import type { TableEvents } from './table-events.ts'
import type { Row, Table } from './types.ts'

/**
 * The signal that starts watching a table for changed keys. Its ID becomes the watch ID, and its data is
 * `{ "table": NAME, "columns": [KEY…] }`.
 */
export const WATCH_KEYS = 'watch-keys'
/** The signal that removes keys from the topic. Its data is `{ "watch": ID, "keys": [[VALUE…]…] }`. */
export const REMOVE_KEYS = 'remove-keys'
/** The signal that ends a watch. Its data is `{ "watch": ID }`. */
export const END_WATCH = 'end-watch'

/** Whether a signal needs the names of the captured tables. */
export function namesTables({ type }: Signal): boolean {
  return type === 'execute-snapshot' || type === WATCH_KEYS
}

/** The current structure of a table, and the converter for its records. */
export interface DescribedTable {
  readonly table: Table
  readonly events: TableEvents
}

interface Watch {
  readonly id: string
  readonly table: string
  readonly columns: readonly string[]
  readonly changed: Set<string>
  described: DescribedTable | null
}

/** The maximum number of changed keys to track. It bounds the memory of a watch that is never ended. */
const MAX_CHANGED = 200_000

/**
 * Deletes keys from a topic that are not in the source table. A repair finds such keys by comparing the topic with the
 * table. Before comparing, it starts a "watch" that tracks changes to the table. A key that changes during the watch is
 * not deleted, because its row may exist by now.
 *
 * The watch is not stored in the source offsets. After a restart, or if the watch may have missed changes, nothing is
 * deleted and the repair retries.
 */
export class Removals {
  private readonly log: Logger
  private watch: Watch | null = null

  constructor(log: Logger) {
    this.log = log
  }

  static handles({ type }: Signal): boolean {
    return type === WATCH_KEYS || type === REMOVE_KEYS || type === END_WATCH
  }

  /**
   * Handles a removal signal and returns the keys to remove, as rows. Throws if the signal cannot be applied. `known`
   * lists the captured tables.
   */
  signal(
    { id, type, data }: Signal,
    known: readonly string[],
  ): (DescribedTable & { readonly rows: readonly Row[] }) | null {
    const body = parseExactly(data ?? '') as Pick<Watch, 'table' | 'columns'> & { watch: string; keys: unknown[][] }
    if (type === WATCH_KEYS) {
      if (typeof body.table !== 'string' || !Array.isArray(body.columns)) throw new Error('it names no table and key')
      // Reject a table that is not captured. The signal may be meant for another connector that shares the signaling
      // table.
      if (!known.includes(body.table)) throw new Error(`the connector does not capture ${body.table}`)
      this.watch = { id, table: body.table, columns: body.columns, changed: new Set(), described: null }
    }
    const watch = this.watch?.id === body.watch ? this.watch : null
    if (type === END_WATCH && watch !== null) this.watch = null
    if (type !== REMOVE_KEYS) return null
    if (watch === null || watch.described === null) throw new Error('the task no longer watches the keys')
    const columns = watch.described.events.keyColumns
    if (columns.map(({ name }) => name).join() !== watch.columns.join()) throw new Error('the key has changed')
    const rows = body.keys.map((values) =>
      Object.fromEntries(columns.map(({ name, schema }, at) => [name, decodeValue(schema, values[at])])),
    )
    return { ...watch.described, rows: rows.filter((row) => !watch.changed.has(rowIdentity(row, watch.columns))) }
  }

  /** Queries the structure of the watched table, because the table may not have appeared in the database log yet. */
  async prepare(describe: (table: string) => Promise<DescribedTable>): Promise<void> {
    const { watch } = this
    if (watch === null || watch.described !== null) return
    try {
      watch.described = await describe(watch.table)
    } catch (error) {
      this.watch = null
      this.log.warn({ table: watch.table, reason: (error as Error).message }, 'keys of a table cannot be removed')
    }
  }

  /** Called when a row was inserted or updated. */
  onRowWritten(path: Table['path'], row: Row | null): void {
    const { watch } = this
    if (watch === null || row === null || watch.table !== path.join('.')) return
    watch.changed.add(rowIdentity(row, watch.columns))
    if (watch.changed.size > MAX_CHANGED || watch.columns.some((name) => row[name] === undefined)) this.watch = null
  }

  /** Called when the table's columns may have changed. */
  onTableAltered(path: Table['path']): void {
    if (this.watch?.table === path.join('.')) this.watch.described = null
  }

  /**
   * Ends the watch because the table may have been replaced. The new table's rows are not in the log, so its keys are
   * unknown.
   */
  onTableReplaced(path: Table['path']): void {
    if (this.watch?.table === path.join('.')) this.watch = null
  }
}

/**
 * Returns a string that identifies a row's key. Different keys may yield the same string. That is safe, because at
 * worst an unchanged key looks changed and is not removed.
 */
function rowIdentity(row: Row, columns: readonly string[]): string {
  return columns.map((name) => formatValue(row[name])).join()
}

function formatValue(value: unknown): string {
  if (value instanceof Uint8Array) return Buffer.from(value).toString('hex')
  return typeof value === 'object' && value !== null ? Object.values(value).map(formatValue).join() : String(value)
}

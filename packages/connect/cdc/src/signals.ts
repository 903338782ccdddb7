import type { EventConfig } from './config.ts'
import { compilePattern } from './names.ts'
import type { Operation, Row, Table } from './types.ts'

/** A row of the signaling table. Its columns are identified by position. */
export interface Signal {
  readonly id: string
  readonly type: string
  /** The signal's arguments as JSON, if its type takes any. */
  readonly data: string | null
}

export const WINDOW_OPEN = 'snapshot-window-open'
export const WINDOW_CLOSE = 'snapshot-window-close'

/** Whether a signal needs the names of the captured tables. */
export function namesTables({ type }: Signal): boolean {
  return type === 'execute-snapshot'
}

/** A table that a signal requests a snapshot of. */
export interface TableToRead {
  /** The qualified table name, such as `public.orders`. */
  readonly name: string
  /** An SQL condition that filters the rows. */
  readonly filter: string | null
  /** The column to sort the rows by, instead of the table's key. */
  readonly surrogateKey: string | null
  /** The ID of the signal that requested the snapshot. */
  readonly signal: string | null
  /** The ID of the table's mark when the signal arrived, if the snapshot reads all rows. */
  readonly mark?: string
}

/** The signaling table, whose new rows are commands to the connector. */
export class SignalTable {
  /** The table's qualified name, or null if signals are disabled. */
  readonly path: Table['path'] | null
  private readonly endsByDeletion: boolean

  /** Throws if the table name is invalid. */
  constructor(config: EventConfig) {
    const name = config['signal.data.collection']
    const parts = name?.split('.') ?? []
    // For PostgreSQL, the name may be prefixed with the database.
    const [first, second] = parts.slice(-2)
    if (name !== null && (parts.length < 2 || parts.includes('')))
      throw new Error(`"${name}" is not a valid table name, such as public.signals`)
    this.path = first === undefined || second === undefined ? null : [first, second]
    this.endsByDeletion = config['incremental.snapshot.watermarking.strategy'] === 'insert_delete'
  }

  has(path: Table['path']): boolean {
    return this.path !== null && path[0] === this.path[0] && path[1] === this.path[1]
  }

  /**
   * Extracts the signal from a change to the signaling table, or returns null. With the `insert_delete` strategy,
   * deleting the row that opened a window closes that window.
   */
  parseSignal(
    operation: Operation,
    { before, after }: { readonly before: Row | null; readonly after: Row | null },
  ): Signal | null {
    const row = Object.values((operation === 'c' ? after : before) ?? {})
    // Numeric columns are accepted, and converted to strings.
    const [id, type, data] = row.map((value) => (typeof value === 'number' ? String(value) : value))
    if (row.length !== 3 || typeof id !== 'string') return null
    const isSignal = operation === 'c' && typeof type === 'string'
    if (isSignal) return { id, type, data: typeof data === 'string' ? data : null }
    return operation === 'd' && this.endsByDeletion ? { id, type: WINDOW_CLOSE, data: null } : null
  }
}

interface Condition {
  readonly 'data-collection': string
  readonly filter: string
}

interface SnapshotData {
  readonly type?: string
  readonly 'data-collections'?: readonly string[]
  readonly 'additional-conditions'?: readonly Condition[]
  readonly 'surrogate-key'?: string
}

function isTextList(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((item) => typeof item === 'string')
}

/** Parses the data of a snapshot signal. Throws with the reason if it is invalid. */
function parseSnapshotData({ data }: Signal): SnapshotData {
  const value = JSON.parse(data || '{}') as SnapshotData
  const { type = 'incremental', 'data-collections': tables = [], 'additional-conditions': conditions = [] } = value
  if (type.toLowerCase() !== 'incremental')
    throw new Error(`the type ${type} is unknown: only incremental snapshots are supported`)
  if (!isTextList(tables)) throw new Error('data-collections is not a list of names')
  for (const condition of conditions)
    if (typeof condition['data-collection'] !== 'string' || typeof condition.filter !== 'string')
      throw new Error('an additional condition requires the string fields data-collection and filter')
  return value
}

/** Whether one of the names or regular expressions matches a table. */
function namesTable(names: readonly string[], table: string): boolean {
  return names.some((name) => name.trim() === table || compilePattern(name)(table))
}

/**
 * Returns the captured tables that an `execute-snapshot` signal requests, and the requested names that match no table.
 * Throws if the signal is invalid.
 */
export function tablesToRead(
  signal: Signal,
  known: readonly string[],
): { readonly tables: readonly TableToRead[]; readonly missing: readonly string[] } {
  const value = parseSnapshotData(signal)
  const { 'data-collections': names = [], 'additional-conditions': conditions = [] } = value
  if (names.length === 0) throw new Error('data-collections names no table')
  const found = names.map((name) => known.filter((table) => namesTable([name], table)))
  const tables = Array.from(new Set(found.flat()), (name) => ({
    name,
    filter: conditions.find((condition) => namesTable([condition['data-collection']], name))?.filter || null,
    surrogateKey: value['surrogate-key'] || null,
    signal: signal.id,
  }))
  return { tables, missing: names.filter((_, at) => found[at]?.length === 0) }
}

/** Returns a predicate for the tables that a `stop-snapshot` signal applies to. Throws if the signal is invalid. */
export function stoppedTables(signal: Signal): (table: string) => boolean {
  const { 'data-collections': names = [] } = parseSnapshotData(signal)
  return (table) => names.length === 0 || namesTable(names, table)
}

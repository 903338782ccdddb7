import { progressFields } from '@millrace/cdc'
import type { SourceMap } from '@millrace/connect'

/** Identifies the database that a position's LSNs belong to. */
export interface Identity {
  readonly systemId: string
  readonly timeline: number
}

/**
 * A position in the WAL stream: the end of the last completed transaction, plus the progress within the next one. A
 * row's LSN alone is not enough, because transactions arrive in commit order, and a row written earlier may commit
 * later.
 */
export interface Position {
  /** All transactions that committed before this LSN are processed. */
  readonly committed: number
  /** The ID of the partially processed transaction, or else of the last completed one. */
  readonly transaction: number | null
  /** The transaction's changes before this LSN have been processed. */
  readonly change: number
  /**
   * How many changes have been processed at the LSN in `change`. A count is needed because the rows of a COPY share one
   * LSN. Null in offsets from older Debezium versions.
   */
  readonly done: number | null
  /** The database that the LSNs belong to. Null in Debezium's offsets. */
  readonly identity: Identity | null
  /** When the last change was committed, in microseconds since the epoch. */
  readonly timeMicros: number
  /** The fields of an incremental snapshot in progress. */
  readonly progress: SourceMap
  /**
   * The serialized key columns of tables whose key cannot be derived from their Relation messages. Absent if there are
   * no such tables.
   */
  readonly keys?: string | null
  /**
   * The serialized mapping of topics to tables (`TopicTables`). Absent in offsets from Debezium and earlier releases.
   */
  readonly tables?: string | null
  /** The serialized `TableFiles`. Absent in offsets from Debezium and earlier releases. */
  readonly files?: string | null
  /** The serialized `KnownTables`. Absent in offsets from Debezium and earlier releases. */
  readonly known?: string | null
  /** Absent until streaming starts, and in offsets from Debezium and earlier releases. */
  readonly horizon?: Horizon
}

/**
 * The oldest transaction whose DDL counts as recent, or null if none does. It is the slot's `catalog_xmin` from before
 * the last catalog search. Offsets store it, because the slot can pass a rename that no search has seen yet.
 */
export type Horizon = number | null

const KEYS = 'table_keys'
const TABLES = 'table_ids'
const FILES = 'table_files'
const KNOWN = 'table_catalog'
const HORIZON = 'table_horizon'

/**
 * Converts a position to an offset in Debezium's format, and adds the database's identity. The count of processed
 * changes (`done`) is omitted between transactions, where it is 0.
 */
export function toOffset(position: Position): SourceMap {
  const { committed, transaction, change, done, identity, timeMicros, progress, keys, tables, files } = position
  // This runs for every change, so avoid copying objects.
  const offset: Record<string, SourceMap[string]> = {
    lsn_proc: change,
    lsn_commit: committed,
    lsn: change,
    ts_usec: timeMicros,
  }
  if (transaction !== null) offset['txId'] = transaction
  if (done !== null && done > 0) offset['lsn_events_processed'] = done
  if (identity !== null) {
    offset['system_id'] = identity.systemId
    offset['timeline'] = identity.timeline
  }
  if (keys !== undefined && keys !== null) offset[KEYS] = keys
  if (tables !== undefined && tables !== null) offset[TABLES] = tables
  if (files !== undefined && files !== null) offset[FILES] = files
  if (typeof position.known === 'string') offset[KNOWN] = position.known
  if (typeof position.horizon === 'number') offset[HORIZON] = position.horizon
  for (const name in progress) offset[name] = progress[name] as SourceMap[string]
  return offset
}

/** The offset fields that make a restarted task repeat the snapshot. */
export const UNFINISHED = { snapshot: 'INITIAL', last_snapshot_record: false, snapshot_completed: false }

/** Returns the offset for records of an unfinished snapshot. */
export function snapshotOffset(position: Position): SourceMap {
  const { lsn_commit: _, lsn_proc: __, ...rest } = toOffset(position)
  return { ...rest, ...UNFINISHED }
}

/** Whether an initial snapshot was started and not completed. Older Debezium versions write `"snapshot": true`. */
export function isPartOfSnapshot(offset: SourceMap): boolean {
  if (/^incremental$/i.test(String(offset['snapshot']))) return false
  const isOfSnapshot = offset['snapshot'] !== undefined && offset['snapshot'] !== null && offset['snapshot'] !== false
  return isOfSnapshot && offset['last_snapshot_record'] !== true && offset['snapshot_completed'] !== true
}

/** Parses an offset written by this connector or by Debezium. Throws if it has no LSN. */
export function parsePosition(offset: SourceMap): Position {
  const number = (key: string): number | null => (typeof offset[key] === 'number' ? offset[key] : null)
  const change = number('lsn_proc') ?? number('lsn')
  // After a Debezium snapshot, only the slot knows where streaming starts.
  const committed = number('lsn_commit') ?? (offset['snapshot'] === undefined ? change : 0)
  if (committed === null || change === null)
    throw new Error('An offset of this connector has the numeric fields lsn, lsn_proc and lsn_commit.')
  const { system_id: systemId, timeline } = offset
  const { [KEYS]: keys, [FILES]: files, [KNOWN]: known, [HORIZON]: horizon } = offset
  const tables = storedTables(offset)
  const isOwn = typeof systemId === 'string' && typeof timeline === 'number'
  return {
    committed,
    transaction: number('txId'),
    change,
    done: number('lsn_events_processed') ?? (isOwn ? 0 : null),
    identity: isOwn ? { systemId, timeline } : null,
    timeMicros: number('ts_usec') ?? 0,
    progress: progressFields(offset),
    ...(typeof keys === 'string' && { keys }),
    ...(tables !== null && { tables }),
    ...(typeof files === 'string' && { files }),
    ...(typeof known === 'string' && { known }),
    ...(typeof horizon === 'number' && { horizon }),
  }
}

/** Returns the serialized mapping of topics to tables from an offset, even if its snapshot is incomplete. */
export function storedTables(offset: SourceMap | null): string | null {
  const tables = offset?.[TABLES]
  return typeof tables === 'string' ? tables : null
}

/** An LSN in PostgreSQL's text format, such as `16/B374D848`. */
export function formatLsn(lsn: number): string {
  return `${Math.floor(lsn / 2 ** 32).toString(16)}/${(lsn % 2 ** 32).toString(16)}`.toUpperCase()
}

export function parseLsn(text: string): number {
  const [high = '', low = ''] = text.split('/')
  return Number.parseInt(high, 16) * 2 ** 32 + Number.parseInt(low, 16)
}

import { type Client, DatabaseError } from 'pg'
import type { PostgresConfig } from '../config.ts'
import { lsnOf } from '../replication/position.ts'
import { createSlot } from '../replication/slot.ts'
import { closed, connect, quick } from '../server/connection.ts'
import { INSUFFICIENT_PRIVILEGE } from '../server/errors.ts'
import { isLocked, SHORT_LOCKS, SHORT_PAUSES, unlessLocked } from '../server/locks.ts'
import { hasName, type PublishedTable, rowsOf } from '../tables/published-tables.ts'
import { beginWith } from './snapshot.ts'

export interface TableRequest {
  readonly table: Pick<PublishedTable, 'id' | 'path' | 'isPartitioned'>
  /** How long to wait for the transactions that are writing. */
  readonly lockMs: number
  /** Makes the log have the changes of the table; null if it has them. */
  readonly publish: (() => Promise<void>) | null
}

/** A connection that sees the changes of a table that were committed before `lsn`, and no others. */
export interface TableSnapshot {
  readonly reader: Client
  readonly lsn: number
}

/** A standby refuses the lock with these codes: read-only transaction, and object not in prerequisite state. */
const NO_LOCK: ReadonlySet<string> = new Set([INSUFFICIENT_PRIVILEGE, '25006', '55000'])
/** On a standby, a new slot waits for a record of the primary, which no `lock_timeout` limits. */
const SLOT_MS = 30_000

/** Takes a snapshot of one table at a known place in the log. Returns null if the table is locked, or has lost its name. */
export async function snapshotTable(
  sql: Client,
  config: PostgresConfig,
  request: TableRequest,
): Promise<TableSnapshot | null> {
  const reader = await connect(config, 'sql')
  const begin = async (snapshot: string): Promise<boolean> => {
    // All changes would have to wait for a lock that somebody gets before the rows are read.
    await reader.query(`${beginWith(snapshot)}; ${SHORT_LOCKS}`)
    await reader.query(`LOCK TABLE ${rowsOf(request.table)} IN ACCESS SHARE MODE`)
    // A missing right is found before the topic gets a truncation.
    await reader.query(`SELECT FROM ${rowsOf(request.table)} LIMIT 0`)
    return hasName(reader, request.table)
  }
  let lsn: number | null = null
  try {
    lsn = await underLock(sql, request, begin).catch((error: unknown) => {
      const isRefused = error instanceof DatabaseError && NO_LOCK.has(error.code ?? '')
      if (!isRefused || request.publish !== null) throw error
      return fromSlot(config, request, begin)
    })
    return lsn === null ? null : { reader, lsn }
  } finally {
    if (lsn === null) await closed(reader)
  }
}

/** Returns false if another table has the name now. */
type Begin = (snapshot: string) => Promise<boolean>

/**
 * Programs that write into the table have to wait for some milliseconds. A transaction keeps its locks until others see its changes, so with the lock no commit is in
 * the log that the snapshot lacks.
 */
function underLock(sql: Client, { table, lockMs, publish }: TableRequest, begin: Begin): Promise<number | null> {
  return unlessLocked(sql, async () => {
    // Nobody can wait for this transaction yet, so a long wait ends no program. The lock of a partitioned table is one of many.
    if (!table.isPartitioned) await sql.query(quick(`SET LOCAL lock_timeout = ${lockMs}`))
    await sql.query(quick(`${SHORT_PAUSES}; LOCK TABLE ${rowsOf(table)} IN SHARE ROW EXCLUSIVE MODE; ${SHORT_LOCKS}`))
    const { rows } = await sql.query<{ snapshot: string }>(quick('SELECT pg_export_snapshot() AS snapshot'))
    const lsn = await markLog(sql)
    if (!(await hasName(sql, table)) || !(await begin(rows[0]?.snapshot ?? ''))) return null
    await publish?.()
    return lsn
  })
}

/** For a user who may only read the table, and on a standby. A new slot waits for all transactions of the server that are writing. */
async function fromSlot(config: PostgresConfig, { lockMs }: TableRequest, begin: Begin): Promise<number | null> {
  const replication = await connect(config, 'replication')
  const timer = setTimeout(() => void closed(replication), SLOT_MS)
  try {
    await replication.query(`SET lock_timeout = ${lockMs}`)
    const { snapshot, start } = await createSlot(replication, config, true)
    return (await begin(snapshot)) ? start : null
  } catch (error) {
    if (isLocked(error)) return null
    throw error
  } finally {
    clearTimeout(timer)
    await closed(replication)
  }
}

/** Returns the end of the log. It may be in the midst of what is not flushed yet, so the transaction gets an id: its commit makes the log go on. */
export async function markLog(sql: Client): Promise<number> {
  const { rows } = await sql.query<{ lsn: string }>(
    quick(`SELECT (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()
      WHEN txid_current() > 0 THEN pg_current_wal_insert_lsn() END)::text AS lsn`),
  )
  return lsnOf(rows[0]?.lsn ?? '')
}

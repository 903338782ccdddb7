import { type Client, DatabaseError } from 'pg'
import { parseLsn } from '../replication/position.ts'
import { createSlot } from '../replication/slot.ts'
import { closeClient, connect, type ConnectContext, queryWithTimeout } from '../server/connection.ts'
import { INSUFFICIENT_PRIVILEGE } from '../server/errors.ts'
import { isLocked, SHORT_LOCKS, IDLE_TIMEOUT, unlessLocked } from '../server/locks.ts'
import { hasName, type PublishedTable, fromClause } from '../tables/published-tables.ts'
import { beginWith } from './snapshot.ts'

export interface TableRequest {
  readonly table: Pick<PublishedTable, 'id' | 'path' | 'isPartitioned'>
  /** How long to wait for open write transactions. */
  readonly lockMs: number
  /** Publishes the table; null if it is already published. */
  readonly publish: (() => Promise<void>) | null
}

/**
 * A connection for reading one table. Its snapshot sees all changes to that table that committed before `lsn`, and no
 * later changes.
 */
export interface TableSnapshot {
  readonly reader: Client
  readonly lsn: number
}

/**
 * The errors that mean the lock cannot be taken: a missing privilege, or a standby's "read-only transaction" and
 * "object not in prerequisite state".
 */
const NO_LOCK: ReadonlySet<string> = new Set([INSUFFICIENT_PRIVILEGE, '25006', '55000'])
/**
 * The timeout for creating a slot. On a standby, creation waits for a WAL record from the primary, and `lock_timeout`
 * does not apply.
 */
const SLOT_MS = 30_000

/** Takes a snapshot of one table at a known LSN. Returns null if the table is locked, or was renamed or dropped. */
export async function snapshotTable(
  sql: Client,
  owner: ConnectContext,
  request: TableRequest,
): Promise<TableSnapshot | null> {
  const reader = await connect(owner, 'sql')
  const begin = async (snapshot: string): Promise<boolean> => {
    // Lock the table now, although its rows are read later. Otherwise another session could lock it in between, and
    // waiting for that session would block streaming.
    await reader.query(`${beginWith(snapshot)}; ${SHORT_LOCKS}`)
    await reader.query(`LOCK TABLE ${fromClause(request.table)} IN ACCESS SHARE MODE`)
    // Check the SELECT privilege now, before the topic gets a truncate event.
    await reader.query(`SELECT FROM ${fromClause(request.table)} LIMIT 0`)
    return hasName(reader, request.table)
  }
  let lsn: number | null = null
  try {
    lsn = await underLock(sql, request, begin).catch((error: unknown) => {
      const isRejected = error instanceof DatabaseError && NO_LOCK.has(error.code ?? '')
      if (!isRejected || request.publish !== null) throw error
      return fromSlot(owner, request, begin)
    })
    return lsn === null ? null : { reader, lsn }
  } finally {
    if (lsn === null) await closeClient(reader)
  }
}

/** Starts reading from an exported snapshot. Returns false if another table has taken the name. */
type Begin = (snapshot: string) => Promise<boolean>

/**
 * Takes the snapshot under a lock that blocks the table's writers for a few milliseconds. The lock is granted only
 * after the changes of earlier writers have become visible. So every change to the table that is committed in the WAL
 * is also in the snapshot.
 */
function underLock(sql: Client, { table, lockMs, publish }: TableRequest, begin: Begin): Promise<number | null> {
  return unlessLocked(sql, async () => {
    // Allow a long wait only for an unpartitioned table, which needs just one lock. A partitioned table needs several,
    // and holding some while waiting for the rest could deadlock with an application.
    if (!table.isPartitioned) await sql.query(queryWithTimeout(`SET LOCAL lock_timeout = ${lockMs}`))
    await sql.query(
      queryWithTimeout(`${IDLE_TIMEOUT}; LOCK TABLE ${fromClause(table)} IN SHARE ROW EXCLUSIVE MODE; ${SHORT_LOCKS}`),
    )
    const { rows } = await sql.query<{ snapshot: string }>(queryWithTimeout('SELECT pg_export_snapshot() AS snapshot'))
    const lsn = await markLog(sql)
    if (!(await hasName(sql, table)) || !(await begin(rows[0]?.snapshot ?? ''))) return null
    await publish?.()
    return lsn
  })
}

/**
 * Takes the snapshot through a new slot, for standbys and for users who may only read the table. Creating the slot
 * waits for all write transactions on the server.
 */
async function fromSlot(owner: ConnectContext, { lockMs }: TableRequest, begin: Begin): Promise<number | null> {
  const replication = await connect(owner, 'replication')
  const timer = setTimeout(() => void closeClient(replication), SLOT_MS)
  try {
    await replication.query(`SET lock_timeout = ${lockMs}`)
    const { snapshot, start } = await createSlot(replication, owner.config, true)
    return (await begin(snapshot)) ? start : null
  } catch (error) {
    if (isLocked(error)) return null
    throw error
  } finally {
    clearTimeout(timer)
    await closeClient(replication)
  }
}

/**
 * Returns the current end of the WAL, which may not be flushed yet. It also allocates a transaction ID, so that the
 * resulting commit record lets streaming advance past that position.
 */
export async function markLog(sql: Client): Promise<number> {
  const { rows } = await sql.query<{ lsn: string }>(
    queryWithTimeout(`SELECT (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()
      WHEN txid_current() > 0 THEN pg_current_wal_insert_lsn() END)::text AS lsn`),
  )
  return parseLsn(rows[0]?.lsn ?? '')
}

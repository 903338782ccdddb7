// A commit is in the WAL before its changes are visible. In between, PostgreSQL waits for the disk and for synchronous
// standbys, and the transaction keeps its locks.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from 'pg'
import { queryWithTimeout } from './connection.ts'
import { LostConnection } from './errors.ts'

const POLL_MS = 50
const ATTEMPTS = 200

/** Returns a predicate for the transactions whose changes may not yet be visible to new queries. */
export async function unseenTransactions(sql: Client): Promise<(transaction: number) => boolean> {
  const { rows } = await sql.query<{ snapshot: string }>(
    queryWithTimeout('SELECT txid_current_snapshot()::text AS snapshot'),
  )
  const [, next = '', running = ''] = (rows[0]?.snapshot ?? '').split(':')
  // The WAL has only the low 32 bits of transaction IDs.
  const first = Number(BigInt.asUintN(32, BigInt(next)))
  const open = new Set(running.split(',').map((id) => Number(BigInt.asUintN(32, BigInt(id)))))
  return (transaction) => open.has(transaction) || (transaction - first) >>> 0 < 2 ** 31
}

/**
 * Returns the transactions that may already be in the WAL but are not visible yet. The query works even if the user
 * lacks the privilege to see other sessions' activity.
 */
export async function committingTransactions(sql: Client): Promise<readonly number[]> {
  const { rows } = await sql.query<{ id: string }>(
    queryWithTimeout(`SELECT backend_xid::text AS id FROM pg_stat_activity
      WHERE backend_xid IS NOT NULL AND datname = current_database() AND state IS DISTINCT FROM 'idle in transaction'`),
  )
  return rows.map(({ id }) => Number(id))
}

interface Lock {
  readonly transactions: readonly number[]
  readonly table: number
  readonly mode: 'RowExclusiveLock' | 'AccessExclusiveLock'
}

/** Whether any of these transactions still holds a lock on a table. */
export async function holdsLock(sql: Client, { transactions, table, mode }: Lock): Promise<boolean> {
  if (transactions.length === 0) return false
  const { rowCount } = await sql.query(
    queryWithTimeout(
      `WITH locks AS (SELECT * FROM pg_locks WHERE granted) SELECT 1 FROM locks own JOIN locks held USING (virtualtransaction)
       WHERE own.transactionid::text = ANY ($1) AND held.relation = $2 AND held.mode = $3 LIMIT 1`,
      [transactions.map(String), table, mode],
    ),
  )
  return rowCount === 1
}

export async function isInRecovery(sql: Client): Promise<boolean> {
  return (await sql.query(queryWithTimeout('SELECT WHERE pg_is_in_recovery()'))).rowCount === 1
}

/** Waits until the catalog shows the DDL that a streamed transaction ran on a table. */
export async function untilVisible(sql: Client, transaction: number, table: number): Promise<void> {
  if (!(await unseenTransactions(sql))(transaction)) return
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    if (!(await holdsLock(sql, { transactions: [transaction], table, mode: 'AccessExclusiveLock' }))) return
    await sleep(POLL_MS)
  }
  throw new LostConnection(
    `The transaction ${transaction} has altered a table and is in the WAL, but is not visible yet. Check whether it waits for a synchronous standby.`,
  )
}

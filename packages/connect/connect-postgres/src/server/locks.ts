import { type Client, DatabaseError } from 'pg'
import { queryWithTimeout } from './connection.ts'
import { LOCK_NOT_AVAILABLE } from './errors.ts'

/**
 * A lock timeout below `deadlock_timeout`, so that PostgreSQL never aborts an application's transaction because of the
 * connector.
 */
export const SHORT_LOCK_MS = 100
export const SHORT_LOCKS = `SET LOCAL lock_timeout = ${SHORT_LOCK_MS}`
/**
 * Makes PostgreSQL terminate the session if the worker stalls while holding locks that applications need. The worker
 * then reconnects.
 */
export const IDLE_TIMEOUT = 'SET LOCAL idle_in_transaction_session_timeout = 1000'

/**
 * Runs `work` in a transaction that blocks other sessions only briefly: it uses short lock timeouts, and does not wait
 * for synchronous standbys. Returns null if a lock is unavailable.
 */
export async function unlessLocked<Result>(sql: Client, work: () => Promise<Result>): Promise<Result | null> {
  await sql.query(queryWithTimeout(`BEGIN; ${SHORT_LOCKS}; SET LOCAL synchronous_commit = local`))
  try {
    const result = await work()
    await sql.query(queryWithTimeout('COMMIT'))
    return result
  } catch (error) {
    await sql.query(queryWithTimeout('ROLLBACK'))
    if (isLocked(error)) return null
    throw error
  }
}

export function isLocked(error: unknown): boolean {
  return error instanceof DatabaseError && error.code === LOCK_NOT_AVAILABLE
}

import { type Client, DatabaseError } from 'pg'
import { queryWithTimeout } from './connection.ts'
import { LOCK_NOT_AVAILABLE } from './errors.ts'

/** Less than `deadlock_timeout`, so that PostgreSQL never aborts an application's transaction because of the connector. */
export const SHORT_LOCK_MS = 100
export const SHORT_LOCKS = `SET LOCAL lock_timeout = ${SHORT_LOCK_MS}`
/** PostgreSQL terminates the session of a worker that stalls while applications wait for its locks. The worker reconnects. */
export const IDLE_TIMEOUT = 'SET LOCAL idle_in_transaction_session_timeout = 1000'

/** Runs `work` in a transaction that blocks nobody for long, not even to wait for a synchronous standby. Returns null if something is locked. */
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

import { DatabaseError } from 'pg'

/** A retriable error: the worker calls `poll` again. */
export class LostConnection extends Error {
  readonly retriable = true
}

/** SQLSTATE codes that are handled specially. */
export const INSUFFICIENT_PRIVILEGE = '42501'
export const LOCK_NOT_AVAILABLE = '55P03'

/**
 * The SQLSTATE codes of transient errors: network failures, server startup or shutdown, too many connections, and a
 * stalled session that was terminated.
 */
const TRANSIENT = /^(08|53|57P|25P03)/
/** The SQLSTATE codes for a deadlock and for a recovery conflict on a standby. */
const CONFLICT = /^40(P01|001)/

/** Marks connection errors and conflicts as retriable, and leaves others unchanged. */
export function asLostConnection(error: unknown): unknown {
  if (!(error instanceof Error) || error instanceof LostConnection) return error
  if (error instanceof DatabaseError) {
    if (CONFLICT.test(error.code ?? ''))
      return new LostConnection(`PostgreSQL canceled a statement: ${error.message}`, { cause: error })
    if (!TRANSIENT.test(error.code ?? '')) return error
  } else if (!isNetworkError(error)) return error
  return new LostConnection(`PostgreSQL cannot be reached: ${error.message || String(error)}`, {
    cause: error,
  })
}

function isNetworkError(error: Error & { readonly code?: string }): boolean {
  return /^E(AI_)?[A-Z]+$/.test(error.code ?? '') || /^Connection terminated|not queryable|timeout/.test(error.message)
}

/** Whether the error reports an undefined table or schema. */
export function isMissing(error: unknown): boolean {
  return error instanceof DatabaseError && (error.code === '42P01' || error.code === '3F000')
}

/** Waits for a response from the server. Rejects with {@link LostConnection} if the connection was lost. */
export async function awaitResponse<Result>(response: Promise<Result>): Promise<Result> {
  try {
    return await response
  } catch (error) {
    throw asLostConnection(error)
  }
}

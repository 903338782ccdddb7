import { DatabaseError } from 'pg'

/** An error after which another attempt may succeed, so that the worker calls `poll` again. */
export class LostConnection extends Error {
  readonly retriable = true
}

/** Codes of errors that have an answer of their own. */
export const INSUFFICIENT_PRIVILEGE = '42501'
export const LOCK_NOT_AVAILABLE = '55P03'

/** Errors of the network, and of a server that starts, stops, has no connection left, or has ended the session of a worker that stood still. */
const PASSING = /^(08|53|57P|25P03)/
/** A deadlock, and a conflict with the recovery of a standby. */
const CONFLICT = /^40(P01|001)/

/** Marks errors of the connection and conflicts as retriable, and leaves others as they are. */
export function asLostConnection(error: unknown): unknown {
  if (!(error instanceof Error) || error instanceof LostConnection) return error
  if (error instanceof DatabaseError) {
    if (CONFLICT.test(error.code ?? ''))
      return new LostConnection(`PostgreSQL canceled a statement: ${error.message}`, { cause: error })
    if (!PASSING.test(error.code ?? '')) return error
  } else if (!isOfNetwork(error)) return error
  return new LostConnection(`PostgreSQL cannot be reached: ${error.message || String(error)}`, {
    cause: error,
  })
}

function isOfNetwork(error: Error & { readonly code?: string }): boolean {
  return /^E(AI_)?[A-Z]+$/.test(error.code ?? '') || /^Connection terminated|not queryable|timeout/.test(error.message)
}

/** Waits for an answer of the server. Rejects with {@link LostConnection} if it does not come because the connection was lost. */
export async function asked<Answer>(answer: Promise<Answer>): Promise<Answer> {
  try {
    return await answer
  } catch (error) {
    throw asLostConnection(error)
  }
}

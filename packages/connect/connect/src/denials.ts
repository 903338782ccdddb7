// Handles authorization errors (denials). A missing ACL is not the fault of a record or a task, so the denial is
// reported to the operator, and the operation is retried until the ACL is granted.
import { isRetriable, type Logger } from '@millrace/base'
import { isAccessError } from '@millrace/client'

/** The interval at which the worker retries its own denied requests. */
export const DENIED_RETRY_MS = 1_000
/**
 * The maximum backoff after a denial. It is short, so that a task or connector resumes soon after the ACL is granted.
 */
export const DENIED_BACKOFF_MAX_MS = 5_000
/** A denial is considered resolved if it has not recurred for this long. */
const EXPIRY_MS = 5 * DENIED_RETRY_MS
const LOG_INTERVAL_MS = 60_000

/**
 * Whether a step may be retried without failing the task. The registry client marks HTTP 401 and 403 as retriable, but
 * these errors must fail the task, so that they appear in the task's status.
 */
export function isTransient(error: unknown): boolean {
  return isRetriable(error) && !isAccessError(error)
}

/**
 * Tracks authorization errors for the worker's own group and internal topics. The errors are kept in memory, because
 * the worker may not be allowed to write to the status topic either.
 */
export class WorkerDenials {
  private readonly log: Logger
  private last: { readonly error: Error; readonly atMs: number } | null = null
  /** When each message was last logged. */
  private readonly logged = new Map<string, number>()
  /** The latest pending write for each key. */
  private readonly writes = new Map<string, () => Promise<void>>()

  constructor(log: Logger) {
    this.log = log
  }

  /** The current denial, or null if there is none. */
  get current(): Error | null {
    return this.last !== null && performance.now() - this.last.atMs < EXPIRY_MS ? this.last.error : null
  }

  /** Records a denial. Callers must report it again on each failed retry, or it expires. */
  report(error: Error): void {
    const nowMs = performance.now()
    this.last = { error, atMs: nowMs }
    for (const [message, atMs] of this.logged) if (nowMs - atMs > LOG_INTERVAL_MS) this.logged.delete(message)
    if (this.logged.has(error.message)) return
    this.logged.set(error.message, nowMs)
    this.log.error({ error }, 'worker is not authorized, retrying')
  }

  /**
   * Runs a write. After an authorization error, the write is retried in the background until it succeeds or a newer
   * write has the same key. Any other error rejects the promise.
   */
  async write(key: string, write: () => Promise<void>): Promise<void> {
    this.writes.set(key, write)
    try {
      await write()
    } catch (error) {
      if (!isAccessError(error)) throw error
      this.report(error as Error)
      setTimeout(() => this.retry(key, write), DENIED_RETRY_MS).unref()
      return
    }
    if (this.writes.get(key) === write) this.writes.delete(key)
  }

  /** Ends the retries. */
  close(): void {
    this.writes.clear()
  }

  private retry(key: string, write: () => Promise<void>): void {
    if (this.writes.get(key) !== write) return
    this.write(key, write).catch((error: unknown) => this.log.warn({ error, key }, 'status cannot be written'))
  }
}

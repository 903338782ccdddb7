// A missing ACL says nothing about a record or a task. It is reported where the operator looks, and what it denied is retried until it is granted.
import { isRetriable, type Logger } from '@millrace/base'
import { isAccessError } from '@millrace/client'

/** How often the worker retries its own requests while they are denied. */
export const DENIED_RETRY_MS = 1_000
/** The longest backoff of a task or connector that was denied, so that it continues soon after the grant. */
export const DENIED_BACKOFF_MAX_MS = 5_000
/** A denial that has not recurred for this long is over. */
const EXPIRY_MS = 5 * DENIED_RETRY_MS
const LOG_INTERVAL_MS = 60_000

/** Whether a step may be retried in place. The registry marks its 401 and 403 as retriable, but they must fail the task to appear in its status. */
export function isTransient(error: unknown): boolean {
  return isRetriable(error) && !isAccessError(error)
}

/** What the cluster denies the worker itself: its group and its internal topics. The status topic may be among them, so this is kept in memory. */
export class WorkerDenials {
  private readonly log: Logger
  private last: { readonly error: Error; readonly atMs: number } | null = null
  /** When each message was last logged. */
  private readonly logged = new Map<string, number>()
  /** The latest write of each key that has not succeeded yet. */
  private readonly writes = new Map<string, () => Promise<void>>()

  constructor(log: Logger) {
    this.log = log
  }

  /** Null if nothing is denied now. */
  get current(): Error | null {
    return this.last !== null && performance.now() - this.last.atMs < EXPIRY_MS ? this.last.error : null
  }

  /** The caller retries, and reports the error again each time. */
  report(error: Error): void {
    const nowMs = performance.now()
    this.last = { error, atMs: nowMs }
    for (const [message, atMs] of this.logged) if (nowMs - atMs > LOG_INTERVAL_MS) this.logged.delete(message)
    if (this.logged.has(error.message)) return
    this.logged.set(error.message, nowMs)
    this.log.error({ error }, 'worker is not authorized, retrying')
  }

  /** Runs a write. If it is denied, it is retried in the background until a newer write of the same key replaces it. Rejects with any other error. */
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

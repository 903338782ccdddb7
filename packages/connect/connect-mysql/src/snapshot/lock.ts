import { type Logger, pause } from '@millrace/connect'
import type { MySqlConfig } from '../config.ts'
import type { Database } from '../server/connection.ts'
import { errorCode } from '../server/errors.ts'
import type { Path } from '../statements/alter-table.ts'
import { quotedName } from '../tables/catalog.ts'

/** Errors that mean the user may not lock tables, as is common on managed servers. */
const DENIED = ['ER_SPECIFIC_ACCESS_DENIED_ERROR', 'ER_ACCESS_DENIED_ERROR', 'ER_DBACCESS_DENIED_ERROR']
/** Errors to retry: a long transaction blocked the lock, or a table was dropped after it was listed. */
const RETRIABLE = ['ER_LOCK_WAIT_TIMEOUT', 'ER_NO_SUCH_TABLE', 'ER_BAD_DB_ERROR']
const FIRST_WAIT_SECONDS = 1
/** After a failed attempt to lock, the connector waits this many times as long as the attempt blocked writes. */
const BACKOFF_FACTOR = 5
const WATCH_MS = 200
const IS_BLOCKED = "SELECT 1 FROM information_schema.PROCESSLIST WHERE ID = ? AND STATE LIKE 'Waiting for %lock'"

/** Blocks writes while a snapshot starts, so that the binlog position and the rows are consistent. */
export class SnapshotLock {
  private readonly database: Database
  private readonly config: MySqlConfig
  private readonly log: Logger

  constructor(database: Database, config: MySqlConfig, log: Logger) {
    this.database = database
    this.config = config
    this.log = log
  }

  /**
   * Locks the captured tables. While a lock request waits for a long transaction, it blocks all new writers. So each
   * attempt times out quickly, and is retried after a backoff.
   */
  async take(tables: () => Promise<readonly Path[]>, signal: AbortSignal): Promise<void> {
    const maxSeconds = Math.max(FIRST_WAIT_SECONDS, Math.ceil(this.config['snapshot.lock.timeout.ms'] / 1000))
    for (let seconds = FIRST_WAIT_SECONDS; ; seconds = Math.min(2 * seconds, maxSeconds)) {
      await this.database.run(`SET lock_wait_timeout = ${seconds}`)
      try {
        return await this.lockTables(await tables())
      } catch (error) {
        if (!RETRIABLE.includes(errorCode(error))) throw error
        this.log.info({ seconds, reason: (error as Error).message }, 'the snapshot failed to lock and will retry')
      }
      await pause(BACKOFF_FACTOR * seconds * 1000, { signal })
      signal.throwIfAborted()
    }
  }

  /**
   * Runs queries on another connection while the lock is held. They can wait for DDL that waits for the lock, and the
   * server cannot see that deadlock. So if they wait, this releases the lock, and resolves with null once they end.
   */
  async watch<T>(other: Database, query: () => Promise<T>): Promise<T | null> {
    const { id } = await other.one<{ readonly id: number | string }>('SELECT CONNECTION_ID() AS id')
    const result = query()
    const ended = Promise.allSettled([result])
    while ((await Promise.race([ended, pause(WATCH_MS)])) === undefined) {
      if ((await this.database.rows(IS_BLOCKED, [id])).length === 0) continue
      await this.release()
      return result.then(() => null)
    }
    return result
  }

  async release(): Promise<void> {
    await this.database.run('UNLOCK TABLES')
  }

  private async lockTables(tables: readonly Path[]): Promise<void> {
    if (tables.length === 0) return
    try {
      await this.database.run(`LOCK TABLES ${tables.map((path) => `${quotedName(path)} READ`).join()}`)
    } catch (error) {
      if (!DENIED.includes(errorCode(error))) throw error
      await this.lockServer()
    }
  }

  /**
   * Takes the global read lock. This is only a fallback, because it also waits for read-only queries and blocks access
   * to their tables.
   */
  private async lockServer(): Promise<void> {
    try {
      await this.database.run('FLUSH TABLES WITH READ LOCK')
    } catch (error) {
      if (!DENIED.includes(errorCode(error))) throw error
      throw new Error(
        `The user ${this.config['database.user']} can take neither a global read lock (RELOAD) nor table locks (LOCK TABLES). Grant one of these privileges, or set snapshot.locking.mode=none.`,
        { cause: error },
      )
    }
  }
}

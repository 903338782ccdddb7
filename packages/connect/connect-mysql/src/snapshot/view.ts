import { isDeepStrictEqual } from 'node:util'
import type { SourceContext } from '@millrace/connect'
import type { BinlogPosition } from '../binlog/position.ts'
import type { MySqlConfig } from '../config.ts'
import type { Database } from '../server/connection.ts'
import { errorCode } from '../server/errors.ts'
import { awaitPrepared, beginView, preparedTransactions } from '../server/visibility.ts'
import { type CurrentTable, lockMetadata } from '../tables/catalog.ts'
import { SnapshotLock } from './lock.ts'

export interface ViewDeps {
  readonly context: SourceContext<MySqlConfig>
  readonly connect: () => Promise<Database>
}

export interface ViewOptions {
  /** Reads the tables that the view is for. */
  readonly tables: (database: Database) => Promise<readonly CurrentTable[]>
  /** Whether to block writes while the view is opened, if `snapshot.locking.mode` allows it. */
  readonly isLocked: boolean
}

/**
 * A transaction that sees all changes up to a binlog position. If it was opened on MySQL without locks, it may also see
 * some changes after that position.
 */
export interface View extends AsyncDisposable {
  readonly database: Database
  readonly position: BinlogPosition
  /** The table structures at the view's position. */
  readonly tables: readonly CurrentTable[]
  /** Whether XA transactions were still prepared, so that their rows are before the position but not in the view. */
  readonly lacksPrepared: boolean
  /** Whether writes were blocked while the view was opened. */
  readonly hasLock: boolean
}

/** The maximum number of attempts to open a view without locks while tables are being altered. */
const MAX_ATTEMPTS = 5

const PREPARED =
  'XA transactions are prepared and not committed, so the rows that are read now lack their changes: verify the connector when they have completed'

export async function openView({ context, connect }: ViewDeps, options: ViewOptions): Promise<View> {
  const mode = context.config['snapshot.locking.mode']
  await using stack = new AsyncDisposableStack()
  const database = stack.use(await connect())
  // Disable binary logging for this session, or MariaDB blocks DDL on the tables until the transaction ends. If the
  // user lacks the privilege, DDL just has to wait.
  if (database.isMariaDb) await database.run('SET sql_log_bin = 0').catch(() => undefined)
  const hasLock = options.isLocked && mode !== 'none' && mode !== 'minimal_at_least_once'
  const lock = hasLock ? new SnapshotLock(stack.use(await connect()), context.config, context.log) : null
  // MySQL's table locks already wait for prepared transactions, so no separate wait is needed with them.
  const waitsForPrepared = database.isMariaDb || !hasLock
  if (waitsForPrepared) await awaitPrepared(database, context)
  const takeLock = async (): Promise<void> =>
    lock?.take(async () => (await options.tables(database)).map(({ path }) => path), context.signal)
  await takeLock()
  let before = hasLock ? null : await options.tables(database)
  const begin = async (): Promise<Pick<View, 'position' | 'tables'> & { readonly prepared: readonly unknown[] }> => ({
    position: await beginView(database, { log: context.log, signal: context.signal, hasLock }),
    prepared: waitsForPrepared ? await preparedTransactions(database) : [],
    tables: await options.tables(database),
  })
  for (let attempt = 1; ; attempt++) {
    const begun = await (lock === null ? begin() : lock.watch(database, begin))
    if (begun === null || (lock !== null && mode === 'extended' && !(await holdTables(database, begun.tables)))) {
      await database.run('ROLLBACK')
      await lock?.release()
      await takeLock()
      continue
    }
    const { position, prepared, tables } = begun
    if (before === null || isDeepStrictEqual(before, tables) || attempt === MAX_ATTEMPTS) {
      const lacksPrepared = prepared.length > 0
      if (lacksPrepared) context.log.warn({ prepared }, PREPARED)
      if (mode !== 'extended') await lock?.release()
      const kept = stack.move()
      return { database, position, tables, lacksPrepared, hasLock, [Symbol.asyncDispose]: () => kept.disposeAsync() }
    }
    await database.run('ROLLBACK')
    before = tables
  }
}

/**
 * Takes the view's metadata locks in advance. Otherwise its reads would queue behind DDL that waits for the extended
 * locks, which wait for those reads. The server cannot see that deadlock, because the locks have their own connection.
 * Returns false if DDL is already waiting.
 */
async function holdTables(database: Database, tables: readonly CurrentTable[]): Promise<boolean> {
  await database.run('SET @millrace_wait = @@lock_wait_timeout, lock_wait_timeout = 1')
  try {
    for (const { path } of tables) await lockMetadata(database, path)
    return true
  } catch (error) {
    if (!['ER_LOCK_WAIT_TIMEOUT', 'ER_LOCK_DEADLOCK'].includes(errorCode(error))) throw error
    return false
  } finally {
    await database.run('SET lock_wait_timeout = @millrace_wait')
  }
}

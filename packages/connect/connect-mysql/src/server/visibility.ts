// Helpers that wait for logged transactions to become visible. A server writes a transaction to the binlog before other
// sessions can see its changes. Between the two steps, the server may sync a disk or wait for a semi-synchronous
// replica.
import { type Logger, pause } from '@millrace/connect'
import { type BinlogPosition, isReached, startPosition } from '../binlog/position.ts'
import type { Database } from './connection.ts'
import { errorCode } from './errors.ts'
import { currentPosition, gtidsAt, loggedEnd, usesGtids } from './server-state.ts'

interface WaitContext {
  readonly log: Logger
  readonly signal: AbortSignal
}

/** The maximum wait, chosen to exceed the server's default timeout for a semi-synchronous replica. */
const MAX_WAIT_MS = 30_000
/** A shorter wait, for callers that can retry later. */
const SHORT_WAIT_MS = 1_000
const POLL_MS = 10

/**
 * Begins a transaction that sees all changes up to the returned binlog position. Set `hasLock` if the tables to read
 * are already locked.
 */
export async function beginView(
  database: Database,
  { hasLock, ...context }: WaitContext & { readonly hasLock: boolean },
): Promise<BinlogPosition> {
  const begin = async (): Promise<void> => {
    await database.run('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ')
    await database.run('START TRANSACTION WITH CONSISTENT SNAPSHOT')
  }
  // MariaDB reports the exact binlog position of a transaction's consistent snapshot.
  if (database.isMariaDb) {
    await begin()
    const [file, position] = [await status(database, 'file'), Number(await status(database, 'position'))]
    return startPosition(file, position, await gtidsAt(database, { file, position, executed: '' }))
  }
  const position = await currentPosition(database)
  // Wait for pending commits, so that the view includes everything before the position. With GTIDs this is unnecessary,
  // because the GTID set lists only visible transactions. With a lock it is unnecessary too, because taking the lock
  // has already waited for those commits.
  if (position.gtids === null && !hasLock) await awaitCommits(database, context)
  await begin()
  return position
}

/**
 * Begins a READ COMMITTED transaction, so that a table is read as of the moment it is locked. With REPEATABLE READ,
 * MySQL would create the read view earlier, at the first catalog query. Reading the table would then fail if it was
 * altered between that query and the lock.
 */
export async function beginReadCommitted(database: Database): Promise<void> {
  await database.run('SET TRANSACTION ISOLATION LEVEL READ COMMITTED')
  await database.run('START TRANSACTION')
}

async function status(database: Database, name: 'file' | 'position'): Promise<string> {
  return (await database.one<{ readonly Value: string }>(`SHOW STATUS LIKE 'binlog_snapshot_${name}'`)).Value
}

/**
 * Waits until all transactions that precede this session's last commit in the binlog are visible. Only MySQL needs
 * this, because it can be configured to commit out of order.
 */
export async function awaitEarlierCommits(database: Database, context: WaitContext): Promise<void> {
  if (database.isMariaDb) return
  const { ordered } = await database.one<{ ordered: number | string }>(
    'SELECT @@GLOBAL.binlog_order_commits AS ordered',
  )
  if (Number(ordered) === 0) await awaitCommits(database, context)
}

/** Waits until the transactions now in MySQL's binlog are visible. */
async function awaitCommits(database: Database, context: WaitContext): Promise<void> {
  if (await waitFor(await commitsInProgress(database), context)) return
  context.log.warn(
    { afterMs: MAX_WAIT_MS },
    'commits are still in progress, and the rows that are read now may lack them: set gtid_mode=ON and binlog_order_commits=ON',
  )
}

/** The XA transactions that are prepared. Their rows are in the binlog, but not visible until they are committed. */
export async function preparedTransactions(
  database: Database,
  { isRequired = false } = {},
): Promise<readonly string[]> {
  const rows = await database.rows<{ readonly data: unknown }>('XA RECOVER').catch((error: unknown) => {
    // MySQL lists XA transactions only for users with the XA_RECOVER_ADMIN privilege.
    if (!['ER_XAER_RMERR', 'ER_SPECIFIC_ACCESS_DENIED_ERROR'].includes(errorCode(error))) throw error
    if (isRequired) throw new Error('grant XA_RECOVER_ADMIN, which shows when they have ended', { cause: error })
    return []
  })
  return rows.map(({ data }) => String(data))
}

/**
 * Waits for the currently prepared XA transactions to complete. The wait has a timeout, because the application that
 * prepared them may be gone.
 */
export async function awaitPrepared(database: Database, context: WaitContext): Promise<void> {
  await waitFor(await completionCheck(() => preparedTransactions(database)), context)
}

/** Waits briefly for everything now in the binlog to become visible. Returns false on timeout. */
export async function seesAllLogged(database: Database, context: WaitContext): Promise<boolean> {
  const areCommitted = database.isMariaDb ? await commitsUpToEnd(database) : await commitsInProgress(database)
  if (!(await waitFor(areCommitted, context, SHORT_WAIT_MS))) return false
  return waitFor(await completionCheck(() => preparedTransactions(database)), context, SHORT_WAIT_MS)
}

/**
 * Returns a function that checks whether MariaDB has committed everything that was in its binlog at the time of this
 * call.
 */
async function commitsUpToEnd(database: Database): Promise<() => Promise<boolean>> {
  const end = await loggedEnd(database)
  return async () => {
    const file = await status(database, 'file')
    return isReached(end, { file, pos: Number(await status(database, 'position')), gtids: null })
  }
}

/** Polls until `isDone` is true. Returns false on timeout. */
async function waitFor(isDone: () => Promise<boolean>, { signal }: WaitContext, maxMs = MAX_WAIT_MS): Promise<boolean> {
  const endMs = performance.now() + maxMs
  while (!(await isDone())) {
    if (performance.now() > endMs) return false
    await pause(POLL_MS, { signal })
    signal.throwIfAborted()
  }
  return true
}

/**
 * Calls `list` to get the current transactions, and returns a function that checks whether all of those have finished.
 */
async function completionCheck(list: () => Promise<readonly string[]>): Promise<() => Promise<boolean>> {
  const first = new Set(await list())
  return async () => first.size === 0 || !(await list()).some((transaction) => first.has(transaction))
}

/**
 * Returns a function that checks whether the commits now in progress have completed. Without GTIDs, the server reports
 * only how many commits are in progress, so the check passes only when there are none at all.
 */
export async function commitsInProgress(database: Database): Promise<() => Promise<boolean>> {
  if (!(await usesGtids(database))) {
    const count = "SHOW GLOBAL STATUS LIKE 'Ongoing_anonymous_transaction_count'"
    return async () => Number((await database.one<{ Value: string }>(count)).Value) === 0
  }
  return completionCheck(async () => {
    const { gtids } = await database.one<{ gtids: string }>('SELECT @@GLOBAL.gtid_owned AS gtids')
    // Each transaction is `NUMBER#THREAD`.
    return gtids.match(/\d+#\d+/g) ?? []
  })
}
